import KVBalancing
import Testing

/// What the policies of a pool have in common, and how those by weight or key choose.
struct PolicyTests {
  private let second: UInt64 = 1_000_000_000
  private let a = BackendAddress("10.0.0.1:80")
  private let b = BackendAddress("10.0.0.2:80")
  private let c = BackendAddress("10.0.0.3:80")
  private let keys = (0..<300).map { Array("user\($0)".utf8) }

  private func pool(
    _ policy: BackendPool.Policy, _ weights: [UInt16] = [1, 1, 1], seed: UInt64? = nil
  ) -> BackendPool {
    var pool = BackendPool(policy: policy, seed: seed)
    pool.update(zip([a, b, c], weights).map { Backend($0, weight: $1) })
    return pool
  }

  /// How often each of the three is chosen, with another key each time.
  private func counts(
    _ pool: inout BackendPool, now: UInt64 = 1, excluding tried: [BackendAddress] = []
  ) -> [Int] {
    let chosen = keys.compactMap { pool.choose(now: now, key: $0, excluding: tried) }
    return [a, b, c].map { address in chosen.count { $0 == address } }
  }

  @Test(arguments: BackendPool.Policy.allCases)
  func nobodyIsChosenWhoMayNotBe(policy: BackendPool.Policy) {
    var pool = BackendPool(policy: policy)
    let (unhealthy, disabled) = (BackendAddress("unhealthy:1"), BackendAddress("disabled:1"))
    pool.update([
      Backend(a).limited { $0.maxConnections = 1 }, Backend(b),
      Backend(c).limited { $0.isBackup = true }, Backend(unhealthy), Backend(disabled),
      Backend("down:1").limited { $0.isDown = true }, Backend("drained:1", weight: 0),
    ])
    pool.observe(unhealthy, isHealthy: false)
    pool.setEnabled(disabled, false)
    let (both, tried) = (counts(&pool), counts(&pool, excluding: [b]))
    #expect(both[0] > 0 && both[1] > 0 && both[0] + both[1] == keys.count)
    #expect(tried == [keys.count, 0, 0])
    pool.began(a)
    #expect(counts(&pool) == [0, keys.count, 0])
    pool.began(b)
    pool.ended(b, .failure, now: second)
    #expect(counts(&pool, now: second) == [0, 0, keys.count])
    #expect(pool.choose(now: second, key: keys[0], excluding: [c]) == nil)
  }

  @Test(arguments: BackendPool.Policy.allCases)
  func theOnlyOneOfItsKindMayFailWhereThereIsABackup(policy: BackendPool.Policy) {
    var pool = BackendPool(policy: policy)
    pool.update([Backend(a), Backend(b).limited { $0.isBackup = true }])
    pool.began(a)
    pool.ended(a, .failure, now: second)
    #expect(pool.choose(now: second, key: keys[0]) == b)
    // Without the other it is the only one, and is asked though it failed.
    pool.setEnabled(b, false)
    #expect(pool.choose(now: second, key: keys[0]) == a)
  }

  @Test(arguments: BackendPool.Policy.allCases)
  func weightsDecideWithoutAKey(policy: BackendPool.Policy) {
    var pool = pool(policy, [1, 3, 2], seed: 4)
    var counts: [BackendAddress: Int] = [:]
    for _ in 0..<6_000 { counts[pool.choose(now: 1) ?? a, default: 0] += 1 }
    let slack = policy == .random ? 150 : 1
    for (address, expected) in [(a, 1_000), (b, 3_000), (c, 2_000)] {
      #expect(abs(counts[address, default: 0] - expected) <= slack, "\(address)")
    }
  }

  @Test func inTurnEachAsOftenInARowAsItsWeightSays() {
    var pool = pool(.roundRobin, [1, 3, 2])
    #expect((0..<7).map { _ in pool.choose(now: 1) } == [a, b, b, b, c, c, a])
    // Repeated attempts go evenly to the others.
    let retries = (0..<4).map { _ in pool.choose(now: 1, excluding: [b], isRetry: true) }
    #expect(retries == [a, c, a, c])
    #expect(pool.choose(now: 1) == b)
  }

