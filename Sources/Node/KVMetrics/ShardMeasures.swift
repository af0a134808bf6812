import KVAdmin
import KVBasics
import KVShardMap

/// Counters of a group's shards for the time in which this replica led it, and the backups that
/// read from this replica.
package struct ShardMeasures: Sendable {
  /// The requests of clients to one shard.
  package struct Totals: Hashable, Sendable {
    package fileprivate(set) var reads: UInt64 = 0
    package fileprivate(set) var writes: UInt64 = 0
    /// Bytes of keys and values, read and written.
    package fileprivate(set) var bytes: UInt64 = 0

    package init() {}
  }

  /// Indexed by the number of the shard.
  private var totals: [Totals]
  /// For each shard that moved from this group to another: how long no group served it.
  package private(set) var pauses = LatencyHistogram()
  /// How long the moves of these shards took in total.
  package private(set) var moveMilliseconds: UInt64 = 0

  /// For each shard, when a backup last read all of it from this replica, in milliseconds since
  /// 1970; 0: never.
  private var backedUpAt: [UInt64]

  /// Allocates 32 bytes for each shard of the cluster, and nothing later.
  package init(shardCount: Int) {
    totals = Array(repeating: Totals(), count: shardCount)
    backedUpAt = Array(repeating: 0, count: shardCount)
  }

  package var shardCount: Int { totals.count }

  /// The counters of a shard; all zero if the shard does not exist.
  package subscript(shard: ShardID) -> Totals {
    shard.index < totals.count ? totals[shard.index] : Totals()
  }

  /// Counts a read; `bytes` is the size of key and value. Shards that do not exist are ignored.
  package mutating func countRead(_ shard: ShardID, bytes: Int) {
    let place = shard.index
    guard place < totals.count else { return }
    totals[place].reads &+= 1
    totals[place].bytes &+= UInt64(bytes)
  }

  /// Counts a write; `bytes` is the size of key and value. Shards that do not exist are ignored.
  package mutating func countWrite(_ shard: ShardID, bytes: Int) {
    let place = shard.index
    guard place < totals.count else { return }
    totals[place].writes &+= 1
    totals[place].bytes &+= UInt64(bytes)
  }

  /// A shard has moved from this group to another.
  package mutating func record(_ move: FinishedMove) {
    pauses.record(nanoseconds: move.pause.multipliedClamped(by: nanosecondsPerMillisecond))
    moveMilliseconds &+= move.duration
  }

  /// A backup has finished reading a shard at this time. Shards that do not exist are ignored.
  package mutating func noteBackup(of shard: ShardID, at time: UInt64) {
    if shard.index < backedUpAt.count { backedUpAt[shard.index] = time }
  }

  /// The shards that a backup has read completely from this replica, in ascending order, with the
  /// time of the last one.
  package var backups: [(shard: ShardID, at: UInt64)] {
    backedUpAt.enumerated().filter { $0.element > 0 }.map { (ShardID($0.offset), $0.element) }
  }
}
