/// The requests of clients to each shard, as rates in which the last seconds count most.
///
/// Counting is an addition to an element of an array, and the time is set once for many operations.
/// Whoever begins to serve shards creates a new meter. Its rates are correct from the first second
/// on.
package struct LoadMeter: Sendable {
  /// The load of one shard per second.
  package struct Load: Hashable, Sendable {
    package let shard: Int
    package let reads: UInt64
    package let writes: UInt64
    package let bytes: UInt64
  }

  /// Nanoseconds after which an operation counts half.
  package static let standardHalfLife: UInt64 = 10_000_000_000

  private struct Sums: Sendable {
    var reads = 0.0
    var writes = 0.0
    var bytes = 0.0
  }

  /// By the number of the shard.
  private var sums: [Sums]
  private var decay: Decay

  /// Uses 24 bytes for each shard. `now` is in monotonic nanoseconds.
  package init(shards: Int, halfLife: UInt64 = standardHalfLife, now: UInt64) {
    sums = Array(repeating: Sums(), count: shards)
    decay = Decay(halfLife: halfLife, now: now)
  }

  /// Sets the time in nanoseconds. Call this once for all operations of a turn, and before
  /// ``loads``.
  package mutating func advance(to now: UInt64) {
    guard let scale = decay.advance(to: now) else { return }
    for shard in sums.indices {
      sums[shard].reads *= scale
      sums[shard].writes *= scale
      sums[shard].bytes *= scale
    }
  }

  /// Counts a read; `bytes` is the size of key and value. Shards that do not exist are ignored.
  package mutating func countRead(shard: Int, bytes: Int) {
    guard sums.indices.contains(shard) else { return }
    sums[shard].reads += decay.weight
    sums[shard].bytes += Double(bytes) * decay.weight
  }

  /// Counts a write; `bytes` is the size of key and value. Shards that do not exist are ignored.
  package mutating func countWrite(shard: Int, bytes: Int) {
    guard sums.indices.contains(shard) else { return }
    sums[shard].writes += decay.weight
    sums[shard].bytes += Double(bytes) * decay.weight
  }

  /// Deletes the load of a shard that another group serves from now on.
  package mutating func forget(shard: Int) {
    guard sums.indices.contains(shard) else { return }
    sums[shard] = Sums()
  }

  /// The loads in ascending order of shards, without almost unused shards. O(shards).
  package var loads: [Load] {
    sums.indices.compactMap { shard in
      let load = Load(
        shard: shard, reads: decay.rate(of: sums[shard].reads),
        writes: decay.rate(of: sums[shard].writes), bytes: decay.rate(of: sums[shard].bytes))
      return load.reads + load.writes + load.bytes > 0 ? load : nil
    }
  }
}