  @Test func whatAFailedOneWouldGetIsSharedEvenly() {
    for policy in [BackendPool.Policy.roundRobin, .random] {
      for failed in [a, b, c] {
        var pool = pool(policy, seed: 7)
        pool.observe(failed, isHealthy: false)
        let counts = counts(&pool).sorted()
        #expect(counts[0] == 0)
        #expect(counts[1] >= (policy == .random ? 120 : 150), "\(policy) without \(failed)")
      }
    }
  }

  @Test(arguments: BackendPool.Policy.allCases.filter { $0 != .consistentHash })
  func aRetryGoesToEachOtherBackendEquallyOften(policy: BackendPool.Policy) {
    var pool = pool(policy, [5, 1, 9], seed: 7)
    let chosen = (0..<3_000).map { number in
      pool.choose(now: 1, key: Array("user\(number)".utf8), excluding: [a], isRetry: true)
    }
    #expect(!chosen.contains(a) && !chosen.contains(nil))
    // A hash keeps the keys that never belonged to the failed backend: 1 and 9 of 15.
    let expected = policy == .hash ? 700 : 1_500
    #expect(abs(chosen.count { $0 == b } - expected) < 100)
  }

  @Test(arguments: [BackendPool.Policy.smoothWeighted, .roundRobin, .random, .hash])
  func theShareOfAFailingBackendIsSplitEvenlyWhateverTheWeights(policy: BackendPool.Policy) {
    var pool = pool(policy, [10, 1, 9], seed: 7)
    pool.observe(a, isHealthy: false)
    let chosen = (0..<4_000).map { pool.choose(now: 1, key: Array("user\($0)".utf8)) }
    // Its own twentieth, and half of ten twentieths.
    #expect(abs(chosen.count { $0 == b } - 1_200) <= (policy == .smoothWeighted ? 2 : 100))
  }

  @Test func theShareOfADrainedBackendIsSplitByWeight() {
    var pool = pool(.smoothWeighted, [10, 1, 9])
    pool.setEnabled(a, false)
    #expect(counts(&pool) == [0, 30, 270])
  }

  @Test func workersBeginInDifferentPlaces() {
    for policy in [BackendPool.Policy.smoothWeighted, .roundRobin, .random] {
      let firsts = (0..<20).map { (seed: UInt64) in
        var pool = pool(policy, [6, 6, 6], seed: seed)
        return pool.choose(now: 1)
      }
      #expect(Set(firsts) == [a, b, c])
    }
  }

  @Test func aKeyStaysWithItsBackendWhileThatCanBeChosen() {
    for policy in [BackendPool.Policy.hash, .consistentHash] {
      var pool = pool(policy)
      let homes = keys.map { pool.choose(now: 1, key: $0) }
      #expect(Set(homes) == [a, b, c])
      #expect(keys.map { pool.choose(now: 2, key: $0) } == homes)
      pool.observe(b, isHealthy: false)
      let meanwhile = keys.map { pool.choose(now: 3, key: $0) }
      #expect(zip(homes, meanwhile).allSatisfy { $0 == b ? $1 != b : $1 == $0 })
      #expect(Set(zip(homes, meanwhile).filter { $0.0 == b }.map(\.1)) == [a, c])
      pool.observe(b, isHealthy: true)
      #expect(keys.map { pool.choose(now: 4, key: $0) } == homes)
    }
  }

  @Test func theRingIsThatOfNginxAndFollowsTheSet() {
    var pool = BackendPool(policy: .consistentHash)
    let (first, second) = (BackendAddress("127.0.0.1:7777"), BackendAddress("127.0.0.1:7778"))
    pool.update([Backend(first), Backend(second)])
    for (key, home) in [
      ("/some/path", second), ("/some/longer/path", first), ("/sad/zaidoon", second), ("/g", first),
    ] {
      #expect(pool.choose(now: 1, key: Array(key.utf8)) == home, "\(key)")
    }
    let before = keys.map { pool.choose(now: 1, key: $0) }
    pool.update([Backend(first), Backend(second), Backend(a)])
    let after = keys.map { pool.choose(now: 1, key: $0) }
    #expect(after.contains(a))
    #expect(zip(before, after).allSatisfy { $1 == a || $0 == $1 })
    pool.setWeight(a, 0)
    #expect(keys.map { pool.choose(now: 1, key: $0) } == before)
  }

