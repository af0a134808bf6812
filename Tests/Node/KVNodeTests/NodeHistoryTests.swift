import KVBasics
import KVControllerService
import KVRaftMessages
import KVSessions
import KVShardMap
import KVWire
import Raft
import Testing

@testable import KVNode
@testable import KVNodeFixtures

/// What a node remembers of its last hour.
struct NodeHistoryTests {
  private static let second: UInt64 = 1_000 * nanosecondsPerMillisecond

  @Test func samplesAreKeptForAnHourAndNoLonger() throws {
    var history = NodeHistory()
    var now: UInt64 = 1
    history.advance(to: now, writes: 0)
    // Two hours of ten requests a second, of which one fails and one is slow.
    for step in 0..<72_000 {
      now += Self.second / 10
      history.advance(to: now, writes: 2)
      history.record(
        step % 10 == 0 ? .noRoom : .ok,
        nanoseconds: step % 10 == 1 ? 50_000_000 : 90_000)
    }
    let report = history.report(Moment(monotonic: now, wall: 9_000_000))
    #expect(report.series.map(\.seconds) == [60, 5])
    #expect(report.series.map(\.samples.count) == [60, 120])
    let sample = try #require(report.series.last?.samples.last)
    #expect(sample.requests == 50 && sample.errors == 5 && sample.writes == 100)
    #expect((45...100).contains(sample.median) && (25_600...51_200).contains(sample.slow))
    #expect(report.series.allSatisfy { $0.end <= 9_000_000 && $0.end > 9_000_000 - 60_000 })
  }

  @Test func timeInWhichItStoodStillIsEmpty() throws {
    var history = NodeHistory()
    // The first sample begins with the first turn, one nanosecond from the beginning.
    history.advance(to: 1, writes: 0)
    history.record(.ok, nanoseconds: 1_000)
    history.advance(to: 23 * Self.second, writes: 0)
    let fine = try #require(
      history.report(Moment(monotonic: 23 * Self.second, wall: 100_000)).series.last)
    #expect(fine.samples.map(\.requests) == [1, 0, 0, 0])
    #expect(fine.end == 97_001)
    history.advance(to: 1_000_000 * Self.second, writes: 0)
    #expect(
      history.report(Moment(monotonic: 1_000_000 * Self.second, wall: 0)).series.last?.samples.count
        == 120)
  }

  @Test func changesAreNotLostAmongOtherLines() {
    var history = NodeHistory()
    let id = ReplicaID(rawValue: 1)
    history.note(leader: id, at: "h:1", term: Term(3), now: 5)
    history.note(leader: ReplicaID(rawValue: 2), at: "h:2", term: Term(4), now: 6)
    #expect(history.isKnown(leader: ReplicaID(rawValue: 2), term: Term(4)))
    for line in 0..<1_000 {
      history.note(.init(at: 7, .log, "\(line)" + String(repeating: "ä", count: 500)))
    }
    let events = history.report(Moment(monotonic: 0, wall: 10)).events
    #expect(
      events.prefix(2).map(\.text) == [
        "h:1 leads in term 3", "h:2 leads in term 4; the leader before was h:1",
      ])
    #expect(events.count == 42 && events.allSatisfy { $0.text.utf8.count < 250 })
    #expect(history.report(Moment(monotonic: 0, wall: 4_000_000)).events.isEmpty)
  }

  /// Who has asked for a change of the cluster stands beside it.
  @Test func aNodeRemembersRequestsElectionsAndChanges() throws {
    var table = try LoneNode<ControllerService>(group: 0)
    table.pass(milliseconds: 3_000)
    let client = try table.client(1)
    guard case .session(let session)? = try table.ask(.openSession(nil), on: client) else {
      Issue.record("no session")
      return
    }
    _ = try table.ask(
      .control(
        WriteID(session: session, sequence: 1, firstUnanswered: 1), .balanceLoad(true)), on: client)
    guard case .status(let status)? = try table.ask(.status, on: client) else {
      Issue.record("no status")
      return
    }
    #expect(status.uptimeSeconds == 3 && status.lastStamp > 0)
    let events = try #require(status.history?.events)
    #expect(events.first?.kind == .leader)
    #expect(events.first?.text == "127.0.0.1:7111 leads in term 1")
    let change = try #require(events.last)
    #expect(change.kind == .change)
    #expect(
      change.text == "shards move by the load of the groups, asked by 127.0.0.1:51")
  }
}
