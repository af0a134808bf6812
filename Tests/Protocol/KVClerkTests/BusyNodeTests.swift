import KVBasics
import KVClerk
import KVShardMap
import KVWire
import Testing

/// Long commands at the node that is asked, and at the one that asks.
struct BusyNodeTests {
  private let cluster: FakeCluster
  private let leader: FakeNode

  private static let read = ClerkOperation.redis(ShardID(0), work: [7], isWrite: false)

  init() throws {
    cluster = try FakeCluster()
    leader = try cluster.node("g1:1")
    try #require(cluster.answer(to: Self.read) == .redis([7]))
    leader.requests = []
  }

  private func ask() -> OperationID {
    let id = cluster.submit(Self.read, for: 1_500 * millisecond)
    cluster.clerk.waitForBusyNodes(id)
    return id
  }

  private func sendNotices(seconds: Int) {
    for _ in 0..<10 * seconds {
      cluster.run(for: 100 * millisecond)
      cluster.send(.queued, from: "g1:1")
    }
  }

  /// Ends a turn that has taken this long. The next one begins a little later.
  private func beBusy(milliseconds: UInt64) {
    cluster.clerk.wasBusy(since: cluster.now, for: milliseconds * millisecond)
    cluster.skip(milliseconds * millisecond + 1)
  }

  @Test func questionsOfBlockedClientsDelayNoOtherRequest() {
    leader.script = { _ in .late(.redis([8]), by: 500 * millisecond) }
    let now = Moment(monotonic: cluster.now, wall: 0)
    for _ in 0..<2 * ClerkSettings().requestsPerLinkMax {
      cluster.clerk.exemptFromLimit(cluster.clerk.submit(Self.read, deadline: .max, now: now))
    }
    cluster.submit(Self.read)
    cluster.run(for: 100 * millisecond)
    #expect(leader.works.count == 2 * ClerkSettings().requestsPerLinkMax + 1)
  }

  @Test func aWriteThatIsSentAgainHasItsWholeTimeForTheAnswer() {
    var answers: [Reply.Body] = [.redis([8]), .refused(.notReady)]
    leader.script = { _ in .late(answers.popLast() ?? .redis([9]), by: 3_000 * millisecond) }
    let id = cluster.submit(.redis(ShardID(0), work: [7], isWrite: true), for: 5_000 * millisecond)
    cluster.clerk.waitForBusyNodes(id)
    cluster.runUntilFinished()
    #expect(cluster.reply(id) == .redis([8]))
  }

  @Test(arguments: [false, true]) func onlyTimeWithoutProgressCountsInAQueue(hangs: Bool) {
    leader.script = { _ in hangs ? .silence : .late(.redis([8]), by: 1_000 * millisecond) }
    let write = ClerkOperation.redis(
      ShardID(0), work: .init(repeating: 7, count: 1 << 20), isWrite: true)
    let (ids, start) = (
      (0..<20).map { _ in cluster.submit(write, for: 5_000 * millisecond) }, cluster.now
    )
    for id in ids { cluster.clerk.waitForBusyNodes(id) }
    cluster.runUntilFinished()
    #expect(ids.count { cluster.reply($0) == .redis([8]) } == (hangs ? 0 : 20))
    #expect((cluster.now - start < 6_000 * millisecond) == hangs)
  }

  @Test func aClientOfASlowLeaderDoesNotLookForAnother() {
    var delays: [UInt64] = [1_800, 700]
    leader.script = { _ in .late(.redis([8]), by: (delays.popLast() ?? 0) * millisecond) }
    for operation in [.redis(ShardID(0), work: [7], isWrite: true), Self.read] {
      #expect(cluster.answer(to: operation) == .redis([8]))
    }
    #expect(leader.works.count == 2)
  }

  @Test(arguments: [0, 12_000] as [UInt64])
  func aLeaderThatOthersStillNameMayBeTooBusyToGreet(ownTurn: UInt64) {
    leader.mode = .blackHole
    let id = cluster.submit(Self.read, for: 5_000 * millisecond)
    cluster.clerk.waitForBusyNodes(id)
    cluster.run(for: 12_000 * millisecond)
    if ownTurn > 0 { beBusy(milliseconds: ownTurn) }
    leader.mode = .up
    cluster.runUntilFinished()
    #expect(cluster.reply(id) == .redis([7]))
  }

  @Test func onlyPatientOperationsOutlastTheirDeadlines() {
    leader.script = { _ in .late(.redis([8]), by: 4_500 * millisecond) }
    let (patient, other) = (ask(), cluster.submit(Self.read, for: 1_500 * millisecond))
    sendNotices(seconds: 5)
    #expect(cluster.reply(patient) == .redis([8]) && leader.works.count == 2)
    #expect(cluster.error(other)?.code == .unavailable)
  }

  @Test func answersMayWaitBehindLongOnes() {
    let long = Reply.Body.redis(Array(repeating: 8, count: 250_000))
    var delay: UInt64 = 0
    leader.script = { _ in
      delay += 200 * millisecond
      return .late(long, by: delay)
    }
    let reads = (0..<20).map { _ in ask() }
    cluster.runUntilFinished()
    #expect(reads.count { cluster.reply($0) == long } == 20 && leader.works.count == 20)
  }

  @Test(arguments: [(3, 4_000), (610, 601_500)])
  func patienceEnds(noticeSeconds: Int, endMilliseconds: UInt64) throws {
    leader.script = { _ in .silence }
    let (id, begin) = (ask(), cluster.now)
    sendNotices(seconds: noticeSeconds)
    cluster.runUntilFinished()
    let took = try #require(cluster.finished[id]).at - begin
    #expect(cluster.error(id)?.code == .unavailable)
    #expect(took / (100 * millisecond) == endMilliseconds / 100)
  }

  @Test(arguments: [nil, 0, 1] as [UInt64?])
  func aLongTurnOfTheCallerDoesNotCount(sentAfter milliseconds: UInt64?) {
    let id = ask()
    if let milliseconds {
      cluster.skip(milliseconds * millisecond)
      cluster.run(for: 0)
    }
    beBusy(milliseconds: 4_000)
    cluster.runUntilFinished()
    #expect(cluster.reply(id) == .redis([7]) && leader.works.count == 1)
  }

  @Test func aCallerThatIsAlwaysBusyNoticesASilentNode() {
    leader.script = { _ in .silence }
    let id = ask()
    for _ in 0..<5 {
      cluster.run(for: 0)
      beBusy(milliseconds: 500)
    }
    #expect(cluster.error(id)?.code == .unavailable)
  }
}
