import KVBasics

/// A position in the list of the keys that a leader has changed.
package struct ChangeCursor: Hashable, Sendable {
  /// A random number that is new for each leadership.
  package let leadership: UInt64
  package let position: UInt64

  package init(leadership: UInt64, position: UInt64) {
    self.leadership = leadership
    self.position = position
  }
}

/// Asks a leader which keys have changed, for clients that track keys at another node. If none has,
/// the leader answers when one changes, or after half a second. The result is
/// ``StoreResult/changes(_:)``.
package struct ChangesRequest: Hashable, Sendable {
  /// That of the last answer; `nil`: there is none.
  package let cursor: ChangeCursor?

  package init(after cursor: ChangeCursor?) { self.cursor = cursor }

  package func encoded() -> [UInt8] {
    var writer = ByteWriter()
    writer.kindOfWork(.changes)
    writer.u8(cursor == nil ? 0 : 1)
    if let cursor { writer.cursor(cursor) }
    return writer.bytes
  }

  package init(encoded bytes: [UInt8]) throws(ByteError) {
    var reader = ByteReader(bytes)
    guard try reader.kindOfWork() == .changes else { throw reader.wrongKind }
    cursor = try reader.u8("cursor") == 1 ? try reader.cursor() : nil
    try reader.finish("request")
  }
}

/// The answer to a ``ChangesRequest``.
package struct KeyChanges: Hashable, Sendable {
  /// The stored names; `nil`: any key may have changed.
  package let keys: [[UInt8]]?
  package let next: ChangeCursor

  package init(keys: [[UInt8]]?, next: ChangeCursor) {
    self.keys = keys
    self.next = next
  }

  func write(into writer: inout ByteWriter) {
    writer.cursor(next)
    writer.u8(keys == nil ? 0 : 1)
    if let keys { writer.blobs(keys) }
  }

  init(from reader: inout ByteReader) throws(ByteError) {
    next = try reader.cursor()
    keys = try reader.u8("keys") == 1 ? try reader.blobs("keys") : nil
  }
}

extension ByteWriter {
  fileprivate mutating func cursor(_ cursor: ChangeCursor) {
    u64(cursor.leadership)
    varint(cursor.position)
  }
}

extension ByteReader {
  fileprivate mutating func cursor() throws(ByteError) -> ChangeCursor {
    ChangeCursor(leadership: try u64("leadership"), position: try varint("position"))
  }
}
