import KVKeyspace
import KVSavedShards
import KVShardCommands
import KVShardMap

/// A group's part of a consistent cut: the states of all groups at one moment.
extension ShardGroupMachine {
  package var servedShards: [ShardID] { shards.indices.filter(isServed).map { ShardID($0) } }

  /// The writes in this group's decisions.
  package var pendingWrites: [PendingWrites] {
    locks.decisions.sorted { $0.key < $1.key }.flatMap { id, list in
      list.map { PendingWrites(id, group: $0.group, serial: $0.serial, commands: $0.commands) }
    }
  }

  /// The served shards as they would be after these writes, as far as their locks are still here.
  package func holdShards(after pending: [PendingWrites]) -> [ShardID: HeldShard] {
    var copy = self
    copy.listsEvents = false
    for writes in pending { _ = copy.resolve(writes.id, serial: writes.serial, writes.commands) }
    var held: [ShardID: HeldShard] = [:]
    for shard in servedShards {
      held[shard] = copy.hold(shard)
      // The real state may give the later numbers to other changes, which the next incremental
      // backup must not skip.
      held[shard]?.changes = shards[shard.index].keys.changes
    }
    return held
  }
}
