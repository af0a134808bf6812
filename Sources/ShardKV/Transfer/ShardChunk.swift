import KVBasics
import KVKeyspace
import KVShardMap

/// One message of a migration: a piece of a shard with its first and last position.
struct ShardChunk {
  private static let version: UInt8 = 2
  /// After this version comes the feature level that a program needs to read the chunk.
  private static let leveledVersion: UInt8 = 3

  /// The destination's shard including the chunk.
  let result: Shard
  /// The source's replicated clock when it lost the shard; for a copy, when the piece was written.
  let clock: UInt64

  /// - Parameter left: the configuration in which the source lost the shard, which has not changed
  ///   since; `zero`: this is a copy of a shard that is still served.
  /// - Parameter undividedMax: see ``MachineLimits/undividedBytesMax``; `Int.max` below level 5.
  static func encode(
    _ state: Shard, shard: ShardID, left: ConfigNumber, from start: ShardPosition, clock: UInt64,
    bugs: PlantedBugs, sizes: (max: Int, min: Int), undividedMax: Int = .max
  ) -> (bytes: [UInt8], next: ShardPosition) {
    var state = state
    if bugs.contains(.runsLeftBehind) { state.keys.loseRuns { _ in true } }
    if bugs.contains(.groupsLeftBehind) {
      state.keys.loseRuns { $0 >= ElementOrder.groups.number }
    }
    var writer = ByteWriter(reserving: min(sizes.max, state.keys.bytes) + 1_024)
    let needed = max(state.keys.level, state.keys.hasRestores ? .trackedRestores : .zero)
    if !needed.usesLeveledFormats {
      writer.u8(version)
    } else {
      writer.u8(leveledVersion)
      writer.u8(needed.rawValue)
    }
    let versionBytes = writer.count
    writer.shardID(shard)
    writer.configNumber(left)
    writer.blob(start.cursor)
    let next: ShardPosition
    if start.isOfCopy {
      next = state.encodeRest(
        of: start, isFrozen: left != .zero, into: &writer, sizes: sizes, undividedMax: undividedMax,
        bugs: bugs)
    } else {
      next = state.encodePiece(
        from: start, into: &writer, sizes: sizes,
        withSessions: !bugs.contains(.sessionsLeftBehind))
    }
    writer.blob(next.cursor)
    writer.varint(clock)
    // Groups of lower levels must not get such a value. They cannot pass its first chunk.
    if state.length(around: next) > undividedMax {
      writer.append {
        $0.replaceSubrange(
          ..<versionBytes, with: [leveledVersion, FeatureLevel.largeValues.rawValue])
      }
    }
    return (writer.bytes, next)
  }

  /// The feature level that a group needs for a chunk.
  static func level(of bytes: [UInt8]) -> FeatureLevel {
    bytes.count > 1 && bytes[0] == leveledVersion ? FeatureLevel(rawValue: bytes[1]) : .zero
  }

  /// Adds a chunk in place if it only continues a value. Other chunks are added to a copy of the
  /// shard, which would copy the value each time.
  /// - Returns: `false` if it is another chunk, or not the next one; then nothing was changed.
  static func continueValue(
    _ bytes: [UInt8], shard: ShardID, left: ConfigNumber, of state: inout Shard
  ) -> Bool {
    guard state.position.isInValue else { return false }
    do throws(ByteError) {
      var reader = ByteReader(bytes)
      try readHead(from: &reader, shard: shard, left: left)
      guard ShardPosition(cursor: try reader.blob("cursor")) == state.position,
        let tag = PieceTag(rawValue: try reader.u8("tag")), tag == .part || tag == .partOfRun
      else { return false }
      var part = reader
      _ = try (reader.place("key"), reader.marks(), reader.count("offset"), reader.place("value"))
      guard try reader.u8("tag") == PieceTag.close.rawValue,
        let next = ShardPosition(cursor: try reader.blob("cursor")), next.isInValue,
        next != state.position
      else { return false }
      _ = try reader.varint("clock")
      try reader.finish("chunk")
      try state.addPart(from: &part, isRun: tag == .partOfRun, withVersions: true)
      state.position = next
      return true
    } catch {
      return false
    }
  }

  /// Why only later programs can read the bytes; `nil`: this one can, or they are damaged.
  static func newerForm(of bytes: [UInt8]) -> String? {
    if let first = bytes.first, first > leveledVersion { return "version \(first)" }
    guard bytes.count > 1, bytes[0] == leveledVersion, bytes[1] > FeatureLevel.newest.rawValue
    else { return nil }
    return "feature level \(bytes[1])"
  }

