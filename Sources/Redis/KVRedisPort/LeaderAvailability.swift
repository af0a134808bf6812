import KVRedisCommands
import KVShardMap

/// What routing needs to know about the groups whose leaders do not answer.
struct LeaderAvailability: Sendable {
  /// The groups whose leaders have been silent for seconds.
  private(set) var failed: Set<GroupID> = []
  /// Those, and the groups whose leaders may have failed.
  private(set) var suspected: Set<GroupID> = []
  /// The groups whose leaders answer, each with its first shard, in the order of these.
  private(set) var answering: [(group: GroupID, shard: ShardID)] = []

  init() {}

  /// - Parameter map: with the groups of the configuration, in their order.
  init(_ map: ClusterMap, _ configuration: Configuration) {
    var excluded: Set<GroupID> = [.none]
    for (id, group) in zip(configuration.groupIDs, map.groups) where !group.nodes.isEmpty {
      let health = group.leader.map { group.nodes[$0].health }
      if health != .online { excluded.insert(id) }
      if health == .fail { failed.insert(id) }
      if health == .fail || health == .suspected { suspected.insert(id) }
    }
    for (index, shard) in configuration.shards.enumerated()
    where excluded.insert(shard.owner).inserted {
      answering.append((shard.owner, ShardID(index)))
    }
  }
}
