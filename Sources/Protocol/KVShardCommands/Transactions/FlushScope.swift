import KVBasics
import KVRedisCommands
import KVShardMap

/// What FLUSHALL or FLUSHDB deletes in one group.
package struct FlushScope: Hashable, Sendable {
  /// `nil`: all databases.
  package let database: Int?
  /// A shard that arrives later is not among these: its last owner has flushed it, and it may have
  /// newer keys.
  package let shards: [ShardID]

  package init(database: Int?, shards: [ShardID]) {
    self.database = database
    self.shards = shards
  }

  package func concerns(_ key: [UInt8]) -> Bool {
    database.map { $0 == DatabaseNames.split(key).database } ?? true
  }
}

extension ByteWriter {
  package mutating func flushScope(_ scope: FlushScope) {
    varint(scope.database.map { $0 + 1 } ?? 0)
    varint(scope.shards.count)
    for shard in scope.shards { shardID(shard) }
  }
}

extension ByteReader {
  package mutating func flushScope() throws(ByteError) -> FlushScope {
    let database = try count("database", limit: DatabaseNames.count)
    var shards: [ShardID] = []
    for _ in 0..<(try count("number of shards", limit: ShardLayout.shardCountMax)) {
      shards.append(try shardID("shard"))
    }
    return FlushScope(database: database == 0 ? nil : database - 1, shards: shards)
  }
}
