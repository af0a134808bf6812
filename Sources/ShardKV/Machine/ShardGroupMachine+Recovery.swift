import KVDataCommands
import KVKeyspace
import KVShardMap

/// This group's old data of a shard, which replaces that of a source that has already deleted it.
package struct KeptShard: Sendable {
  fileprivate let state: Shard

  package var keys: Int { state.keys.map.count }
}

/// A group that was recovered from one replica may lack the last steps of migrations, although the
/// other group knows that they were done.
extension ShardGroupMachine {
  /// The shards that this group lost and keeps for their new owners, in ascending order.
  package var frozen: [(shard: ShardID, left: ConfigNumber)] {
    shards.indices.compactMap { index in
      shards[index].status == .bePulling ? (ShardID(index), shards[index].left) : nil
    }
  }

  /// O(1).
  package func keep(_ shard: ShardID) -> KeptShard? {
    guard shard.index < shards.count else { return nil }
    var state = shards[shard.index]
    state.keys.raiseChanges(to: state.keys.changes + Keyspace.lostRevisionsMax)
    return KeptShard(state: state)
  }

  /// Whether the migration continues with the chunk at `cursor`.
  package func awaits(_ shard: ShardID, left: ConfigNumber, cursor: [UInt8]) -> Bool {
    shard.index < shards.count && shards[shard.index].isIncomplete
      && shards[shard.index].left == left && shards[shard.index].position.cursor == cursor
  }

  /// The next chunk of a migration, made from the kept data. Keys that are missing there will be
  /// missing in the shard.
  package func chunk(
    of shard: ShardID, left: ConfigNumber, from kept: KeptShard, bytesMax: Int
  ) -> [UInt8] {
    ShardChunk.encode(
      kept.state, shard: shard, left: left, from: shards[shard.index].position, clock: clock,
      bugs: bugs, sizes: (bytesMax, limits.pieceBytesMin)
    ).bytes
  }

  // Revisions. Clients may know some that only the lost replicas gave out.

  /// The highest revision that a key of this group ever had.
  package var highestRevision: UInt64 { shards.reduce(0) { max($0, $1.keys.changes) } }

  /// Whether every change in a shard that this group serves will have a revision above this one.
  package func givesRevisions(above least: UInt64) -> Bool {
    shards.indices.allSatisfy { !isServed($0) || shards[$0].keys.changes >= least }
  }

  /// - Returns: whether this group serves all of these shards.
  mutating func raiseRevisions(of range: Range<Int>, above least: UInt64) -> Bool {
    for shard in range.clamped(to: shards.indices) where isServed(shard) {
      shards[shard].keys.raiseChanges(to: least)
    }
    return areServed(range)
  }
}
