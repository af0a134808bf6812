import KVBasics
import KVShardMap

/// The reads that a follower answers itself, as rates per second. They add to the group's load.
package struct FollowerTraffic: Hashable, Sendable {
  package var replica: UInt64
  package var loads: [ShardLoad] = []
  /// The most frequent keys.
  package var keys: [[UInt8]: UInt64] = [:]

  package static let keysMax = 32

  package init(replica: UInt64) { self.replica = replica }

  func write(to writer: inout ByteWriter) {
    writer.u64(replica)
    writer.varint(loads.count)
    for load in loads {
      writer.varint(load.shard.index)
      writer.varint(load.reads)
      writer.varint(load.bytes)
    }
    writer.varint(keys.count)
    for (key, reads) in keys.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
      writer.blob(key)
      writer.varint(reads)
    }
  }

  init(from reader: inout ByteReader) throws(ByteError) {
    func rate(_ reader: inout ByteReader) throws(ByteError) -> UInt64 {
      UInt64(try reader.count("rate", limit: 1 << 48))
    }
    replica = try reader.u64("replica")
    for _ in 0..<(try reader.count("shards", limit: ShardLayout.shardCountMax)) {
      let shard = ShardID(try reader.count("shard", limit: ShardLayout.shardCountMax - 1))
      loads.append(
        ShardLoad(shard: shard, reads: try rate(&reader), writes: 0, bytes: try rate(&reader)))
    }
    for _ in 0..<(try reader.count("keys", limit: Self.keysMax)) {
      let key = try reader.blob("key")
      keys[key] = try rate(&reader)
    }
  }
}
