import KVBasics
import KVDataCommands
import KVRedisPort
import KVServices
import KVShardCommands
import KVShardMap
import KVWire
import ShardKV
import Testing

@testable import KVNode
@testable import KVNodeFixtures

/// Redis clients that ask for much at once, and perhaps do not read it.
struct RedisPipelineTests {
  /// More than the replies of one piece of work may have is asked for in several.
  @Test func aPipelineMayAskForMoreThanFitsIntoOneAnswer() throws {
    var seat = try Seat()
    let term = try seat.lead()
    let client = seat.table.redis(1)
    let value = String(repeating: "v", count: 1 << 20)
    seat.table.receive(
      Array("*3\r\n$3\r\nSET\r\n$1\r\na\r\n$\(value.count)\r\n\(value)\r\n".utf8), on: client)
    let written = seat.table.node.raft.lastIndex.rawValue
    try seat.acknowledge(written, term: term)
    #expect(seat.table.text(on: client) == "+OK\r\n")
    let count = 2 * MachineLimits.sharedReplyBytesMax / value.count + 1
    seat.table.receive(
      Array((String(repeating: "GET a\r\n", count: count) + "PING\r\n").utf8), on: client)
    var answer = ""
    for part in 1...count where !answer.hasSuffix("+PONG\r\n") {
      #expect(answer.utf8.count <= (part - 1) * MachineLimits.sharedReplyBytesMax)
      try seat.acknowledge(written, term: term)
      answer += seat.table.text(on: client)
    }
    let one = "$\(value.count)\r\n\(value)\r\n"
    #expect(answer == String(repeating: one, count: count) + "+PONG\r\n")
  }

  /// Each still gets the answers to its own commands, and a long answer delays nobody else's.
  @Test func whatClientsWriteInOneTurnIsOneEntry() throws {
    var seat = try Seat()
    let term = try seat.lead()
    let clients = (1...4).map { seat.table.redis($0) }
    let last = seat.table.node.raft.lastIndex.rawValue
    let requests = [
      "SET a x\r\nINCR b\r\n", "INCR b\r\n", "SET a y GET\r\n", "INCR b\r\nPING\r\nAPPEND a z\r\n",
    ]
    seat.table.take(zip(clients, requests).map { .link(.received($0, Array($1.utf8))) })
    #expect(seat.table.node.raft.lastIndex.rawValue == last + 2, "SET with GET stands alone")
    try seat.acknowledge(last + 2, term: term)
    #expect(seat.table.text(on: clients[0]) == "+OK\r\n:1\r\n")
    #expect(seat.table.text(on: clients[1]) == ":2\r\n")
    #expect(seat.table.text(on: clients[3]).hasPrefix(":3\r\n+PONG\r\n:"))
    #expect(seat.table.text(on: clients[2]).hasPrefix("$"))
  }

  @Test func longAnswersDelayTheValuesOfOthersOnlyOnce() throws {
    var seat = try Seat()
    let term = try seat.lead()
    let (clients, writer) = ((1...2).map { seat.table.redis($0) }, seat.table.redis(3))
    let value = String(repeating: "v", count: 1 << 20)
    seat.table.receive(Array("SET b x\r\n".utf8), on: writer)
    try seat.acknowledge(seat.table.node.raft.lastIndex.rawValue, term: term)
    seat.table.receive(
      Array("*3\r\n$3\r\nSET\r\n$1\r\na\r\n$\(value.count)\r\n\(value)\r\n".utf8), on: writer)
    let last = seat.table.node.raft.lastIndex.rawValue
    // The long value is not applied yet, so nothing tells that the answers will be long.
    let requests = [String(repeating: "SET a x NX GET\r\n", count: 20), "GETEX b\r\n"]
    seat.table.take(zip(clients, requests).map { .link(.received($0, Array($1.utf8))) })
    #expect(seat.table.node.raft.lastIndex.rawValue == last + 1)
    try seat.acknowledge(last + 1, term: term)
    #expect(seat.table.text(on: clients[1]) == "")
    #expect(seat.table.node.raft.lastIndex.rawValue == last + 3, "now each has its own entry")
    try seat.acknowledge(last + 3, term: term)
    #expect(seat.table.text(on: clients[1]) == "$1\r\nx\r\n")
  }

  private static func sets(_ count: Int) -> [UInt8] {
    Array((0..<count).map { "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n\($0)\r\n" }.joined().utf8)
  }

