import KVBasics
import KVKeyspace
import KVShardMap

/// Shards whose data a group had that was given up, because all its replicas are lost.
extension ShardGroupMachine {
  /// The shards that the next configuration gives back to this group while it still has the data
  /// that it kept for a group that was given up. No other group can have newer data: the lost one
  /// had the shards directly from here, and had not yet asked for their deletion.
  package func keptShards(
    returningIn next: Configuration, givenUp: Set<GroupIdentity>
  ) -> [ShardID] {
    guard !givenUp.isEmpty, next.number == configuration.number.next else { return [] }
    return frozen.filter { shard, left in
      let present = configuration.shards[shard.index]
      return present.source == group && present.left == left
        && configuration.groups[present.owner].map { givenUp.contains($0.identity) } ?? false
        && isOwner(of: shard, in: next)
    }.map(\.shard)
  }

  /// Serves a shard without the data that is lost. Its revisions continue above those that clients
  /// may have seen, and writes of sessions from before are refused, because they may have been
  /// applied.
  mutating func startEmpty(_ shard: ShardID, left: ConfigNumber) {
    guard shard.index < shards.count, shards[shard.index].status == .pulling,
      shards[shard.index].left == left
    else { return }
    clear(shard.index)
    shards[shard.index].keys.raiseChanges(
      to: clock.multipliedClamped(by: Keyspace.changesPerMillisecondMax))
    shards[shard.index].sessions.raiseFloor(to: clock)
    arriving.removeAll { $0 == shard }
    findDeadlines()
  }

  mutating func reroute(
    _ shard: ShardID, left: ConfigNumber, to source: GroupID, since: ConfigNumber
  ) {
    guard shard.index < shards.count, shards[shard.index].status == .pulling,
      shards[shard.index].left == left, configuration.record(of: source) != nil
    else { return }
    clear(shard.index)
    shards[shard.index].status = .pulling
    shards[shard.index].left = since
    shards[shard.index].source = source
  }
}
