import KVBasics
import KVKeyspace
import KVSessions
import KVShardMap

// A piece is a part of a shard's content as bytes, both for chunks of a migration and for
// snapshots. It consists of items, each with a tag before it, and a closing tag.

extension Shard {
  /// A value is divided only if its first part has at least this many bytes.
  private static let partBytesMin = 16 << 10
  /// More than an item needs besides its key and value: tag, marks, offset and lengths.
  static let itemBytes = 64
  /// The largest size of the last two items: tags and numbers.
  private static let endBytes = 22

  /// Writes the content after `start`, with at most `sizes.max` bytes, or `sizes.min`
  /// (``MachineLimits/pieceBytesMin``) if that is more. Returns the position after it.
  /// - Parameters:
  ///   - withLending: also write what only a replica of this group needs.
  ///   - isForHash: divide values as all released programs do, although their kinds are lost.
  func encodePiece(
    from start: ShardPosition, into writer: inout ByteWriter, sizes: (max: Int, min: Int),
    withSessions: Bool = true, withLending: Bool = false, isForHash: Bool = false
  ) -> ShardPosition {
    let limit = writer.count + max(sizes.max, sizes.min)
    var position = start
    if case .inside(let key, let offset) = start {
      let keyBytes = Self.counted(key: key.bytes.count, sizes.min)
      position = encodePart(of: key, from: offset, into: &writer, limit: limit - keyBytes)
    }
    switch position {
    case .start:
      position = encodeEntries(after: nil, into: &writer, limit: limit, sizes.min, isForHash)
    case .entries(let key):
      position = encodeEntries(after: key, into: &writer, limit: limit, sizes.min, isForHash)
    default: break
    }
    if withLending, let lending = keys.lending {
      if position == .sessions(after: nil) { position = .gone(after: nil) }
      if case .gone(let key) = position {
        position = encodeGone(lending, after: key, into: &writer, limit: limit, sizes.min)
      }
    }
    if case .sessions(let id) = position {
      position = encodeSessions(
        after: id, into: &writer, limit: limit, sizes.min, withSessions: withSessions)
    }
    writer.u8(PieceTag.close.rawValue)
    return position
  }

  private static func partMin(_ pieceMin: Int) -> Int { min(partBytesMin, pieceMin / 4) }

  /// The room that a key of so many bytes takes in a piece. The key of a run contains what
  /// neighbouring elements begin with. If that fits into no piece, its piece becomes longer.
  private static func counted(key count: Int, _ pieceMin: Int) -> Int {
    count + itemBytes + partMin(pieceMin) <= pieceMin ? count : 0
  }

  private func encodeEntries(
    after cursor: EntryKey?, into writer: inout ByteWriter, limit: Int, _ pieceMin: Int,
    _ isForHash: Bool
  ) -> ShardPosition {
    var last: (key: UnsafeRawBufferPointer, isRun: Bool)?
    var stop: ShardPosition?
    keys.forEachEntry(after: cursor) { element, isRun in
      let used = writer.count + Self.itemBytes + Self.counted(key: element.key.count, pieceMin)
      let isDivided = used + element.value.count > limit && limit - used >= Self.partMin(pieceMin)
      // A restored collection may be long and in the value of its key. Parts have no kind, and
      // programs below level 5 take them for a string.
      let isString = isRun || isForHash || element.marks.kind == .string
      if used + element.value.count <= limit
        || isDivided && !isString && element.value.count <= Limits.valueBytesMax(at: .smallValues)
      {
        writer.entry(element, isRun: isRun)
        last = (element.key, isRun)
        return true
      }
      if isDivided {
        if isString {
          encodePart(element, isRun, 0..<limit - used, into: &writer)
        } else {
          writer.entry(element, valueBytes: limit - used)
        }
        stop = .inside(key: EntryKey(element.key, isRun: isRun), offset: limit - used)
      } else if let last {
        stop = .entries(after: EntryKey(last.key, isRun: last.isRun))
      } else {
        stop = cursor.map { .entries(after: $0) } ?? .start
      }
      return false
    }
    return stop ?? .sessions(after: nil)
  }

  private func encodeGone(
    _ lending: Lending, after cursor: EntryKey?, into writer: inout ByteWriter, limit: Int,
    _ pieceMin: Int
  ) -> ShardPosition {
    var last = cursor
    var isDone = true
    for isRun in [false, true] where isDone && (isRun || cursor?.isRun != true) {
      let start = cursor?.isRun == isRun ? cursor?.bytes : nil
      (isRun ? lending.goneRuns : lending.gone).forEach(after: start) { element in
        let keyBytes = Self.counted(key: element.key.count, pieceMin)
        isDone = writer.count + Self.itemBytes + keyBytes <= limit
        guard isDone else { return false }
        let key = EntryKey(element.key, isRun: isRun)
        writer.gone(key, element.marks.modified)
        last = key
        return true
      }
    }
    // The sessions start again in the next piece, so nothing of them may be in this one.
    return isDone ? .sessions(after: nil) : .gone(after: last)
  }

  /// - Parameter limit: without the room for the key.
  func encodePart(
    of key: EntryKey, from offset: Int, into writer: inout ByteWriter, limit: Int
  ) -> ShardPosition {
    let end = keys.withEntry(of: key) { element in
      let room = limit - writer.count - Self.itemBytes
      let start = min(offset, element.value.count)
      let end = min(element.value.count, start + room)
      encodePart(element, key.isRun, start..<end, into: &writer)
      return end < element.value.count ? end : nil
    }
    if case .some(.some(let end)) = end { return .inside(key: key, offset: end) }
    return .entries(after: key)
  }

