import KVBalancing
import Testing

/// What a clerk relies on.
struct BackendPoolTests {
  private let second: UInt64 = 1_000_000_000
  private let a = BackendAddress("10.0.0.1:7000")
  private let b = BackendAddress("10.0.0.2:7000")
  private let c = BackendAddress("10.0.0.3:7000")

  private func pool(_ addresses: [BackendAddress]) -> BackendPool {
    var pool = BackendPool()
    pool.update(addresses.map { Backend($0) })
    return pool
  }

  private func requests(
    _ pool: inout BackendPool, _ outcome: Outcome, _ times: ClosedRange<UInt64>
  ) -> [BackendAddress?] {
    times.map { now in
      guard let address = pool.choose(now: now) else { return nil }
      pool.began(address)
      pool.ended(address, outcome, now: now)
      return address
    }
  }

  private func choices(_ pool: inout BackendPool, _ count: Int, _ now: UInt64)
    -> [BackendAddress?]
  {
    (0..<count).map { _ in pool.choose(now: now) }
  }

  @Test func failedBackendsCanBeAskedWhenNoOtherIsLeft() {
    var pool = pool([a, b])
    #expect(requests(&pool, .failure, 1...3) == [a, b, nil])
    #expect(!pool.isAvailable(a, now: 4))
    pool.asksFailed = true
    #expect(Set(choices(&pool, 4, 4)) == [a, b])
    #expect(pool.choose(now: 4, excluding: [a]) == b)
    #expect(pool.isAvailable(a, now: 4) && pool.isAvailable(b, now: 4))
    // Not while there is another, nor if somebody does not want it.
    pool.update([a, b, c].map { Backend($0) })
    #expect(choices(&pool, 2, 5) == [c, c])
    #expect(!pool.isAvailable(a, now: 5))
    pool.setEnabled(c, false)
    pool.setEnabled(b, false)
    pool.observe(a, isHealthy: false)
    #expect(pool.choose(now: 6) == nil)
  }

  @Test func anEmptyPoolHasNobody() {
    var pool = BackendPool()
    #expect(pool.choose(now: 1) == nil)
    pool.began(a)
    pool.ended(a, .failure, now: 1)
    pool.setEnabled(a, false)
    #expect(pool.peers.isEmpty)
  }

  @Test func backendsAreTakenInTurn() {
    var pool = pool([c, a, b])
    #expect(requests(&pool, .success, 1...6) == [a, b, c, a, b, c])
  }

  @Test func thePreferredIsTakenWhileItCanBe() {
    var pool = pool([a, b, c])
    #expect(pool.choose(now: 1, preferring: c) == c)
    #expect(pool.choose(now: 1, preferring: c, excluding: [c]) == a)
    #expect(pool.choose(now: 1, preferring: BackendAddress("unknown:1")) == b)
    pool.began(c)
    pool.ended(c, .failure, now: second)
    #expect(pool.choose(now: second, preferring: c) != c)
  }

  @Test func aFailedBackendGetsOneProbeForEachRest() {
    var pool = pool([a, b])
    pool.began(a)
    pool.ended(a, .failure, now: second)
    #expect(choices(&pool, 5, 2 * second) == [b, b, b, b, b])
    #expect(!pool.isAvailable(a, now: 11 * second))
    let probe = 11 * second + 1
    #expect(pool.isAvailable(a, now: probe))
    #expect(choices(&pool, 5, probe).filter { $0 == a }.count == 1)
    pool.began(a)
    pool.ended(a, .failure, now: probe + second)
    #expect(choices(&pool, 3, probe + 2 * second) == [b, b, b])
    let again = probe + 12 * second
    #expect(choices(&pool, 3, again).contains(a))
    pool.began(a)
    pool.ended(a, .success, now: again + 1)
    #expect(Set(choices(&pool, 4, again + 2)) == [a, b])
  }

  @Test func theOnlyBackendIsNeverDisabled() {
    var pool = pool([a])
    #expect(requests(&pool, .failure, 1...5) == [a, a, a, a, a])
    #expect(pool.peer(a)?.fails == 0)
    pool.update([Backend(a), Backend(b, weight: 0)])
    #expect(requests(&pool, .failure, 6...7) == [a, a])
  }

