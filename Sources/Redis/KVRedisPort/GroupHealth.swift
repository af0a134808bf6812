import KVRedisCommands
import KVShardMap

/// What routing needs to know about the groups whose leaders do not answer.
struct GroupHealth: Sendable {
  /// The groups whose leaders have been silent for seconds.
  private(set) var failed: Set<GroupID> = []
  /// Whose group coordinates pipelines: the first shard with a leader that answers. Nodes that
  /// disagree about it only make pipelines slower.
  private(set) var coordinatingShard = ShardID(0)

  init() {}

  /// - Parameter map: with the groups of the configuration, in their order.
  init(_ map: ClusterMap, _ configuration: Configuration) {
    var silent: Set<GroupID> = [.none]
    for (id, group) in zip(configuration.groupIDs, map.groups) where !group.nodes.isEmpty {
      let health = group.leader.map { group.nodes[$0].health }
      if health != .online { silent.insert(id) }
      if health == .fail { failed.insert(id) }
    }
    coordinatingShard = ShardID(configuration.shards.firstIndex { !silent.contains($0.owner) } ?? 0)
  }
}