  @Test("SETs in the form of libraries are one entry with other writes, and are answered alike")
  func plainSets() throws {
    var seat = try Seat()
    let term = try seat.lead()
    let clients = (1...3).map { seat.table.redis($0) }
    let last = seat.table.node.raft.lastIndex.rawValue
    let requests = [
      Self.sets(4), Array("APPEND a x\r\n".utf8), Self.sets(2) + Array("INCR b\r\n".utf8),
    ]
    seat.table.take(zip(clients, requests).map { .link(.received($0, $1)) })
    #expect(seat.table.node.raft.lastIndex.rawValue == last + 1)
    try seat.acknowledge(last + 1, term: term)
    #expect(seat.table.text(on: clients[0]) == String(repeating: "+OK\r\n", count: 4))
    #expect(seat.table.text(on: clients[1]) == ":2\r\n")
    #expect(seat.table.text(on: clients[2]) == "+OK\r\n+OK\r\n:1\r\n")
  }

  @Test("SETs that are applied after their shard has left are refused, each with the new owner")
  func setsAfterMove() throws {
    var seat = try Seat()
    let term = try seat.lead()
    let client = seat.table.redis(1)
    let adopt = ShardCommand.encode(try Seat.adopt(2, owner: GroupID(6)))
    let entry = seat.table.node.raft.propose(adopt)
    let moved = try #require(entry).index.rawValue
    seat.table.receive(Self.sets(2), on: client)
    #expect(seat.table.node.raft.lastIndex.rawValue == moved + 1)
    try seat.acknowledge(moved + 1, term: term)
    let lines = seat.table.text(on: client).split(separator: "\r\n")
    #expect(lines.count == 2 && lines.allSatisfy { $0.hasPrefix("-MOVED ") }, "\(lines)")
  }

