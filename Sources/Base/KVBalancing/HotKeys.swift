import KVBasics

/// Finds the keys with the most requests in limited memory.
///
/// About every 16th operation is sampled, at random distances, so that no pattern of a client
/// coincides with them. A small table counts the keys (space-saving, Metwally, Agrawal and El
/// Abbadi 2005): a new key replaces the one with the lowest count, and takes over that count,
/// because the new key may have had so many requests itself.
package struct HotKeys: Sendable {
  package struct Key: Hashable, Sendable {
    package let shard: Int
    /// At most the first ``HotKeys/keyBytesMax`` bytes.
    package let bytes: [UInt8]
    /// The length of the whole key.
    package let length: Int
    /// Operations per second. The method estimates them too high rather than too low, by at most a
    /// quarter.
    package let operations: UInt64
  }

  /// Longer keys count as the same key if their beginnings and lengths are equal.
  package static let keyBytesMax = 512
  /// With ``keyBytesMax`` this limits the keys to 64 KiB.
  package static let countMax = 128

  private struct Entry: Sendable {
    var shard: Int
    var bytes: [UInt8]
    var length: Int
    /// Sums of weights; `excess` is the part that the key took over from another.
    var sum: Double
    var excess: Double
  }

  /// Fewer samples of a key may be chance.
  private static let looksMin = 3.0

  private var entries: [Entry] = []
  /// The hashes of shard and key, at the same positions. A search reads nothing else.
  private var hashes: [UInt64] = []
  private var decay: Decay
  private var generator: SeededGenerator
  private let interval: Int
  /// How many operations come before the next sample.
  private var gap = 0

  /// - Parameters:
  ///   - interval: the average number of operations per sample; at least 1.
  ///   - halfLife: nanoseconds after which an operation counts half.
  ///   - now: monotonic nanoseconds.
  package init(
    interval: Int = 16, halfLife: UInt64 = LoadMeter.standardHalfLife, now: UInt64, seed: UInt64
  ) {
    self.interval = max(1, interval)
    decay = Decay(halfLife: halfLife, now: now)
    generator = SeededGenerator(seed: seed)
    gap = generator.next(in: 0..<self.interval)
  }

  /// Sets the time in nanoseconds. Call this once for all operations of a turn, and before
  /// ``hottest(_:)``.
  package mutating func advance(to now: UInt64) {
    guard let scale = decay.advance(to: now) else { return }
    for place in entries.indices {
      entries[place].sum *= scale
      entries[place].excess *= scale
    }
  }

  /// Counts a read or a write. Most calls only decrement a counter.
  package mutating func count(_ key: [UInt8], shard: Int) { count(shard: shard) { key } }

  /// Counts a read or a write of a key that is only created for a sample.
  package mutating func count(shard: Int, _ key: () -> [UInt8]) {
    guard gap == 0 else {
      gap -= 1
      return
    }
    gap = generator.next(in: 0..<2 * interval - 1)
    look(at: key(), shard: shard)
  }

  /// Deletes the keys of a shard that another group serves from now on.
  package mutating func forget(shard: Int) {
    for place in entries.indices.reversed() where entries[place].shard == shard {
      entries.remove(at: place)
      hashes.remove(at: place)
    }
  }

  /// At most `count` keys, the hottest first. Keys that may only have been sampled by chance are
  /// omitted.
  package func hottest(_ count: Int) -> [Key] {
    let certain = entries.filter {
      let own = $0.sum - $0.excess
      return own >= Self.looksMin * decay.weight && own >= 0.8 * $0.sum
    }
    // Equal ones in the order of their bytes, not of their positions in the table.
    let sorted = certain.sorted {
      $0.sum != $1.sum ? $0.sum > $1.sum : $0.bytes.lexicographicallyPrecedes($1.bytes)
    }
    return sorted.prefix(count).map { entry in
      Key(
        shard: entry.shard, bytes: entry.bytes, length: entry.length,
        operations: decay.rate(of: entry.sum * Double(interval)))
    }
  }

  private mutating func look(at key: [UInt8], shard: Int) {
    let hash = Self.hash(key, shard: shard)
    if let place = hashes.firstIndex(of: hash) {
      entries[place].sum += decay.weight
      return
    }
    var entry = Entry(
      shard: shard, bytes: key.count > Self.keyBytesMax ? Array(key.prefix(Self.keyBytesMax)) : key,
      length: key.count, sum: decay.weight, excess: 0)
    guard entries.count == Self.countMax else {
      entries.append(entry)
      hashes.append(hash)
      return
    }
    var least = 0
    for place in entries.indices where entries[place].sum < entries[least].sum { least = place }
    entry.excess = entries[least].sum
    entry.sum += entry.excess
    entries[least] = entry
    hashes[least] = hash
  }

  private static func hash(_ key: [UInt8], shard: Int) -> UInt64 {
    var hash = StableHash()
    hash.add(UInt64(key.count))
    hash.add(UInt64(shard))
    hash.add(key.count > keyBytesMax ? Array(key.prefix(keyBytesMax)) : key)
    return hash.value
  }
}