  static func readHead(
    from reader: inout ByteReader, shard: ShardID, left: ConfigNumber
  ) throws(ByteError) {
    let first = try reader.u8("version of chunk")
    if first == leveledVersion {
      let level = FeatureLevel(rawValue: try reader.u8("feature level"))
      guard level <= .newest else {
        throw .newer(field: "feature level of \(level)", offset: reader.offset - 1)
      }
    }
    guard first == version || first == leveledVersion, try reader.shardID("shard") == shard,
      try reader.configNumber("fence") == left
    else {
      throw .malformed(field: "head of chunk", offset: reader.offset)
    }
  }

  /// Reads a chunk and adds it to the destination's shard. Throws if it is not the next one there.
  init(
    _ bytes: [UInt8], shard: ShardID, left: ConfigNumber, onto state: Shard,
    bugs: PlantedBugs = []
  ) throws(ByteError) {
    var reader = ByteReader(bytes)
    try Self.readHead(from: &reader, shard: shard, left: left)
    let start = ShardPosition(cursor: try reader.blob("cursor"))
    guard let start, start == state.position || start.isTaken(at: state.position, bugs) else {
      throw .malformed(field: "cursor", offset: reader.offset)
    }
    var result = state
    try result.addPiece(from: &reader, withVersions: !bugs.contains(.versionsReset))
    guard let next = ShardPosition(cursor: try reader.blob("cursor")), next != start else {
      throw .malformed(field: "cursor", offset: reader.offset)
    }
    clock = try reader.varint("clock")
    try reader.finish("chunk")
    result.position = start.isRepeat(of: state.position) ? state.position : next
    // The source does not know this copy, so the copy starts again, in the present format.
    self.result = start.isOfCopy && next == .start ? result.emptied() : result
  }
}

extension Shard {
  /// A shard in the same state of its migration, but without any data.
  fileprivate func emptied() -> Shard {
    var shard = Shard(limits: sessions.limits)
    shard.status = status
    shard.left = left
    shard.source = source
    return shard
  }

  /// The length of the value that a position is within; 0: it is between values.
  fileprivate func length(around position: ShardPosition) -> Int {
    switch position {
    case .inside(let key, _), .insideCopy(_, let key, _, _):
      keys.withEntry(of: key) { $0.value.count } ?? 0
    default: 0
    }
  }

  /// Writes how a copy continues. For a frozen shard, after the last change come the parts that can
  /// only be sent then.
  fileprivate func encodeRest(
    of start: ShardPosition, isFrozen: Bool, into writer: inout ByteWriter,
    sizes: (max: Int, min: Int), undividedMax: Int, bugs: PlantedBugs
  ) -> ShardPosition {
    let next =
      encodeCopy(
        from: start, into: &writer, bytesMax: sizes.max, undividedMax: undividedMax, bugs: bugs)
      ?? .start
    if isFrozen, next == endOfChanges {
      return encodePiece(
        from: .sessions(after: nil), into: &writer, sizes: sizes,
        withSessions: !bugs.contains(.sessionsLeftBehind))
    }
    writer.u8(PieceTag.close.rawValue)
    return next
  }
}

extension ShardPosition {
  /// Whether the shard was still being served when its copy began.
  fileprivate var isOfCopy: Bool {
    switch self {
    case .copy, .changes, .insideCopy: true
    case .start, .entries, .inside, .sessions, .gone, .end: false
    }
  }

  fileprivate var isInValue: Bool {
    switch self {
    case .inside, .insideCopy: true
    case .start, .entries, .sessions, .copy, .changes, .gone, .end: false
    }
  }

  /// Whether this is the same lending, but a change that the copy already has.
  fileprivate func isRepeat(of position: ShardPosition) -> Bool {
    guard case .changes(let ticket, let number) = self,
      case .changes(ticket: ticket, after: let last) = position
    else { return false }
    return number < last
  }

  fileprivate func isTaken(at position: ShardPosition, _ bugs: PlantedBugs) -> Bool {
    guard case .changes(let ticket, let number) = self,
      case .changes(ticket: ticket, after: let last) = position
    else { return false }
    return bugs.contains(number < last ? .copyTakesRepeats : .copyTakesAnyOrder)
  }
}
