import KVBasics
import KVJSON
import KVRaftMessages
import Raft
import Testing

/// What replicas make of others, or of their leader, that have less than they once had.
struct CopyTests {
  /// Late words of the time before say the same, so the answer to a new round is waited for.
  @Test func whoHasLessThanItAcknowledgedIsToldSo() {
    var bench = Bench.led(commands: 1)
    for _ in 0..<3 { bench.conflict(2, at: 2, round: 0) }
    #expect(!bench.node.progress[0].isInDoubt && bench.node.progress[0].match == LogIndex(2))
    bench.conflict(2, at: 2, round: 1)
    let progress = bench.node.progress[0]
    #expect(progress.isInDoubt && progress.match == .zero)
    let settles = bench.appends(to: 2).compactMap(\.settles)
    #expect(settles.first?.index == LogIndex(3))
    #expect(settles.allSatisfy { DoubtNumber.isOfCopy($0.doubts) } && !settles.isEmpty)
    // It is told with each message until it says so itself; and no further entry is made.
    for round: UInt64 in 1...3 { bench.conflict(2, at: 2, round: round) }
    bench.tick(10)
    #expect(bench.appends(to: 2).map(\.settles) == [settles.first])
    #expect(bench.node.lastIndex == LogIndex(3))
  }

  /// A late word raises a suspicion that comes to nothing, and the next one counts all the same.
  @Test func whoWasSuspectedBeforeIsToldSo() {
    var bench = Bench.led(commands: 1)
    bench.conflict(2, at: 2, round: 0)
    bench.acknowledge(2, 2, round: 1)
    _ = bench.node.propose([2])
    bench.drain()
    bench.acknowledge(2, 3, round: 1)
    // It has the second entry, and not the third any more.
    for round: UInt64 in 1...3 { bench.conflict(2, at: 3, hint: Bench.id(2, 1), round: round) }
    #expect(bench.node.progress[0].isInDoubt)
  }

  @Test func whoForgotThatItWasInDoubtIsToldSo() {
    var bench = Bench.led(commands: 1)
    bench.acknowledge(2, 2, trust: TrustReport(doubts: 4, isInDoubt: false))
    bench.acknowledge(2, 2, trust: TrustReport(doubts: 3, isInDoubt: false))
    #expect(!bench.node.progress[0].isInDoubt)
    bench.acknowledge(2, 2, round: 1, trust: TrustReport(doubts: 3, isInDoubt: false))
    #expect(bench.node.progress[0].isInDoubt)
  }

  /// The same copy was restored once more, and its replica gave the new doubt the number of the one
  /// that was settled.
  @Test func aDoubtThatReturnsIsANewOne() {
    var bench = Bench.led(commands: 1)
    let known = TrustReport(doubts: DoubtNumber.ofCopy(after: 0, at: 7), isInDoubt: true)
    let settled = TrustReport(doubts: known.doubts, isInDoubt: false)
    bench.acknowledge(2, 2, trust: known)
    bench.acknowledge(2, 3, trust: settled)
    #expect(!bench.node.progress[0].isInDoubt)
    // This may have been sent before the doubt was settled.
    bench.acknowledge(2, 2, trust: known)
    #expect(!bench.node.progress[0].isInDoubt)
    bench.acknowledge(2, 2, round: 1, trust: known)
    #expect(bench.node.progress[0].isInDoubt)
    #expect(bench.appends(to: 2).compactMap(\.settles).allSatisfy { $0.doubts > known.doubts })
  }

  /// A replica that has forgotten a term in which it led does not win it again.
  @Test func noTermIsWonTwiceAfterAStart() {
    var settings = RaftSettings()
    settings.termsSkippedMax = 4_096
    var bench = Bench(entries: Bench.entries([1]), term: 1, settings: settings)
    bench.win()
    let first = bench.node.term
    #expect(bench.node.role == .leader && first > Term(2) && first <= Term(2 + 4_096))
    // From then on it knows which terms there were.
    while bench.node.role == .leader { bench.tick(1) }
    bench.win()
    #expect(bench.node.role == .leader && bench.node.term == first.next)
  }

  /// The next leader must ask, too, if this one fails before it has an answer.
  @Test func copiesStayInDoubtUntilTheirGroupKnowsWhatItMayServe() {
    let trust = Trust(doubts: DoubtNumber.ofCopy(after: 0, at: 7), cause: .tornTail)
    var bench = Bench(voters: 1, entries: Bench.entries([1]), term: 4, trust: trust)
    bench.node.resumption.asksOthers = true
    bench.tick(300)
    #expect(bench.node.role == .leader && bench.node.isReadyToServe && bench.node.copied != nil)
    #expect(bench.node.isResuming && bench.node.isInDoubt)
    bench.node.endResumption()
    bench.drain()
    #expect(!bench.node.isResuming && !bench.node.isInDoubt)
    #expect(bench.trust == Trust(doubts: trust.doubts))
  }

  /// A follower that has compacted the entries where the logs part only says how much it has
  /// committed. The leader's last entry shows it that the logs differ.
  @Test func whoHasCommittedMoreIsShownTheLastEntry() {
    var bench = Bench(entries: Bench.entries([1, 1, 1]), term: 1)
    bench.win()
    let last = bench.node.lastID
    bench.conflict(2, at: 3)
    bench.acknowledge(2, 9)
    bench.tick(20)
    let shown = bench.appends(to: 2).map(\.previous)
    #expect(!shown.isEmpty && shown.allSatisfy { $0 == last })

    var follower = Bench(term: 1, snapshot: Bench.metadata(9, 1))
    follower.append(term: last.term.rawValue, after: last)
    #expect(follower.contradiction == last.index)
  }

