import KVBasics

// The form of a key in snapshots, chunks and backups: a tag, the key, its marks, and its value.

/// The tags of an entry. Other records of these files have other tags.
package enum EntryTag {
  /// A string.
  package static let string: UInt8 = 1
  /// A value of the kind that follows the tag. Only programs of level 4 read it.
  package static let ofKind: UInt8 = 7
}

extension ByteWriter {
  package mutating func entry(
    _ element: ByteMap.Element, isRun: Bool = false, valueBytes: Int? = nil
  ) {
    if isRun { u8(PieceTag.run.rawValue) } else { entryHead(element.marks) }
    blob(element.key)
    marks(element.marks)
    blob(UnsafeRawBufferPointer(rebasing: element.value.prefix(valueBytes ?? .max)))
  }

  package mutating func entry(_ key: [UInt8], _ value: [UInt8], _ marks: EntryMarks) {
    entryHead(marks)
    blob(key)
    self.marks(marks)
    blob(value)
  }

  private mutating func entryHead(_ marks: EntryMarks) {
    guard marks.kind != .string else { return u8(EntryTag.string) }
    u8(EntryTag.ofKind)
    u8(marks.kind.rawValue)
  }

  package mutating func marks(_ marks: EntryMarks) {
    varint(marks.version)
    varint(marks.modified)
    varint(marks.deadline)
  }
}

extension ByteReader {
  /// Reads an entry after its tag, which is one of ``EntryTag``.
  package mutating func entry(
    _ tag: UInt8
  ) throws(ByteError) -> (key: [UInt8], value: [UInt8], marks: EntryMarks) {
    let kind = tag == EntryTag.ofKind ? try valueKind() : .string
    let key = try blob("key")
    var marks = try marks()
    marks.kind = kind
    return (key, try blob("value"), marks)
  }

  /// Like ``entry(_:)``, with the positions of the key and the value instead of copies.
  package mutating func placesOfEntry(_ tag: UInt8) throws(ByteError) -> (
    key: Range<Int>, marks: EntryMarks?, value: Range<Int>
  ) {
    let kind = tag == EntryTag.ofKind ? try valueKind() : .string
    let key = try place("key")
    var marks = try marks()
    marks.kind = kind
    return (key, marks, try place("value"))
  }

  package mutating func valueKind() throws(ByteError) -> ValueKind {
    guard let kind = ValueKind(rawValue: try u8("kind of value")) else {
      throw .newer(field: "kind of value", offset: offset - 1)
    }
    return kind
  }

  package mutating func marks() throws(ByteError) -> EntryMarks {
    EntryMarks(
      version: try lowerHalf("version"), modified: try lowerHalf("modified"),
      deadline: try lowerHalf("deadline"))
  }

  /// Reads a number, and refuses the upper half of the range, which is never reached, so that each
  /// number has a successor.
  package mutating func lowerHalf(_ field: String) throws(ByteError) -> UInt64 {
    let number = try varint(field)
    guard number <= UInt64(Int64.max) else { throw .malformed(field: field, offset: offset) }
    return number
  }
}

package enum PieceTag: UInt8 {
  case close = 0
  /// ``EntryTag/string``.
  case entry = 1
  case part = 2
  case session = 3
  case floor = 4
  case changes = 5
  /// A key that was removed.
  case gone = 6
  /// ``EntryTag/ofKind``.
  case entryOfKind = 7
  /// A run of a collection, which is written like a string.
  case run = 8
  case partOfRun = 9
  /// A run that was removed.
  case goneRun = 10
  /// Instead of ``changes``, for a shard whose expiry is suspended.
  case changesWhileSuspended = 11
}
