import KVRedisCommands
import KVShardMap

/// Chooses who coordinates a client's pipelines: the first of the groups whose keys it uses. So
/// rivals meet in one queue, and no client depends on a group that it does not need.
struct CoordinatorChoice: Equatable, Sendable {
  /// A few runs lack keys of that group by chance, and would compete with its batches elsewhere.
  private static let missesMax = 3

  private var group = GroupID.none
  private var misses = 0
  /// The slots of the first keys of its last script.
  private var scriptSlots: [Int] = []
  private static let scriptKeysMax = 16

  /// The shard whose group gets a script with these keys. A key that the client's last script has
  /// used is probably that of other clients, too, whose calls must meet this one.
  mutating func choose(forScriptWith keys: CommandKeys, _ layout: ShardLayout) -> ShardID? {
    let places = keys.indices.prefix(Self.scriptKeysMax)
    let slots = places.map { ShardLayout.slot(of: keys.arguments.bytes, in: keys.range($0)) }
    defer { scriptSlots = slots }
    let repeated = places.filter { scriptSlots.contains(slots[$0]) }
    return (repeated.isEmpty ? [0] : repeated).map { layout.shard(ofKey: $0, in: keys) }.min()
  }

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
