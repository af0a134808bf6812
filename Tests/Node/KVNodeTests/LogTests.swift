import KVBasics
import KVNode
import KVPorts
import KVRedisPort
import KVServices
import KVWire
import Raft
import Testing

@testable import KVNodeFixtures

/// What stands in the log, and how.
struct LogTests {
  @Test func anEventIsOneLineInEachFormat() {
    let event = LogEvent(.warning, "a \"b\"\r\nc")
    #expect(LogFormat.text.line(event, time: "T") == "T warning a \"b\" c")
    #expect(
      LogFormat.json.line(event, time: "T")
        == #"{"time":"T","level":"warning","message":"a \"b\" c"}"#)
    #expect(LogFormat.journal.line(event, time: "T") == "<4>a \"b\" c")
    let audited = LogEvent(.info, "a", audit: .refusal)
    #expect(LogFormat.text.line(audited, time: "T") == "T info    audit: a")
    #expect(
      LogFormat.json.line(audited, time: "T")
        == #"{"time":"T","level":"info","message":"a","audit":"refusal"}"#)
    let levels: [LogEvent.Level] = [.error, .info, .warning, .debug]
    #expect(levels.sorted() == [.debug, .info, .warning, .error])
  }

  @Test func whatComesOftenIsToldOnceASecond() {
    var line = RareLine()
    let second: UInt64 = 1_000_000_000
    #expect(line.admit(at: 7 * second) == "")
    for _ in 0..<3 { #expect(line.admit(at: 8 * second - 1) == nil) }
    #expect(line.admit(at: 8 * second) == " (and 3 more since the last such line)")
    #expect(line.admit(at: 9 * second) == "")
  }

  @Test func aSlowRequestIsToldWithWhereTheTimeWent() throws {
    var settings = NodeSettings()
    settings.slowRequestNanoseconds = 50_000_000
    var seat = try Seat(settings: settings)
    let term = try seat.lead()
    let client = seat.table.redis(1)
    for milliseconds: UInt64 in [10, 60] {
      #expect(seat.ask("SET a 1", on: client) == "")
      seat.table.pass(milliseconds: milliseconds)
      try seat.acknowledge(seat.table.node.raft.lastIndex.rawValue, term: term)
      #expect(seat.table.text(on: client) == "+OK\r\n")
    }
    let lines = seat.table.events.map(\.message).filter { $0.hasPrefix("slow: ") }
    #expect(lines.count == 1)
    #expect(lines.first?.hasPrefix("slow: redis_write of 127.0.0.1:") == true)
    #expect(lines.first?.contains(" took 60 ms") == true)
  }

  /// Clients that do not know the new password yet have some minutes to learn it.
  @Test func aPasswordIsReplacedWhileClientsUseIt() throws {
    var settings = NodeSettings()
    settings.redis.accounts.password = Array("old".utf8)
    var seat = try Seat(settings: settings)
    let client = seat.table.redis(1)
    #expect(seat.ask("AUTH new", on: client).hasPrefix("-WRONGPASS "))
    settings.redis.accounts.password = Array("new".utf8)
    seat.table.take([.settings(settings)])
    #expect(seat.ask("AUTH new", "AUTH old", on: client) == "+OK\r\n+OK\r\n")
    seat.table.pass(milliseconds: 300_000)
    let late = seat.table.redis(2)
    #expect(seat.ask("AUTH old", on: late).hasPrefix("-WRONGPASS "))
    #expect(seat.ask("AUTH new", on: late) == "+OK\r\n")
    let told = seat.table.events.map(\.message)
    #expect(told.contains { $0.hasPrefix("the password for clients has changed") })
    #expect(told.count { $0.hasSuffix(" sent a wrong password") } == 2)
  }

  @Test func aNewNodePasswordIsToldOnce() throws {
    var settings = NodeSettings()
    settings.access.nodePassword = Array("old".utf8)
    var seat = try Seat(settings: settings)
    for password in ["old", "new", "new"] {
      settings.access.nodePassword = Array(password.utf8)
      seat.table.take([.settings(settings)])
    }
    #expect(seat.table.events.count { $0.message.hasPrefix("the node password has changed") } == 1)
  }

  @Test func whoHadReplicasChangedIsTold() throws {
    var seat = try Seat()
    _ = try seat.lead()
    seat.table.take([seat.mail(.membership(.transfer(to: ReplicaID(rawValue: 4))))])
    let line = try #require(seat.table.events.last { $0.message.contains("asked by") })
    #expect(line.message.hasPrefix("transfer of leadership to replica 0000000000000004 of group 4"))
  }
}
