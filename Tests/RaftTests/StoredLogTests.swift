import KVBasics
import Testing

@testable import KVRaftMessages
@testable import Raft

/// Entries that are only on the disk.
struct StoredLogTests {
  @Test(arguments: 1...30) func theLogKnowsAllTermsWhateverIsInMemory(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    var log = Log()
    // By index.
    var terms: [UInt64] = [0]
    var term: UInt64 = 1
    for _ in 0..<200 {
      let index = random.next(in: Int(log.base.index.rawValue)..<terms.count)
      switch random.next(in: 0..<8) {
      case 0: log.release(upTo: LogIndex(UInt64(index)), entriesMax: random.next(in: 0...3))
      case 1: log.compact(upTo: LogIndex(UInt64(min(index, Int(log.base.index.rawValue) + 3))))
      case 2:
        log.truncate(from: LogIndex(UInt64(index + 1)))
        terms.removeLast(terms.count - index - 1)
        term += 1
      default: term += random.chance(0.2) ? 1 : 0
      }
      log.append(Bench.entries([term], from: UInt64(terms.count))[0])
      terms.append(term)
      let known = Int(log.base.index.rawValue)..<terms.count
      for place in 0...terms.count {
        let expected = known.contains(place) ? Term(terms[place]) : nil
        #expect(log.term(at: LogIndex(UInt64(place))) == expected)
      }
      let (end, most) = (random.next(in: known), UInt64(random.next(in: 0...Int(term))))
      let last = known.last { $0 <= end && terms[$0] <= most } ?? known.lowerBound
      #expect(
        log.lastEntry(at: LogIndex(UInt64(end)), notAbove: Term(most))
          == Bench.id(UInt64(last), terms[last]))
      #expect(log.bytesInMemory == 33 * log.countInMemory)
    }
  }

  /// A leader with 21 entries, of which follower 2 has only the first, and has not answered since.
  private func leader(absenceTicksMax: Int = 60_000) -> (Bench, log: [Entry]) {
    var bench = Bench.led {
      ($0.retainedEntries, $0.absenceTicksMax, $0.appendsInFlightMax) = (2, absenceTicksMax, 1)
    }
    for index in 2...21 as ClosedRange<UInt64> {
      _ = bench.node.propose([UInt8(index)])
      bench.drain()
      bench.acknowledge(3, index)
      bench.tick(10)
    }
    let log = bench.node.entries(after: .zero)
    bench.node.releaseEntries()
    return (bench, log)
  }

  private func entries(to follower: Int, _ bench: Bench) -> [Entry] {
    bench.sent.filter { $0.to == Bench.ids[follower - 1] }.flatMap { message -> [Entry] in
      if case .append(let request) = message.body { request.entries } else { [] }
    }
  }

  @Test func aFollowerGetsEntriesFromTheDiskInsteadOfASnapshot() throws {
    var (bench, log) = leader()
    #expect(bench.node.entries(after: .zero).count == 2)
    bench.node.compact(upTo: try #require(bench.node.metadata(at: LogIndex(21))))
    #expect(bench.node.firstIndex == LogIndex(2) && bench.node.keepsLogForFollower)
    bench.acknowledge(2, 2)
    let wanted = try #require(bench.wantedEntries.first)
    #expect(wanted.first == log[2].id && bench.wanted.isEmpty)
    bench.node.entriesRead(log[2..<10], for: wanted)
    bench.drain()
    #expect(entries(to: 2, bench) == Array(log[2..<10]))
    bench.acknowledge(2, 10)
    #expect(bench.wantedEntries.map(\.first) == [log[10].id])
    bench.node.trimLog(oldestBase: .zero)
    #expect(bench.node.firstIndex == LogIndex(11))
  }

  @Test(arguments: [false, true])
  func theLogIsNotKeptForAFollowerThatIsGoneOrTooFarBehind(isGone: Bool) throws {
    var (bench, _) = leader(absenceTicksMax: isGone ? 100 : 60_000)
    let snapshot = try #require(bench.node.metadata(at: LogIndex(21)))
    bench.node.compact(upTo: snapshot, oldestBase: LogIndex(isGone ? 0 : 5))
    #expect(bench.node.firstIndex == LogIndex(20) && !bench.node.keepsLogForFollower)
    bench.acknowledge(2, 2)
    #expect(bench.wantedEntries.isEmpty && bench.wanted.map(\.snapshot) == [snapshot.last])
  }

  @Test func aFailedReadIsRepeatedAfterAPause() throws {
    var (bench, _) = leader()
    bench.acknowledge(2, 2)
    bench.node.entriesRead([], for: try #require(bench.wantedEntries.first))
    bench.acknowledge(2, 2)
    #expect(bench.wantedEntries.isEmpty)
    bench.tick(10)
    #expect(bench.wantedEntries.count == 1)
  }

  /// As after a start with a long log, whose end a new leader then replaces.
  @Test func aFollowerAppliesOnlyCommittedEntriesFromTheDisk() throws {
    var settings = RaftSettings()
    (settings.retainedEntries, settings.neededBytesMax) = (0, 0)
    let old = Bench.entries([1, 1, 1, 1, 1, 1])
    var bench = Bench(entries: old, term: 1, settings: settings)
    bench.node.releaseEntries()
    #expect(bench.node.bytesInMemory == 0)
    bench.append(term: 1, after: Bench.id(6, 1), commit: 2)
    #expect(bench.committed.isEmpty && !bench.node.hasReady)
    bench.node.entriesRead(old[...], for: try #require(bench.wantedEntries.first))
    bench.drain()
    #expect(bench.committed == Array(old[..<2]))
    let new = Bench.entries([2, 2], from: 4)
    bench.append(from: 3, term: 2, after: Bench.id(3, 1), new, commit: 5)
    bench.node.entriesRead(old[2...], for: try #require(bench.wantedEntries.first))
    bench.drain()
    #expect(bench.committed == [old[2]] + new)
  }

  /// A snapshot makes entries durable, but a follower can only get them from the journal.
  @Test func entriesStayUntilTheJournalHasThem() throws {
    var bench = Bench.led { ($0.retainedEntries, $0.neededBytesMax) = (0, 0) }
    for _ in 0..<3 { _ = bench.node.propose([1]) }
    bench.drain(syncs: false)
    for follower in 2...3 { bench.acknowledge(follower, 4, syncs: false) }
    bench.node.leadership.peers[0].match = LogIndex(1)
    bench.node.compact(upTo: try #require(bench.node.metadata(at: LogIndex(4))))
    bench.node.releaseEntries()
    #expect(bench.node.entries(after: .zero).count == 3)
    bench.node.persisted(try #require(bench.handed))
    bench.node.releaseEntries()
    #expect(bench.node.entries(after: .zero).isEmpty)
  }
}