  private func encodePart(
    _ element: ByteMap.Element, _ isRun: Bool, _ range: Range<Int>, into writer: inout ByteWriter
  ) {
    writer.u8((isRun ? PieceTag.partOfRun : .part).rawValue)
    writer.blob(element.key)
    writer.marks(element.marks)
    writer.varint(range.lowerBound)
    writer.blob(UnsafeRawBufferPointer(rebasing: element.value[range]))
  }

  private func encodeSessions(
    after id: SessionID?, into writer: inout ByteWriter, limit: Int, _ pieceMin: Int,
    withSessions: Bool
  ) -> ShardPosition {
    var last = id
    for index in sessions.index(after: id)..<sessions.count where withSessions {
      // A tag and the session. One that fits into no piece makes its piece longer; otherwise empty
      // pieces would follow each other for ever.
      let size = min(1 + sessions.encodedBytesMax(at: index), pieceMin)
      guard writer.count + size <= limit else { return .sessions(after: last) }
      writer.u8(PieceTag.session.rawValue)
      sessions.encodeSession(at: index, into: &writer)
      last = sessions.id(at: index)
    }
    guard writer.count + Self.endBytes <= limit else { return .sessions(after: last) }
    if withSessions {
      writer.u8(PieceTag.floor.rawValue)
      writer.varint(sessions.floor)
    }
    writer.u8((keys.isExpirySuspended ? PieceTag.changesWhileSuspended : .changes).rawValue)
    writer.varint(keys.changes)
    return .end
  }

  /// Adds the content that ``encodePiece(from:into:sizes:withSessions:)`` wrote, up to its closing
  /// tag.
  mutating func addPiece(
    from reader: inout ByteReader, withVersions: Bool = true
  ) throws(ByteError) {
    while true {
      guard let tag = PieceTag(rawValue: try reader.u8("tag of an item")) else {
        throw .malformed(field: "tag of an item", offset: reader.offset)
      }
      switch tag {
      case .close: return
      case .entry, .entryOfKind:
        var (key, value, marks) = try reader.entry(tag.rawValue)
        if !withVersions { marks.version = 1 }
        keys.restore(key, value, marks)
      case .run:
        let (key, value, marks) = try reader.entry(EntryTag.string)
        keys.restoreRun(key, value, marks)
      case .part, .partOfRun:
        try addPart(from: &reader, isRun: tag == .partOfRun, withVersions: withVersions)
      case .session: try sessions.decodeSession(from: &reader)
      case .floor:
        let floor = try reader.varint("session floor")
        guard floor < UInt64.max else {
          throw .malformed(field: "session floor", offset: reader.offset)
        }
        sessions.raiseFloor(to: floor)
      case .changes, .changesWhileSuspended:
        keys.raiseChanges(to: try reader.lowerHalf("number of changes"))
        keys.isExpirySuspended = tag == .changesWhileSuspended
      case .gone, .goneRun:
        let key = EntryKey(try reader.blob("key"), isRun: tag == .goneRun)
        keys.restoreRemoval(of: key, try reader.lowerHalf("number of a removal"))
      }
    }
  }

  /// Finds the deadlines in the bytes that ``encodePiece(from:into:sizes:withSessions:)`` wrote:
  /// the position and value of each, and the key if its value began in an earlier piece.
  static func deadlines<Place>(
    in reader: inout ByteReader, limits: SessionLimits,
    _ make: (Range<Int>, UInt64, [UInt8]?) -> Place
  ) throws(ByteError) -> [Place] {
    var places: [Place] = []
    var sessions = SessionTable(limits: limits)
    while true {
      let tag = PieceTag(rawValue: try reader.u8("tag of an item"))
      switch tag {
      case .run, .partOfRun:
        try reader.skip(try reader.count("length of key"), "key")
        _ = try reader.marks()
        if tag == .partOfRun { _ = try reader.count("offset in a run") }
        try reader.skip(try reader.count("length of a run"), "run")
      case .entry, .entryOfKind, .part:
        if tag == .entryOfKind { _ = try reader.valueKind() }
        let key = try reader.blob("key")
        _ = try reader.lowerHalf("version")
        _ = try reader.lowerHalf("modified")
        let start = reader.offset
        let deadline = try reader.lowerHalf("deadline")
        let range = start..<reader.offset
        let offset = tag == .part ? try reader.count("offset in a value") : 0
        try reader.skip(try reader.count("length of value"), "value")
        places.append(make(range, deadline, offset > 0 ? key : nil))
      case .session: try sessions.decodeSession(from: &reader)
      case .floor, .changes, .changesWhileSuspended: _ = try reader.varint("number")
      case .gone, .goneRun:
        try reader.skip(try reader.count("length of key"), "key")
        _ = try reader.varint("number")
      case .close: return places
      case nil: throw .malformed(field: "tag of an item", offset: reader.offset)
      }
    }
  }

  mutating func addPart(
    from reader: inout ByteReader, isRun: Bool, withVersions: Bool
  ) throws(ByteError) {
    let key = EntryKey(try reader.blob("key"), isRun: isRun)
    var marks = try reader.marks()
    if !withVersions { marks.version = 1 }
    let offset = try reader.count("offset in a value")
    let part = try reader.blob("value")
    guard keys.restorePart(key, at: offset, part, marks) else {
      throw .malformed(field: "offset in a value", offset: reader.offset)
    }
  }
}

extension ByteWriter {
  mutating func gone(_ key: EntryKey, _ number: UInt64) {
    u8((key.isRun ? PieceTag.goneRun : .gone).rawValue)
    blob(key.bytes)
    varint(number)
  }
}