  @Test func drainedBackendsAreNotChosen() {
    var pool = pool([a, b, c])
    pool.setEnabled(b, false)
    pool.update([Backend(a, weight: 0), Backend(b), Backend(c)])
    #expect(requests(&pool, .success, 1...3) == [c, c, c])
    pool.setEnabled(c, false)
    #expect(pool.choose(now: 4) == nil)
    pool.setEnabled(b, true)
    #expect(pool.choose(now: 5) == b)
    pool.update([Backend(a, weight: 0), Backend(b, weight: 0)])
    #expect(pool.choose(now: 6) == nil)
  }

  @Test func whatIsKnownSurvivesANewSet() {
    var pool = pool([a, b])
    pool.began(a)
    pool.began(a)
    pool.ended(a, .failure, now: second)
    pool.setEnabled(b, false)
    #expect(pool.update([Backend(a, weight: 5), Backend(b), Backend(c)]) == true)
    #expect(pool.peer(a)?.inFlight == 1)
    #expect(pool.peer(a)?.isFailed == true)
    #expect(pool.peer(b)?.health.isEnabled == false)
    #expect(pool.choose(now: 2 * second) == c)
    #expect(pool.update([Backend(c), Backend(a, weight: 5), Backend(b)]) == false)
  }

  @Test func requestsOfABackendThatLeftAreStillCounted() {
    var pool = pool([a, b])
    pool.began(a)
    pool.began(a)
    pool.update([Backend(b)])
    #expect(pool.peer(a) == nil)
    pool.ended(a, .success, now: 1)
    pool.update([Backend(a), Backend(b)])
    #expect(pool.peer(a)?.inFlight == 1)
    pool.update([Backend(b)])
    pool.ended(a, .success, now: 1)
    pool.ended(a, .success, now: 1)
    pool.update([Backend(a), Backend(b)])
    #expect(pool.peer(a)?.inFlight == 0)
  }

  @Test func drainingAndHealthAreTwoSwitches() {
    var pool = pool([a, b])
    pool.setEnabled(a, false)
    #expect(pool.observe(a, isHealthy: false) == true)
    pool.setEnabled(a, true)
    #expect(requests(&pool, .success, 1...3) == [b, b, b])
    #expect(pool.observe(a, isHealthy: true) == true)
    #expect(pool.choose(now: 4) == a)
    #expect(pool.observe(c, isHealthy: false) == false)
  }

  @Test func aBackendIsRepeatedThreeTimesThenAnotherOneIsTried() {
    var budget = AttemptBudget()
    #expect(AttemptBudget.pause == 10_000_000)
    var story: [AttemptBudget.Next] = []
    repeat { story.append(budget.failed()) } while story.last != .refuse
    let backend: [AttemptBudget.Next] = [.retry, .retry, .retry]
    #expect(story == backend + [.another] + backend + [.another] + backend + [.refuse])
    #expect(budget.attempts > AttemptBudget.attemptsMax)
  }
}

struct HealthStateTests {
  @Test func findingsInARowFlipTheState() {
    var state = HealthState()
    let thresholds = HealthThresholds(successes: 2, failures: 3)
    // What was found. After each: is it healthy, and did that change?
    let story: [(Bool, Bool, Bool)] = [
      (false, true, false), (false, true, false), (true, true, false), (false, true, false),
      (false, true, false), (false, false, true), (false, false, false), (true, false, false),
      (false, false, false), (true, false, false), (true, true, true), (true, true, false),
    ]
    for (step, (found, healthy, changed)) in story.enumerated() {
      #expect(state.observe(found, thresholds) == changed, "step \(step)")
      #expect(state.isHealthy == healthy, "step \(step)")
    }
  }

  @Test(arguments: [true, false])
  func noBackendGetsManyTurnsInARowAfterTheWeightsHaveShrunk(isByFailure: Bool) {
    for turns in [1, 2, 50] {
      var pool = BackendPool()
      let weight: UInt16 = isByFailure ? 1 : 100
      pool.update([
        Backend("a:1", weight: 100), Backend("b:1", weight: weight), Backend("c:1", weight: weight),
      ])
      for _ in 0..<turns { _ = pool.choose(now: 1) }
      if isByFailure {
        pool.observe(BackendAddress("a:1"), isHealthy: false)
      } else {
        for peer in pool.peers { pool.setWeight(peer.address, 1) }
      }
      #expect(Set((0..<5).map { _ in pool.choose(now: 1) }).count == (isByFailure ? 2 : 3))
    }
  }
}
