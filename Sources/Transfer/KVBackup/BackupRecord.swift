import KVBasics
import KVKeyspace

/// A key at the time of the backup.
package struct BackupEntry: Hashable, Sendable {
  package var key: [UInt8]
  package var value: [UInt8]
  /// 1 for a new key, incremented with each change.
  package var version: UInt64
  /// The number of its last change, unique in its shard.
  package var modified: UInt64
  /// The last millisecond of the key's life since 1970, by its group's clock; 0: it does not
  /// expire.
  package var deadline: UInt64
  package var kind = ValueKind.string
  /// More elements of a large collection. Each part has the format of a small one.
  package var more: [[UInt8]] = []

  package init(
    key: [UInt8], value: [UInt8], version: UInt64, modified: UInt64, deadline: UInt64 = 0
  ) {
    self.key = key
    self.value = value
    self.version = version
    self.modified = modified
    self.deadline = deadline
  }

  var marks: EntryMarks {
    EntryMarks(version: version, modified: modified, deadline: deadline, kind: kind)
  }

  package var bytes: Int { more.reduce(key.count + value.count) { $0 + $1.count } }
}

/// A record in a backup or in a node's answer.
package enum BackupRecord: Hashable, Sendable {
  case entry(BackupEntry)
  /// More elements of the previous collection.
  case more(key: [UInt8], [UInt8])
  /// The key is in the previous backup and was deleted.
  case removed(key: [UInt8])
  /// Only in answers of nodes: unchanged since the last backup, except that the deadline may differ
  /// after the shard moved to a group with another clock.
  case kept(key: [UInt8], modified: UInt64, deadline: UInt64)

  package var key: [UInt8] {
    switch self {
    case .entry(let entry): entry.key
    case .removed(let key), .kept(let key, _, _), .more(let key, _): key
    }
  }

  /// In addition to ``EntryTag``.
  private enum Tag {
    static let removed: UInt8 = 2
    static let kept: UInt8 = 3
    static let more: UInt8 = 8
  }

  package init(from reader: inout ByteReader) throws(ByteError) {
    switch try reader.u8("kind of record") {
    case let tag where tag == EntryTag.string || tag == EntryTag.ofKind:
      let (key, value, marks) = try reader.entry(tag)
      var entry = BackupEntry(
        key: key, value: value, version: marks.version, modified: marks.modified,
        deadline: marks.deadline)
      entry.kind = marks.kind
      self = .entry(entry)
    case Tag.more:
      let key = try reader.blob("key")
      self = .more(key: key, try reader.blob("elements"))
    case Tag.removed: self = .removed(key: try reader.blob("key"))
    case Tag.kept:
      let key = try reader.blob("key")
      let modified = try reader.varint("change number")
      self = .kept(key: key, modified: modified, deadline: try reader.varint("deadline"))
    default: throw .malformed(field: "kind of record", offset: reader.offset - 1)
    }
  }

  /// Finds the parts of the next record of a full backup. More elements have no marks.
  static func places(from reader: inout ByteReader) throws(ByteError) -> (
    key: Range<Int>, marks: EntryMarks?, value: Range<Int>
  ) {
    switch try reader.u8("kind of record") {
    case let tag where tag == EntryTag.string || tag == EntryTag.ofKind:
      return try reader.placesOfEntry(tag)
    case Tag.more: return (try reader.place("key"), nil, try reader.place("elements"))
    default: throw .malformed(field: "kind of record", offset: reader.offset - 1)
    }
  }

  /// Writes a ``kept(key:modified:deadline:)`` record without copying the key.
  package static func write(
    kept key: UnsafeRawBufferPointer, modified: UInt64, deadline: UInt64,
    into writer: inout ByteWriter
  ) {
    writer.u8(Tag.kept)
    writer.blob(key)
    writer.varint(modified)
    writer.varint(deadline)
  }

  /// Writes more elements of a large collection.
  package static func write(more part: [UInt8], of key: [UInt8], into writer: inout ByteWriter) {
    writer.u8(Tag.more)
    writer.blob(key)
    writer.blob(part)
  }

  package func write(into writer: inout ByteWriter) {
    switch self {
    case .entry(let entry):
      writer.entry(entry.key, entry.value, entry.marks)
      for part in entry.more { Self.write(more: part, of: entry.key, into: &writer) }
    case .more(let key, let part): Self.write(more: part, of: key, into: &writer)
    case .removed(let key):
      writer.u8(Tag.removed)
      writer.blob(key)
    case .kept(let key, let modified, let deadline):
      key.withUnsafeBytes {
        Self.write(kept: $0, modified: modified, deadline: deadline, into: &writer)
      }
    }
  }
}
