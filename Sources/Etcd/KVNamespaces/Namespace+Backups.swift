import KVEtcdMessages
import KVKeyspace
import KVRedisCommands

/// A namespace in a backup: a key of its own kind, whose value is followed by parts like those of a
/// large hash. They have its keys and leases, but no history.
extension Namespace {
  /// The positions of the rows that a backup has.
  package var savedRows: Range<Int> { position(of: row(.keys))..<position(of: end(of: .attached)) }

  /// Whether a restore has yet to store some of its rows.
  package var isUnfinished: Bool { head.missingRows > 0 }

  /// The value of its key: a run without elements, the revision, the number of rows to come, and
  /// the time. Rows that a restore has yet to store count too, so the copy is unfinished as well.
  /// - Parameter clock: milliseconds since 1970.
  package func firstPart(at clock: UInt64) -> [UInt8] {
    let count: Int64 = Int64(savedRows.count) + min(head.missingRows, 1 << 62)
    return [0, 0, 0] + [revision, count, Int64(clamping: clock)].flatMap(\.orderedBytes)
  }

  /// See ``CollectionValue/part(from:bytesMax:)``. Rows are numbered from 1 on.
  package func part(from first: Int, bytesMax: Int, clock: UInt64) -> (value: [UInt8], next: Int?) {
    let saved: Range<Int> = savedRows
    guard first > 0 else { return (firstPart(at: clock), saved.isEmpty ? nil : 1) }
    var part: Run = Run(hasValues: true)
    let skipped: Int = row(.head).count - 1
    let start: [UInt8] =
      row(at: saved.lowerBound + min(first - 1, saved.count)) ?? end(of: .attached)
    _ = rows.map.forEach(in: NameRange(start: start, end: end(of: .attached)), after: nil) {
      let element: [UInt8] = Run.element(
        $0.key.after(skipped), value: $0.value.after(Run.headBytes))
      part.replace(at: part.bytes.count, removing: 0, with: element, count: 1)
      return part.bytes.count < bytesMax
    }
    return (part.bytes.asArray, first + part.count <= saved.count ? first + part.count : nil)
  }

  /// Replaces the namespace by an empty one that waits for the rows of a backup. It continues above
  /// all revisions that it had here or there, and the older the backup is, the higher: above those
  /// of an earlier restore of the same backup, which nothing else tells of.
  /// - Parameter clock: milliseconds since 1970.
  mutating func restore(firstPart value: UnsafeRawBufferPointer, clock: UInt64) {
    while let next = row(at: position(of: row(.keys))),
      next.lexicographicallyPrecedes(end(of: recordsAges ? .ages : .changes)),
      content(of: next) != nil,
      !next.lexicographicallyPrecedes(row(.keys))
    {
      remove(next)
    }
    let revision: Int64 = value.number(at: Run.headBytes)
    let saved: UInt64 = UInt64(bitPattern: value.number(at: Run.headBytes + 16))
    let age: UInt64 = min(clock - min(clock, saved), 1 << 42)
    rows.changes =
      max(rows.changes, UInt64(revision)) + age * Keyspace.changesPerMillisecondMax + 1
    head = NamespaceHead()
    head.revision =
      bugs.contains(.restoredRevisionsRepeat) ? revision : Int64(clamping: rows.changes)
    (head.compacted, head.missingRows) = (head.revision, value.number(at: Run.headBytes + 8))
    head.continuedAt = head.revision
    save()
  }

  /// Adds the next rows of a backup. Does nothing unless the restore has stored `before` rows.
  /// - Returns: whether it has added them.
  package mutating func restore(part value: UnsafeRawBufferPointer, before: Int) -> Bool {
    guard head.missingRows > 0, head.restoredRows == before else { return false }
    let part: Run = Run(Array(value), hasValues: true)
    for element in part.elements {
      guard let table = part.name(element).first.flatMap({ Table(rawValue: $0) }),
        [.keys, .leases, .attached].contains(table)
      else { continue }
      set(row(table, part.name(element).dropFirst()), to: part.value(element))
    }
    head.restoredRows &+= Int64(part.count)
    head.missingRows = max(0, head.missingRows - Int64(part.count))
    save()
    return true
  }
}
