import KVKeyspace
import KVNamespaces
import KVRESP
import KVRedisCommands

/// Numbered databases, whose keys have longer names (``DatabaseNames``).
extension ShardGroupMachine {
  /// The most keys that one entry deletes, so that no replica is busy for long.
  static var deletedMax: Int { 10_000 }
  /// The most keys that SWAPDB exchanges, which must be one step, and their size.
  private static var swappedMax: Int { 50_000 }
  private static var swappedBytesMax: Int { 64 << 20 }

  /// The number of keys in a database, including expired ones that were not removed yet.
  package func keyCount(database: Int, in range: Range<Int>? = nil) -> Int {
    served(in: range).reduce(0) { $0 + keyCount(database, shards[$1].keys.map) }
  }

  func keyCount(_ database: Int, _ map: ByteMap) -> Int {
    database == 0
      ? map.count - map.count(in: DatabaseNames.others)
      : map.count(in: DatabaseNames.names(of: database))
  }

  /// For INFO: the databases that have keys, with the number of these and of those with a deadline.
  package func databases() -> [(number: Int, keys: Int, withDeadline: Int)] {
    (0..<DatabaseNames.count).compactMap { number in
      let keys = keyCount(database: number)
      guard keys > 0 else { return nil }
      if number == 0 { return (0, keys, 0) }
      var withDeadline = 0
      for shard in served(in: nil) {
        _ = visit(shard, database: number) { element in
          if element.marks.deadline != 0 { withDeadline += 1 }
          return true
        }
      }
      return (number, keys, withDeadline)
    }
  }

  /// Visits the keys of a database in a shard, or with `nil` those of all, in the order of their
  /// stored names, until `body` returns `false`.
  /// - Parameter cursor: only keys with a higher stored name.
  /// - Returns: whether `body` always returned `true`.
  func visit(
    _ shard: Int, database: Int?, after cursor: [UInt8]? = nil, _ body: (ByteMap.Element) -> Bool
  ) -> Bool {
    let map = shards[shard].keys.map
    if let database, database != 0 {
      return map.forEach(in: DatabaseNames.names(of: database), after: cursor, body)
    }
    var goesOn = true
    func look(_ element: ByteMap.Element) -> Bool {
      goesOn = body(element)
      return goesOn
    }
    let others = DatabaseNames.others
    var start = cursor
    if database != nil, map.count(in: others) > 0 {
      let before = NameRange(start: [], end: others.start)
      guard map.forEach(in: before, after: cursor, body) else { return false }
      if cursor?.lexicographicallyPrecedes(others.end) ?? true {
        if map.withElement(of: others.end, look) == false { return false }
        start = others.end
      }
    }
    map.forEach(after: start, look)
    return goesOn
  }

  /// Deletes keys of a database. Returns how many are left; `nil`: the group does not serve all of
  /// the shards.
  mutating func flush(database: Int, in range: Range<Int>) -> Int? {
    areServed(range) ? flush(database, range, max: Self.deletedMax) : nil
  }

  /// - Returns: how many keys of the database are left.
  mutating func flush(_ database: Int, _ range: some Sequence<Int>, max: Int) -> Int {
    if listsEvents { events.append(KeyEvent(.flushed, "flush", [])) }
    var (room, left) = (max, 0)
    for shard in range {
      let count = keyCount(database, shards[shard].keys.map)
      // A live copy that begins again ends the load of an earlier one, even before its first key.
      let isCopied = shards[shard].keys.isExpirySuspended
      shards[shard].keys.endRestores { isCopied || $1.tally.contains(database: database) }
      guard count < shards[shard].keys.map.count || shards[shard].keys.hasRestores else {
        if count > 0 { discarded += shards[shard].keys.removeKeys() }
        noteDeadline(shard)
        continue
      }
      var names: [[UInt8]] = []
      _ = visit(shard, database: database) { element in
        if room > names.count { names.append(Array(element.key)) }
        return room > names.count
      }
      for name in names { shards[shard].keys.remove(name) }
      room -= names.count
      left += count - names.count
      noteDeadline(shard)
    }
    return left
  }

  /// Whether the keys of both databases are small enough to be in memory twice.
  private func isShort(_ one: Int, _ other: Int) -> Bool {
    var room = Self.swappedBytesMax
    return [one, other].allSatisfy { database in
      shards.indices.allSatisfy { shard in
        visit(shard, database: database) { element in
          room -= element.key.count + element.value.count
          if element.marks.kind != .string,
            let number = CollectionValue.number(ofLarge: element.value)
          {
            room -= shards[shard].keys.runs.bytes(of: number, max: room)
          }
          return room >= 0
        }
      }
    }
  }

  mutating func swapDatabases(_ one: Int, _ other: Int) -> RESPReply {
    guard ownsAll, areServed(shards.indices) else {
      return .error("ERR SWAPDB needs a cluster in which one group has all keys")
    }
    if one == other { return .ok }
    guard keyCount(database: one) + keyCount(database: other) <= Self.swappedMax,
      isShort(one, other)
    else {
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
    for database in [one, other] { _ = flush(database, shards.indices, max: .max) }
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
