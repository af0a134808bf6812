import KVRedisCommands
import KVShardMap

/// Chooses who coordinates a client's pipelines: the first of the groups whose keys it uses. So
/// rivals meet in one queue, and no client depends on a group that it does not need.
struct CoordinatorChoice: Equatable, Sendable {
  /// A few runs lack keys of that group by chance, and would compete with its batches elsewhere.
  private static let missesMax = 3

  private var group = GroupID.none
  private var misses = 0

  /// - Returns: a shard of the coordinator's group; `nil`: none of the groups answers.
  mutating func choose(
    for commands: KeyedCommands, _ configuration: Configuration, _ health: LeaderAvailability
  ) -> ShardID? {
    for (candidate, shard) in health.answering {
      let hasKeys = commands.indices.contains {
        configuration.owner(ofCommand: $0, in: commands) == candidate
      }
      guard hasKeys || candidate == group && misses < Self.missesMax else { continue }
      (group, misses) = (candidate, hasKeys ? 0 : misses + 1)
      return shard
    }
    return nil
  }
}
