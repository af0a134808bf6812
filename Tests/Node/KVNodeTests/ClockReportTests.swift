import KVBasics
import KVNode
import KVPorts
import KVRaftMessages
import KVWire
import Raft
import ShardKV
import Testing

@testable import KVNodeFixtures

/// What a leader says when the clocks of its group's machines are wrong, and what becomes of keys.
struct ClockReportTests {
  private static let hour: UInt64 = 3_600_000

  /// The other two say what their clocks show beside this one's.
  private static func hear(_ seat: inout Seat, aheadBy milliseconds: UInt64, term: UInt64) throws {
    let reply = AppendReply(
      outcome: .matched(seat.table.node.raft.lastIndex), round: 0,
      wall: seat.table.now.wall + milliseconds)
    for other: UInt64 in [4, 5] {
      seat.table.take([try seat.mail(other, term: term, .appendReply(reply))])
    }
  }

  private static func told(_ seat: borrowing Seat) -> [LogEvent.Level] {
    seat.table.events.filter { $0.message.contains("machines' clocks") }.map(\.level)
  }

  @Test func keysLiveOnWhileClocksAreWrongAndTheLeaderSaysSo() throws {
    var seat = try Seat()
    let term = try seat.lead()
    let client = seat.table.redis(1)
    try Self.hear(&seat, aheadBy: 0, term: term)
    _ = seat.ask("SET lock x EX 600", on: client)
    try Self.hear(&seat, aheadBy: 0, term: term)
    for _ in 0..<15 {
      seat.table.pass(milliseconds: 100)
      try Self.hear(&seat, aheadBy: Self.hour, term: term)
    }
    #expect(Self.told(seat) == [.warning])
    let clock = try #require(seat.table.node.status().clock)
    #expect(clock.machines - clock.group > Self.hour - 1_000)
    for _ in 0..<30 {
      seat.table.pass(milliseconds: 100)
      try Self.hear(&seat, aheadBy: 0, term: term)
    }
    #expect(Self.told(seat) == [.warning, .info])
    _ = seat.table.text(on: client)
    _ = seat.ask("SET short x PX 1500", on: client)
    try Self.hear(&seat, aheadBy: 0, term: term)
    for _ in 0..<17 {
      seat.table.pass(milliseconds: 100)
      try Self.hear(&seat, aheadBy: 0, term: term)
    }
    _ = seat.table.text(on: client)
    _ = seat.ask("EXISTS lock", "EXISTS short", on: client)
    // The read, and the entry that moves the clock past the deadline.
    for _ in 0..<3 {
      try seat.acknowledge(
        seat.table.node.raft.lastIndex.rawValue, term: term, wall: seat.table.now.wall)
    }
    #expect(seat.table.text(on: client) == ":1\r\n:0\r\n")
  }

  /// Other programs read the status, and older ones do not say it.
  @Test func statusCarriesClockAndMemory() throws {
    var seat = try Seat()
    let term = try seat.lead()
    try Self.hear(&seat, aheadBy: 5, term: term)
    seat.table.take([.memorySpace(MemorySpace(used: 5, limit: 1 << 30))])
    let status = seat.table.node.status()
    #expect(status.clock != nil && status.memory?.limit == 1 << 30)
    guard case .status(let read)? = try seat.table.ask(.status, on: seat.client) else {
      Issue.record("no status")
      return
    }
    #expect(read.clock == status.clock && read.memory == status.memory)
  }
}
