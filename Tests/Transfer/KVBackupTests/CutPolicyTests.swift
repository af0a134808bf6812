import KVBackup
import KVBasics
import KVShardMap
import Testing

struct CutPolicyTests {
  private var policy = CutPolicy(patience: 1_000, isPartial: false, now: 0)

  @Test mutating func pausesGetLongerBeforeTheMomentIsGivenUp() {
    var pauses = [policy.pauseMilliseconds]
    while case .retry = policy.decide(after: .missed, now: 0) {
      pauses.append(policy.pauseMilliseconds)
    }
    #expect(pauses == Array(repeating: 30, count: 10) + Array(repeating: 250, count: 5))
  }

  @Test mutating func anUnavailableShardFailsTheBackupUnlessItMayBeLeftOut() {
    let failure = CutFailure.unavailable(ShardID(3), "down")
    #expect(policy.decide(after: failure, now: 999) == .retry(at: 150_000_999))
    #expect(
      policy.decide(after: failure, now: 1_000) == .fail(ShardID(3), "down"))
    policy = CutPolicy(patience: 1_000, isPartial: true, now: 0)
    #expect(policy.decide(after: failure, now: 1_000) == .giveUp("shard 3 is unavailable"))
  }

  @Test mutating func theThirdLossIsTheLast() {
    for time: UInt64 in 1...2 {
      #expect(policy.decide(afterLoss: "", now: time) == .retry(at: time))
    }
    #expect(policy.decide(afterLoss: "", now: 3) != .retry(at: 3))
  }
}
