import KVBasics
import KVJSON
import KVShardMap
import KVWire

/// Where a database is that stays in one group.
package struct DatabasePlace: Sendable {
  package let database: Int
  package let shard: ShardID
  /// ``GroupID/none``: the shard has no owner.
  package let group: GroupID
  /// The keys and values of its shard in bytes, with that shard's part of database 0; `nil`: its
  /// group has not answered.
  package let bytes: Int?
  /// The keys and values of all shards of its group, in bytes.
  package let groupBytes: Int
  /// The memory of the replica with the least free memory; `nil`: unknown.
  let memory: NodeStatus.Memory?
  /// Whether it has an eviction policy, and so is meant to fill the memory.
  let isCache: Bool

  /// About how many bytes the database could have if it were alone in its group; `nil`: unknown.
  package var bytesMax: Int? { memory.map { groupBytes + max(0, $0.available) } }

  /// Whether it has most of the data of a group with little free memory.
  var outgrowsGroup: Bool {
    guard let bytes, let memory, bytes > groupBytes / 2 else { return false }
    return memory.room != .enough || !isCache && memory.available < bytes / 4
  }

  var warning: String? {
    guard outgrowsGroup, let bytes, let memory else { return nil }
    return "Database \(database) outgrows group \(group): it has \(sized(bytes)), and "
      + "\(sized(max(0, memory.available))) of memory are left. More groups do not help it: give "
      + "the replicas more memory, or move some keys to another database."
  }

  var json: JSON {
    .fields([
      "database": .integer(database), "shard": .integer(shard.index),
      "group": .integer(Int(group.rawValue)), "shardBytes": bytes.map { .integer($0) } ?? .null,
      "outgrowsGroup": .bool(outgrowsGroup),
    ])
  }
}

extension ClusterView {
  /// In ascending order; empty if the cluster spreads the keys of all databases.
  package var databases: [DatabasePlace] {
    guard let configuration else { return [] }
    return configuration.layout.placedDatabases.map { database, shard in
      let owner = configuration.owner(of: shard)
      let view = present.first { $0.group == owner && owner != .none }
      let shards = view?.freshest?.shards ?? []
      let memories = (view?.replicas ?? []).compactMap(\.status?.memory).filter { $0.uses != nil }
      return DatabasePlace(
        database: database, shard: shard, group: owner,
        bytes: shards.first { $0.shard == shard }?.bytes,
        groupBytes: shards.reduce(0) { $0 + $1.bytes },
        memory: memories.min { $0.available < $1.available },
        isCache: configuration.goal.eviction[database] != nil)
    }
  }
}
