import KVBasics
import KVKeyspace
import KVShardCommands
import KVShardMap

/// How the leader chooses keys for deletion. Comparing all keys would take too long, so it compares
/// five times as many as it deletes.
extension ShardGroupMachine {
  /// The most keys that one entry of the log deletes.
  private static var evictedMax: Int { 1_024 }
  private static var sampledPerKey: Int { 5 }
  /// Keys in one leaf have similar names, and often similar uses.
  private static var leavesMin: Int { 8 }
  private static var leavesMax: Int { 256 }

  /// A key that may be deleted. Valid while the shards are not changed.
  private struct Candidate {
    let entry: KeyEntry
    /// The memory that deleting it frees.
    let bytes: Int
    /// Keys with a lower rank are deleted first.
    let rank: UInt64
  }

  /// The candidates of one database, each once.
  private struct Sample {
    let policy: EvictionPolicy
    /// Gives the keys a random order.
    let salt: UInt64
    var candidates: [Candidate] = []
    var bytes = 0
    /// The first key of each leaf that was visited.
    var seen: Set<UnsafeRawPointer?> = []
  }

  /// Whether a database with an eviction policy has keys here.
  package var hasCachedKeys: Bool {
    eviction.policies.keys.contains { database in
      served(in: nil).contains { shards[$0].keys.counts(of: database).keys > 0 }
    } && !suspendsExpiry
  }

  /// Whether the elements of deleted collections are still being removed, which frees memory.
  package var isFreeingElements: Bool { shards.contains { $0.keys.hasWaste } }

  /// Chooses keys to delete, and stops as soon as they take so many bytes of memory together. They
  /// may take less, because one entry of the log cannot delete any number. The result is empty if
  /// no key may be deleted.
  package func keysToEvict(bytes: Int, random: inout SeededGenerator) -> [EvictedKey] {
    if suspendsExpiry { return [] }
    let databases = eviction.policies.sorted { $0.key < $1.key }.map { database, policy in
      let counts = served(in: nil).map { ($0, shards[$0].keys.counts(of: database).keys) }
      return (
        number: database, policy: policy, counts: counts, keys: counts.reduce(0) { $0 + $1.1 }
      )
    }
    let total = databases.reduce(0) { $0 + $1.keys }
    var samples: [(Sample, weight: Double)] = []
    for database in databases where database.keys > 0 {
      let countMax = Self.sampledPerKey * (Self.evictedMax * database.keys / total + 1)
      var sample = Sample(policy: database.policy, salt: random.next())
      fill(
        &sample, from: database.number, database.counts, countMax,
        bytes: bytes * Self.sampledPerKey, &random)
      guard !sample.candidates.isEmpty else { continue }
      let mean = Double(sample.bytes) / Double(sample.candidates.count)
      samples.append((sample, mean * Double(database.keys)))
    }
    // Each database gives up a share that corresponds to its size, and the largest one the rest.
    samples.sort { $0.weight < $1.weight }
    var weights = samples.reduce(0) { $0 + $1.weight }
    var left = bytes
    var chosen: [EvictedKey] = []
    for (place, (sample, weight)) in samples.enumerated() {
      let end = left - Int((Double(max(0, left)) * min(1, weight / weights)).rounded(.up))
      weights = max(1, weights - weight)
      let count = min(Self.evictedMax, max(1, sample.candidates.count / Self.sampledPerKey))
      for one in sample.candidates.sorted(by: { $0.rank < $1.rank }).prefix(count) {
        // A share is often less than one key, and rounding it up would empty a small database.
        guard left > end, place == samples.count - 1 || random.next(in: 0..<one.bytes) < left - end
        else { break }
        chosen.append(EvictedKey(key: Array(one.entry.key), revision: one.entry.marks.modified))
        left -= one.bytes
      }
    }
    return chosen
  }

  /// Looks at whole leaves of the maps, because that takes far less time than to look for as many
  /// single keys.
  private func fill(
    _ sample: inout Sample, from database: Int, _ counts: [(shard: Int, keys: Int)],
    _ countMax: Int, bytes: Int,
    _ random: inout SeededGenerator
  ) {
    if sample.policy == .volatileTTL {
      addFirstToExpire(of: database, countMax, to: &sample)
      if !sample.candidates.isEmpty { return }
    }
    var ends: [(shard: Int, end: Int)] = []
    for (shard, keys) in counts where keys > 0 {
      ends.append((shard, (ends.last?.end ?? 0) + keys))
    }
    guard let total = ends.last?.end else { return }
    for leaves in 1...Self.leavesMax {
      let place = random.next(in: 0..<total)
      guard let shard = ends.first(where: { $0.end > place })?.shard else { break }
      let keys = shards[shard].keys
      var isNew: Bool?
      keys.map.visitAnyLeaf(of: database, &random) { entry in
        if isNew == nil { isNew = sample.seen.insert(entry.key.baseAddress).inserted }
        if isNew == true { add(entry, of: keys, to: &sample) }
      }
      let isEnough = sample.bytes >= bytes && leaves >= Self.leavesMin
      if isEnough || sample.candidates.count >= countMax { break }
    }
    // Hardly any key has a deadline.
    if sample.candidates.isEmpty { addFirstToExpire(of: database, countMax, to: &sample) }
  }

  /// Adds the keys of a database that expire first, from each shard some. None if those of other
  /// databases expire long before them.
  private func addFirstToExpire(of database: Int, _ count: Int, to sample: inout Sample) {
    let served = served(in: nil)
    for shard in served {
      let keys = shards[shard].keys
      for entry in keys.firstToExpire(of: database, count / served.count + 1) {
        add(entry, of: keys, to: &sample)
      }
    }
  }

  private func add(_ entry: KeyEntry, of keys: borrowing Keyspace, to sample: inout Sample) {
    let marks = entry.marks
    guard marks.deadline != 0 || !sample.policy.isVolatile, marks.isAlive(at: clock),
      locks.isEmpty || !locksOut([Array(entry.key)])
    else { return }
    var order = SeededGenerator(seed: marks.modified ^ sample.salt)
    let rank: UInt64 =
      switch sample.policy.order {
      case .deadline: marks.deadline
      case .random: order.next()
      case .recency: UInt64(.max - eviction.clock.age(of: entry.lastUse)) << 32 | order.next() >> 32
      case .frequency:
        UInt64(UseFrequency(entry.lastUse, now: clock).counter) << 32 | order.next() >> 32
      }
    let bytes = keys.memoryBytes(of: entry)
    sample.candidates.append(Candidate(entry: entry, bytes: bytes, rank: rank))
    sample.bytes += bytes
  }
}