  @Test func backupsHaveARingOfTheirOwn() {
    var pool = BackendPool(policy: .consistentHash)
    pool.update([Backend(a)] + [b, c].map { Backend($0).limited { $0.isBackup = true } })
    pool.observe(a, isHealthy: false)
    let homes = keys.map { pool.choose(now: 1, key: $0) }
    #expect(Set(homes) == [b, c])
    #expect(keys.map { pool.choose(now: 1, key: $0) } == homes)
  }

  @Test func theLargestWeightsMakeNoEndlessRing() {
    var pool = BackendPool(policy: .consistentHash)
    pool.update(
      (1...9).map { Backend("10.1.0.\($0):80", weight: .max) } + [Backend(a), Backend(b)])
    let homes = keys.map { pool.choose(now: 1, key: $0) }
    #expect(Set(homes).count >= 9)
    #expect(homes.count { $0 == a } <= 2)
  }

  @Test func aWeightChangesUntilTheNextSet() {
    var pool = pool(.roundRobin)
    let settings = [a, b, c].map { Backend($0) }
    #expect(pool.update(settings) == false)
    pool.setWeight(b, 4)
    pool.setWeight(c, 0)
    pool.setWeight(BackendAddress("unknown:1"), 7)
    #expect(pool.peers.map(\.weight) == [1, 4, 0])
    #expect((0..<5).map { _ in pool.choose(now: 1) } == [a, b, b, b, b])
    #expect(pool.update(settings) == true)
    #expect(pool.peers.map(\.weight) == [1, 1, 1])
  }

  @Test func weightsFollowResponseTimes() {
    var peers = ["a:1", "b:1", "c:1"].map { Peer(Backend($0)) }
    var pool = BackendPool(policy: .dynamicWeights)
    pool.update(peers.map { Backend($0.address) })
    // a answers in 1 ms, b in 2 ms, c in a second.
    for (index, took) in [1_000_000, 2_000_000, 1_000_000_000].enumerated()
      as EnumeratedSequence<[UInt64]>
    {
      pool.began(peers[index].address)
      pool.ended(peers[index].address, .success, now: 1, took: took)
    }
    peers = pool.peers
    #expect(peers.map { DynamicWeights.factor($0, fastest: 1_000_000) } == [100, 50, 5])
    var counts: [BackendAddress: Int] = [:]
    for _ in 0..<155 {
      if let address = pool.choose(now: 1) { counts[address, default: 0] += 1 }
    }
    #expect(peers.map { counts[$0.address] ?? 0 } == [100, 50, 5])
    // Another set, and what was measured stays.
    pool.update([Backend("a:1"), Backend("b:1"), Backend("d:1")])
    #expect(pool.peer(peers[1].address)?.responseTime.mean == 2_000_000)
  }

  @Test func weightsFollowRequestsUnderWay() {
    var peer = Peer(Backend("a:1"))
    #expect(DynamicWeights.factor(peer, fastest: .max) == 100)
    peer.began()
    #expect(DynamicWeights.factor(peer, fastest: 5) == 50)
    for _ in 0..<100 { peer.began() }
    #expect(DynamicWeights.factor(peer, fastest: 5) == 5)
  }

  @Test func newResponseTimesCountMore() {
    var time = ResponseTime()
    #expect(time.mean == nil)
    time.add(800)
    time.add(1_600)
    #expect(time.mean == 900)
    time.add(100)
    #expect(time.mean == 800)
    for _ in 0..<200 { time.add(.max / 2) }
    #expect((time.mean ?? 0) > .max / 2 - 100)
  }
}

extension Backend {
  /// The backend with other limits.
  func limited(_ change: (inout PeerLimits) -> Void) -> Backend {
    var backend = self
    change(&backend.limits)
    return backend
  }
}
