import KVRedisCommands

/// The keys of one numbered database, which are one or two ranges of the map.
extension Keyspace {
  /// Visits the keys of a database in the order of their stored names, until `body` returns
  /// `false`.
  /// - Parameter cursor: only keys with a higher stored name.
  /// - Returns: whether `body` always returned `true`.
  package func forEach(
    in database: Int, after cursor: [UInt8]? = nil, _ body: (ByteMap.Element) -> Bool
  ) -> Bool {
    Self.ranges(of: database).allSatisfy { map.forEach(from: $0, to: $1, after: cursor, body) }
  }

  /// Removes the first keys of a database, with the same effects as ``remove(_:)`` for each.
  /// - Parameter room: how much work is allowed; it is reduced by `cost` for each removed key.
  /// - Returns: the map as it was. It has the last references to the removed entries, so they are
  ///   freed wherever it is dropped.
  package mutating func removeKeys(
    of database: Int, room: inout Int, cost: (ByteMap.Element) -> Int
  ) -> ByteMap {
    let before = map
    for (start, end) in Self.ranges(of: database) {
      var entries: [KeyEntry] = []
      _ = before.forEach(from: start, to: end, after: nil) { element in
        guard room > 0 else { return false }
        room -= cost(element)
        entries.append(element.entry)
        return true
      }
      guard let first = entries.first else { continue }
      map.remove(entries.count, from: first.key)
      for entry in entries {
        discardRuns(of: entry)
        changes += 1
        noteRemoval(of: entry.key, changes, after: entry.marks)
      }
    }
    return before
  }

  /// The ranges of stored names that only belong to one database; `nil`: no bound. Database 0 has
  /// two, before and after those of the others.
  static func ranges(of database: Int) -> [(start: [UInt8]?, end: [UInt8]?)] {
    if database == 0 {
      return [(nil, DatabaseNames.others.start), (DatabaseNames.others.end, nil)]
    }
    let names = DatabaseNames.names(of: database)
    return [(names.start, names.end)]
  }
}