  @Test(
    "reads that are confirmed after their shard has left name the new owner",
    arguments: ["GET a", "WATCH a", "MULTI\r\nGET a\r\nEXEC"])
  func readsAfterMove(lines: String) throws {
    var seat = try Seat()
    let term = try seat.lead()
    let client = seat.table.redis(1)
    let adopt = ShardCommand.encode(try Seat.adopt(2, owner: GroupID(6)))
    let entry = seat.table.node.raft.propose(adopt)
    _ = seat.ask(lines, on: client)
    try seat.acknowledge(try #require(entry).index.rawValue, term: term)
    #expect(seat.table.text(on: client).hasPrefix("-MOVED "))
  }

  @Test("a write waits if its shard is found to be on its way here")
  func setBeforeArrival() throws {
    var seat = try Seat()
    let term = try seat.lead()
    let client = seat.table.redis(1)
    let away = try Seat.configuration(2, owner: GroupID(6))
    let shards = away.shards.map { $0.handedOver(to: Seat.group, in: ConfigNumber(3)) }
    let back = Configuration(
      number: ConfigNumber(3), layout: away.layout, shards: shards, groups: away.groups,
      departed: [:])
    let deletions = (0..<4).map {
      ShardCommand.deleteShard(ShardID($0), left: away.number)
    }
    for command in [.adopt(away)] + deletions + [.adopt(back)] {
      _ = seat.table.node.raft.propose(ShardCommand.encode(command))
    }
    seat.table.receive(Self.sets(1), on: client)
    try seat.acknowledge(seat.table.node.raft.lastIndex.rawValue, term: term)
    #expect(seat.table.service.machine.awaitedCount == 4)
    #expect(seat.table.text(on: client) == "")
  }

  @Test("after a loss of leadership, nobody knows whether SETs were carried out")
  func setsOfFormerLeader() throws {
    var seat = try Seat()
    let term = try seat.lead()
    let client = seat.table.redis(1)
    seat.table.receive(Self.sets(2), on: client)
    seat.table.take([
      try seat.mail(5, term: term + 1, Seat.append(after: Seat.id(3, term), commit: 3))
    ])
    let lines = seat.table.text(on: client).split(separator: "\r\n")
    #expect(lines.count == 2 && lines.allSatisfy { $0.hasPrefix("-ERR outcome unknown") })
  }

  @Test func nothingIsBegunForWhomDoesNotReadItsAnswers() throws {
    var seat = try Seat()
    let term = try seat.lead()
    let client = seat.table.redis(1)
    let last = seat.table.node.raft.lastIndex.rawValue
    #expect(seat.ask("GET a", on: client) == "")
    seat.table.take([.link(.congested(client, true))])
    #expect(seat.ask("PING", "SET a 2", on: client) == "")
    try seat.acknowledge(last, term: term)
    #expect(seat.table.text(on: client) == "$1\r\n\u{1}\r\n")
    seat.table.pass(milliseconds: 200)
    #expect(seat.table.text(on: client) == "" && !seat.table.closed.contains(client))
    seat.table.take([.link(.congested(client, false))])
    #expect(seat.table.text(on: client) == "+PONG\r\n")
    #expect(seat.table.node.raft.lastIndex.rawValue == last + 1)
  }

  /// The loop has to tell that nobody reads before more is answered.
  @Test func aTurnAnswersABoundedNumberOfBytes() throws {
    var seat = try Seat()
    try seat.follow()
    let client = seat.table.redis(1)
    let one = seat.ask("COMMAND", on: client)
    let count = 4 * (1 << 20) / one.utf8.count
    seat.table.receive(
      Array((String(repeating: "COMMAND\r\n", count: count) + "PING\r\n").utf8), on: client)
    #expect(seat.table.largestTurnBytes < 2 << 20)
    let answer = seat.table.text(on: client)
    #expect(answer.hasSuffix("+PONG\r\n"))
    #expect(answer.utf8.count == count * one.utf8.count + "+PONG\r\n".utf8.count)
  }

  /// However many clients ask for much, the loop comes back to its sockets and timers soon.
  @Test func aTurnBeginsABoundedNumberOfRequests() throws {
    var seat = try Seat()
    try seat.follow()
    let clients = (1...20).map { seat.table.redis($0) }
    let pings = Array(String(repeating: "PING\r\n", count: 200).utf8)
    let pong = "+PONG\r\n"
    seat.table.take(clients.map { .link(.received($0, pings)) })
    let most = RedisSettings().requestsPerTurnMax + 200
    #expect(seat.table.mostSentBytes <= most * pong.utf8.count)
    for client in clients {
      #expect(seat.table.text(on: client) == String(repeating: pong, count: 200))
    }
  }

  @Test func whoAsksForLittleDoesNotWaitForTheEndOfALongPipeline() throws {
    var seat = try Seat()
    try seat.follow()
    let (long, short) = (seat.table.redis(1), seat.table.redis(2))
    let pings = Array(String(repeating: "PING\r\n", count: 10_000).utf8)
    seat.table.sendAndStop([
      .link(.received(long, pings)), .link(.received(short, Array("PING\r\n".utf8))),
    ])
    #expect(seat.table.text(on: short) == "")
    seat.table.sendAndStop([])
    #expect(seat.table.text(on: short) == "+PONG\r\n")
    #expect(seat.table.text(on: long).utf8.count < 70_000)
  }

  /// Small commands take as long to apply as larger ones.
  @Test func aTurnAppliesABoundedNumberOfCommands() throws {
    var seat = try Seat()
    let term = try seat.lead()
    let clients = (1...20).map { seat.table.redis($0) }
    let sets = Array(String(repeating: "SET a 1\r\n", count: 100).utf8)
    seat.table.take(clients.map { .link(.received($0, sets)) })
    let last = seat.table.node.raft.lastIndex.rawValue
    // Some clients share an entry, which is applied as a whole.
    #expect(last >= seat.table.node.applied.rawValue + 7)
    try seat.acknowledge(last, term: term)
    #expect(1...2 ~= seat.table.mostApplied)
    for client in clients {
      #expect(seat.table.text(on: client) == String(repeating: "+OK\r\n", count: 100))
    }
  }

  /// Requests that wait for their turn close nobody, however many there are.
  @Test func whoSendsMuchWaitsWhenAllTogetherHoldMuch() throws {
    var settings = NodeSettings()
    settings.redis.clients.inputTotalMax = 200_000
    var seat = try Seat(settings: settings)
    try seat.follow()
    let clients = (1...8).map { seat.table.redis($0) }
    let pings = Array(String(repeating: "PING\r\n", count: 3_000).utf8)
    var left = clients.map { ($0, 10) }
    while let place = left.firstIndex(where: { !seat.table.paused.contains($0.0) }) {
      let (client, count) = left.remove(at: place)
      seat.table.sendAndStop([.link(.received(client, pings))])
      if count > 1 { left.append((client, count - 1)) }
      while !left.isEmpty, left.allSatisfy({ seat.table.paused.contains($0.0) }) {
        seat.table.sendAndStop([])
      }
    }
    seat.table.take([])
    #expect(seat.table.closed.isEmpty)
    for client in clients { #expect(seat.table.text(on: client).utf8.count == 30_000 * 7) }
  }
}
