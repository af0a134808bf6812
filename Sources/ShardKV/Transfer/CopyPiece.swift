import KVBasics
import KVKeyspace

// A copy of a shard that is still being served: first the entries that have not changed since it
// was lent, then all changed ones in the order of their changes. Long values are divided. If such
// a value changes between two pieces, the copy leaves it incomplete: the change brings it again.

extension Shard {
  /// The most entries that one piece looks at, because most of them may have changed and are
  /// skipped.
  private static let looksMax = 16_384

  /// Writes the content after `start`: about `bytesMax` bytes, but at least one entry, unless its
  /// value is longer than `undividedMax`. Returns the position after it; if there is nothing more
  /// now, that of all changes.
  ///
  /// `nil`: there is no lending with this ticket, so the copy must start again.
  func encodeCopy(
    from start: ShardPosition, into writer: inout ByteWriter, bytesMax: Int, undividedMax: Int,
    bugs: PlantedBugs
  ) -> ShardPosition? {
    guard let lending = keys.lending else { return nil }
    let limit = writer.count + bytesMax
    let room = Room(limit: limit, undividedMax: undividedMax, ticket: lending.ticket)
    var position = start
    if case .insideCopy(ticket: lending.ticket, let key, let modified, let offset) = start {
      if !isOutdated(start),
        case .inside(_, let end) = encodePart(
          of: key, from: offset, into: &writer, limit: limit + Self.itemBytes)
      {
        return .insideCopy(ticket: lending.ticket, key: key, modified: modified, offset: end)
      }
      return modified <= lending.since
        ? .copy(ticket: lending.ticket, after: key)
        : .changes(ticket: lending.ticket, after: modified)
    }
    if case .copy(ticket: lending.ticket, after: let key) = position {
      position = encodeUnchanged(after: key, lending, into: &writer, room)
    }
    switch position {
    case .copy(ticket: lending.ticket, after: _), .insideCopy(ticket: lending.ticket, _, _, _):
      return position
    case .changes(ticket: lending.ticket, after: let number):
      guard lending.since...keys.changes ~= number else { return nil }
      return encodeChanges(after: number, lending, into: &writer, room, bugs)
    default: return nil
    }
  }

  /// Whether a position is within a value that has changed since.
  func isOutdated(_ position: ShardPosition) -> Bool {
    guard case .insideCopy(_, let key, let modified, _) = position else { return false }
    return keys.withEntry(of: key) { $0.marks.modified } != modified
  }

  /// The space in a piece of a copy.
  private struct Room {
    /// The size of the writer at which the piece is full.
    let limit: Int
    let undividedMax: Int
    let ticket: UInt64

    /// Writes an entry, or the beginning of a long one, which replaces an older value.
    /// - Returns: where the rest begins; `nil`: there is none.
    func write(
      _ element: ByteMap.Element, _ isRun: Bool, into writer: inout ByteWriter
    ) -> ShardPosition? {
      // The head of a run says how many elements it has.
      let count = max(Run.headBytes, limit - writer.count)
      guard element.value.count > max(undividedMax, count) else {
        writer.entry(element, isRun: isRun)
        return nil
      }
      writer.entry(element, isRun: isRun, valueBytes: count)
      return .insideCopy(
        ticket: ticket, key: EntryKey(element.key, isRun: isRun), modified: element.marks.modified,
        offset: count)
    }
  }

  /// The position of a complete copy; `nil`: the shard is not lent.
  var endOfChanges: ShardPosition? {
    keys.lending.map { .changes(ticket: $0.ticket, after: keys.changes) }
  }

  private func encodeUnchanged(
    after cursor: EntryKey?, _ lending: Lending, into writer: inout ByteWriter, _ room: Room
  ) -> ShardPosition {
    let start = writer.count
    var inside: ShardPosition?
    var last = cursor
    var looks = 0
    var isDone = true
    keys.forEachEntry(after: cursor) { element, isRun in
      let size = Self.itemBytes + element.key.count + element.value.count
      let isUnchanged = element.marks.modified <= lending.since
      let fits = writer.count == start || writer.count + size <= room.limit
      isDone = looks < Self.looksMax && (fits || !isUnchanged)
      guard isDone else { return false }
      if isUnchanged { inside = room.write(element, isRun, into: &writer) }
      last = EntryKey(element.key, isRun: isRun)
      looks += 1
      return inside == nil
    }
    if let inside { return inside }
    return isDone
      ? .changes(ticket: lending.ticket, after: lending.since)
      : .copy(ticket: lending.ticket, after: last)
  }

  private func encodeChanges(
    after number: UInt64, _ lending: Lending, into writer: inout ByteWriter, _ room: Room,
    _ bugs: PlantedBugs
  ) -> ShardPosition {
    let (start, limit) = (writer.count, room.limit)
    var inside: ShardPosition?
    var last = number
    var isDone = true
    lending.forEach(after: number) { number, key in
      let isWritten = keys.withEntry(of: key) { element in
        guard element.marks.modified == number else { return false }
        let left = limit - writer.count - Self.itemBytes - key.bytes.count
        if element.value.count > left, bugs.contains(.copyTearsValues) {
          writer.entry(element, isRun: key.isRun, valueBytes: max(0, left))
        } else if writer.count > start, element.value.count > left {
          isDone = false
        } else if key.isRun
          ? !bugs.contains(.copyMissesRuns)
          : !bugs.contains(.copyMissesChanges) || element.marks.version == 1
        {
          inside = room.write(element, key.isRun, into: &writer)
        }
        return true
      }
      if isWritten != true {
        isDone = writer.count == start || writer.count + Self.itemBytes + key.bytes.count <= limit
        if isDone, !bugs.contains(key.isRun ? .copyKeepsRuns : .copyKeepsDeleted) {
          writer.gone(key, number)
        }
      }
      if isDone { last = number }
      return isDone && inside == nil
    }
    return inside ?? .changes(ticket: lending.ticket, after: isDone ? keys.changes : last)
  }
}
