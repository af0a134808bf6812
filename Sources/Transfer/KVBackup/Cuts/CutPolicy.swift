import KVBasics
import KVShardMap
import KVStoreRequests

/// Decides how often, and with which pauses, a backup tries to get all shards at one moment. Times
/// are monotonic nanoseconds.
package struct CutPolicy: Sendable {
  package enum Decision: Equatable {
    case retry(at: UInt64)
    /// The shards can only be read at different moments, for this reason.
    case giveUp(String)
    /// This shard cannot be read at all, for this reason.
    case fail(ShardID, String)
  }

  /// With a tick of the leader, writes wait for at most 50 ms.
  private static let shortPause = 30
  /// For groups that are far away, after so many short pauses were not enough.
  private static let longPause = 250
  private static let shortTries = 10
  private static let triesMax = 15
  /// How many cuts may be lost while they are read.
  private static let lossesMax = 3
  private static let retryMilliseconds = 150

  /// How long a shard may be unavailable.
  private let patience: UInt64
  /// Whether the backup goes on without unavailable shards.
  private let isPartial: Bool
  private var failingSince: UInt64
  private var misses = 0
  private var losses = 0

  package init(patience: UInt64, isPartial: Bool, now: UInt64) {
    self.patience = patience
    self.isPartial = isPartial
    failingSince = now
  }

  /// The limit for the pause of the next attempt.
  package var pauseMilliseconds: Int { misses < Self.shortTries ? Self.shortPause : Self.longPause }

  package mutating func decide(after failure: CutFailure, now: UInt64) -> Decision {
    var wait = Self.retryMilliseconds
    switch failure {
    case .unavailable(let shard, let problem) where now - failingSince >= patience:
      return isPartial
        ? .giveUp("shard \(shard) is unavailable") : .fail(shard, problem)
    case .unavailable: break
    case .missed:
      // Leaders rest for four times the length of a pause.
      (wait, misses) = (5 * pauseMilliseconds, misses + 1)
      guard misses < Self.triesMax else {
        return .giveUp("the groups could not be paused together in \(misses) attempts")
      }
    case .noMemory(let group):
      return .giveUp("the leader of group \(group) has too little free memory")
    case .tooMany(let group):
      return .giveUp(
        "the leader of group \(group) serves \(CutRequest.heldMax) other backups; one that was "
          + "killed counts for another minute")
    case .olderProgram(let group):
      return .giveUp("the leader of group \(group) runs an earlier version")
    case .refused(let reason): return .giveUp("a node refuses: \(reason)")
    }
    return .retry(at: now + UInt64(wait) * nanosecondsPerMillisecond)
  }

  /// A cut was lost for this reason before all its shards were read.
  package mutating func decide(afterLoss reason: String, now: UInt64) -> Decision {
    (losses, misses, failingSince) = (losses + 1, 0, now)
    return losses < Self.lossesMax
      ? .retry(at: now) : .giveUp("the backup had to start again \(losses) times (\(reason))")
  }
}
