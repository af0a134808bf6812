import KVKeyspace
import KVNamespaces
import KVRESP
import KVRedisCommands

/// Numbered databases, whose keys have longer names (``DatabaseNames``).
extension ShardGroupMachine {
  /// The work of one entry that deletes keys, so that no replica is busy for long. A key that is
  /// only in the map costs 1 from feature level 8 on, and any other ``costlyKey``.
  static var deletionBudget: Int { 100_000 }
  private static var costlyKey: Int { 10 }
  /// The most keys that SWAPDB exchanges, which must be one step, and their size.
  private static var swappedMax: Int { 50_000 }
  private static var swappedBytesMax: Int { 64 << 20 }

  /// The number of keys in a database, including expired ones that were not removed yet.
  package func keyCount(database: Int, in range: Range<Int>? = nil) -> Int {
    counts(of: database, in: range).keys
  }

  /// The numbers of a database in the shards that this group serves.
  package func counts(of database: Int, in range: Range<Int>? = nil) -> KeyCounters.Database {
    served(in: range).reduce(into: .init()) { $0.add(shards[$1].keys.counts(of: database)) }
  }

  /// Visits the keys of a database in a shard, or with `nil` those of all, in the order of their
  /// stored names, until `body` returns `false`.
  /// - Parameter cursor: only keys with a higher stored name.
  /// - Returns: whether `body` always returned `true`.
  func visit(
    _ shard: Int, database: Int?, after cursor: [UInt8]? = nil, _ body: (ByteMap.Element) -> Bool
  ) -> Bool {
    guard let database else {
      return shards[shard].keys.map.forEach(from: nil, to: nil, after: cursor, body)
    }
    return shards[shard].keys.forEach(in: database, after: cursor, body)
  }

  /// Deletes keys of a database. Returns how many are left; `nil`: the group does not serve all of
  /// the shards.
  mutating func flush(database: Int, in range: Range<Int>) -> Int? {
    areServed(range) ? flush(database, range, budget: Self.deletionBudget) : nil
  }

  /// - Returns: how many keys of the database are left.
  mutating func flush(_ database: Int, _ range: some Sequence<Int>, budget: Int) -> Int {
    if listsEvents { events.append(KeyEvent(.flushed, "flush", [])) }
    var (room, left) = (budget, 0)
    for shard in range {
      let count = shards[shard].keys.counts(of: database).keys
      // A live copy that begins again ends the load of an earlier one, even before its first key.
      let isCopied = shards[shard].keys.isExpirySuspended
      shards[shard].keys.endRestores { isCopied || $1.tally.contains(database: database) }
      guard count < shards[shard].keys.map.count || shards[shard].keys.hasRestores else {
        if count > 0 { discarded += shards[shard].keys.removeKeys() }
        noteDeadline(shard)
        continue
      }
      if count > 0, room > 0 {
        let hasCheapKeys = rules.flushesRanges && shards[shard].keys.lending == nil
        discarded.append(
          shards[shard].keys.removeKeys(of: database, room: &room) { key in
            hasCheapKeys && key.marks.deadline == 0 && key.collectionNumber == nil
              ? 1 : Self.costlyKey
          })
      }
      left += shards[shard].keys.counts(of: database).keys
      noteDeadline(shard)
    }
    return left
  }

  /// The size of the keys of both databases in bytes; `nil`: SWAPDB refuses so many.
  private func swappedBytes(_ one: Int, _ other: Int) -> Int? {
    guard keyCount(database: one) + keyCount(database: other) <= Self.swappedMax else { return nil }
    var bytes = 0
    for database in [one, other] {
      for shard in shards.indices {
        _ = visit(shard, database: database) { element in
          let runs = element.collectionNumber.map(shards[shard].keys.runs.bytes) ?? 0
          bytes += element.key.count + element.value.count + runs
          return bytes <= Self.swappedBytesMax
        }
      }
    }
    return bytes <= Self.swappedBytesMax ? bytes : nil
  }

  /// How many bytes SWAPDB allocates: all keys are in memory twice for a moment.
  package func growth(ofSwapping one: Int, _ other: Int) -> Int {
    guard one != other, let bytes = swappedBytes(one, other) else { return 0 }
    return bytes + (keyCount(database: one) + keyCount(database: other)) * Self.swapUpkeepBytes
  }

  /// What SWAPDB needs for each key besides its bytes.
  private static var swapUpkeepBytes: Int { 320 }

  mutating func swapDatabases(_ one: Int, _ other: Int) -> RESPReply {
    guard ownsAll, areServed(shards.indices) else {
      return .error("ERR SWAPDB needs a cluster in which one group has all keys")
    }
    if one == other { return .ok }
    guard swappedBytes(one, other) != nil else {
      return .error(
        "ERR SWAPDB exchanges at most \(Self.swappedMax) keys, which have \(Self.swappedBytesMax) "
          + "bytes together. Nothing was changed")
    }
    var moved: [(name: [UInt8], content: KeyContent)] = []
    for (source, target) in [(one, other), (other, one)] {
      for shard in shards.indices {
        _ = visit(shard, database: source) { element in
          let name = DatabaseNames.split(Array(element.key)).name
          if let content = shards[shard].keys.content(of: element.key, now: clock) {
            moved.append((DatabaseNames.prefix(target) + name, content))
          }
          return true
        }
      }
    }
    for database in [one, other] { _ = flush(database, shards.indices, budget: .max) }
    for (name, content) in moved {
      let shard = layout.shard(of: name).index
      name.withUnsafeBytes { shards[shard].keys.put($0, content, now: clock, rules: rules) }
      // Clients may wait for the key.
      if listsEvents { events.append(KeyEvent(.new, "new", name)) }
    }
    for shard in shards.indices { noteDeadline(shard) }
    return .ok
  }
}
