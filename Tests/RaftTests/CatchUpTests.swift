import KVBasics
import KVRaftMessages
import Raft
import Testing

/// A leader whose follower 2 needs a snapshot, while follower 3 keeps up.
struct CatchUpTests {
  private static let patience = RaftSettings().catchUpPatienceTicks

  private func sending() -> Bench {
    var settings = RaftSettings()
    settings.retainedEntries = 2
    var bench = Bench(term: 1, snapshot: Bench.metadata(4, 1), settings: settings)
    bench.win()
    for _ in 0..<10 { _ = bench.node.propose([1]) }
    bench.drain()
    bench.acknowledge(3, 15)
    bench.conflict(2, at: 4)
    return bench
  }

  /// Provides a section, and lets the follower ask for the next.
  private func deliver(_ section: Int, isLast: Bool = false, _ bench: inout Bench) {
    let chunk = SnapshotChunk(
      metadata: Bench.metadata(4, 1), section: section, bytes: [7], isLast: isLast, round: 0)
    bench.node.sendSection(chunk, to: Bench.ids[1])
    bench.drain()
    let reply = SnapshotReply(snapshot: Bench.id(4, 1), nextSection: section + 1, round: 0, wall: 0)
    bench.hear(2, term: bench.node.term.rawValue, .snapshotReply(reply))
  }

  @Test func moreSectionsAreOnTheirWayWhileAnswersComeInTime() {
    var bench = sending()
    for section in 0..<4 { deliver(section, &bench) }
    var sent = 0
    repeat {
      let chunk = SnapshotChunk(
        metadata: Bench.metadata(4, 1), section: 4 + sent, bytes: [7], isLast: false, round: 0)
      bench.node.sendSection(chunk, to: Bench.ids[1])
      bench.drain()
      sent += 1
    } while sent < 10 && bench.wanted.last?.section == 4 + sent
    #expect(sent == 4)
    #expect(Set(wait(ticks: 30, &bench)) == [4])
  }

  /// - Returns: the sections that were requested from the shell in this time.
  @discardableResult
  private func wait(ticks: Int, _ bench: inout Bench) -> [Int] {
    (0..<ticks / 10).flatMap { _ in
      bench.acknowledge(3, 15)
      bench.tick(10)
      return bench.wanted.map(\.section)
    }
  }

  @Test func eachStepRenewsThePatienceUntilTheFollowerIsNear() {
    var bench = sending()
    let steps: [(inout Bench) -> Void] = [
      { deliver(0, &$0) }, { deliver(1, isLast: true, &$0) }, { $0.acknowledge(2, 4) },
      { $0.acknowledge(2, 12) }, { $0.acknowledge(2, 13) },
    ]
    for step in steps {
      wait(ticks: 300, &bench)
      #expect(bench.node.hasFollowerCatchingUp)
      step(&bench)
    }
    #expect(!bench.node.hasFollowerCatchingUp)
  }

  @Test func aFollowerWithoutProgressIsGivenUpUntilItContinues() {
    var bench = sending()
    deliver(0, isLast: true, &bench)
    bench.acknowledge(2, 4)
    wait(ticks: Self.patience - 10, &bench)
    bench.acknowledge(2, 4)
    #expect(bench.node.hasFollowerCatchingUp)
    wait(ticks: 10, &bench)
    #expect(!bench.node.hasFollowerCatchingUp)
    bench.acknowledge(2, 6)
    #expect(bench.node.hasFollowerCatchingUp)
  }

  @Test func aNewSnapshotIsNotKeptForAFollowerThatIsDown() {
    var bench = sending()
    wait(ticks: Self.patience, &bench)
    bench.node.compact(upTo: Bench.metadata(15, bench.node.term.rawValue))
    #expect(bench.node.snapshot.index == LogIndex(15) && !bench.node.hasFollowerCatchingUp)
  }

  /// A leader with a busy disk would otherwise never get beyond the first section.
  @Test func aSectionThatIsSlowToReadStaysWanted() {
    var bench = sending()
    deliver(0, &bench)
    #expect(Set(wait(ticks: 200, &bench)) == [1])
    #expect(wait(ticks: 400, &bench).contains(0), "the section may not exist")
  }
}