  @Test func aFollowerBelievesItsLeader() {
    var bench = Bench(entries: Bench.entries([1]), term: 1)
    let doubts = DoubtNumber.ofCopy(after: 0, at: 7)
    bench.append(
      term: 2, after: Bench.id(4, 2), commit: 4,
      settles: Settlement(doubts: doubts, index: LogIndex(5)))
    #expect(bench.node.isInDoubt && bench.trust == Trust(doubts: doubts, cause: .tornTail))
    #expect(bench.reports == [TrustReport(doubts: doubts, isInDoubt: true)])
    bench.append(
      term: 2, after: Bench.id(1, 1), Bench.entries([2, 2, 2, 2], from: 2), commit: 5,
      settles: Settlement(doubts: doubts, index: LogIndex(5)))
    #expect(!bench.node.isInDoubt && bench.trust == Trust(doubts: doubts))
  }

  /// A majority went on without what this replica knows to be committed: it neither follows nor
  /// stops its process, and says where they part.
  @Test(arguments: [
    AppendRequest(
      previous: Bench.id(1, 1), entries: Bench.entries([3], from: 2), commit: .zero, round: 0),
    AppendRequest(previous: Bench.id(2, 3), entries: [], commit: .zero, round: 0),
  ])
  func aLeaderThatContradictsWhatIsCommittedIsNotFollowed(request: AppendRequest) {
    var bench = Bench(entries: Bench.entries([1, 1]), term: 1)
    bench.append(term: 1, after: Bench.id(2, 1), commit: 2)
    bench.hear(3, term: 3, .append(request))
    #expect(bench.contradiction == LogIndex(2))
    #expect(bench.node.lastIndex == LogIndex(2) && bench.outcomes.isEmpty)
  }

  /// Of what is only in the snapshot the term is not known any more, but it cannot be higher.
  @Test func whatIsCompactedCanBeContradictedToo() {
    var bench = Bench(term: 2, snapshot: Bench.metadata(9, 2))
    bench.append(term: 4, after: Bench.id(5, 2))
    #expect(bench.contradiction == nil && bench.outcomes == [.matched(LogIndex(9))])
    bench.append(term: 4, after: Bench.id(5, 3))
    #expect(bench.contradiction == LogIndex(5))
    bench.hear(2, term: 4, Bench.section(of: Bench.metadata(7, 4)))
    #expect(bench.contradiction == LogIndex(7) && bench.sections.isEmpty)
  }

  /// Voters whose disks were put back behind their backs may elect a second leader of a term. The
  /// next term tells who has more.
  @Test func aSecondLeaderOfATermIsNotFollowed() {
    var bench = Bench(entries: Bench.entries([1]), term: 1)
    bench.append(from: 2, term: 2, after: Bench.id(1, 1), Bench.entries([2], from: 2), commit: 2)
    bench.append(from: 3, term: 2, after: Bench.id(1, 1))
    #expect(bench.node.term == Term(3) && bench.node.leader == nil && bench.outcomes == [.heard])
    bench.append(from: 3, term: 3, after: Bench.id(2, 2))
    #expect(bench.node.leader == Bench.ids[2])

    var leader = Bench.led(commands: 1)
    let term = leader.node.term
    leader.append(from: 2, term: term.rawValue, after: .zero)
    #expect(leader.node.role == .follower && leader.node.term == term.next)

    // It knows so, too, when it leads no more because the others were silent.
    var former = Bench.led(commands: 1)
    while former.node.role == .leader { former.tick(1) }
    former.append(from: 2, term: term.rawValue, after: .zero)
    #expect(former.node.leader == nil && former.node.term == term.next)
  }

  @Test func aGroupOfCopiesWaitsUntilItMayGoOn() {
    let trust = Trust(doubts: DoubtNumber.ofCopy(after: 0, at: 7), cause: .tornTail)
    var bench = Bench(voters: 1, entries: Bench.entries([1]), term: 4, trust: trust)
    bench.wall = 1_800_000_000_000
    bench.node.resumption.isAllowed = false
    bench.tick(300)
    #expect(bench.node.resumption.isAwaited)
    #expect(bench.node.role == .follower && bench.node.term == Term(4))
    bench.node.resumption.isAllowed = true
    bench.tick(300)
    #expect(bench.node.role == .leader)
    // No term of what was lost is used again.
    #expect(bench.node.term.rawValue > 200_000_000 && bench.node.term.recoveries == 0)

    // One that was torn by a crash asks nobody.
    var torn = Bench(
      voters: 1, entries: Bench.entries([1]), trust: Trust(doubts: 1, cause: .tornTail))
    torn.node.resumption.isAllowed = false
    torn.tick(300)
    #expect(torn.node.role == .leader && torn.node.term == Term(2))
  }

  @Test func numbersTellCopies() {
    var known: UInt64 = 0
    for time: UInt64 in [1_700_000_000_000, 1_700_000_000_000, 5, .max] {
      let next = DoubtNumber.ofCopy(after: known, at: time)
      #expect(next > known && DoubtNumber.isOfCopy(next) && next < 1 << 62)
      #expect(!DoubtNumber.isOfCopy(next + 1))
      #expect(!DoubtNumber.isOfCopy(DoubtNumber.ofMove(after: next)))
      #expect(DoubtNumber.ofMove(after: next) > next)
      known = next
    }
    // The same copy is restored twice, after the clock was set back.
    let copy = DoubtNumber.ofCopy(after: 0, at: 1_700_000_000_000)
    let numbers = [5_000, 7_600].map { DoubtNumber.ofCopy(after: copy, at: $0) }
    #expect(numbers[0] != numbers[1])
    #expect(!DoubtNumber.isOfCopy(0) && !DoubtNumber.isOfCopy(DoubtNumber.ofMove(after: 0)))
  }
}
