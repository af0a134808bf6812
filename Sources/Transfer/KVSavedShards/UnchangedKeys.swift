import KVBasics
import KVKeyspace
import KVRDB

/// The keys in a range of a shard that have not changed since an export began, each as a hash of
/// its name, type and length. An export that reads the live state must contain all of them.
package struct UnchangedKeys: Hashable, Sendable {
  package struct Request: Hashable, Sendable {
    /// The range begins after this key; `nil`: with the first one.
    package var after: [UInt8]?
    /// The last key of the range; `nil`: that of the shard.
    package var through: [UInt8]?
    /// The shard's change number when the export began.
    package var since: UInt64
    /// Only keys that begin like this count.
    package var prefix: [UInt8]
    /// Whether only those of database 0 count.
    package var isOfDatabaseZero: Bool

    package init(
      after: [UInt8]?, through: [UInt8]?, since: UInt64, prefix: [UInt8] = [],
      isOfDatabaseZero: Bool = false
    ) {
      (self.after, self.through, self.since, self.prefix) = (after, through, since, prefix)
      self.isOfDatabaseZero = isOfDatabaseZero
    }
  }

  /// The shard's present change number.
  package let changes: UInt64
  package var hashes: [UInt64] = []
  /// The rest of the range begins after this key; `nil`: there is no rest.
  package var next: [UInt8]?

  package init(changes: UInt64, hashes: [UInt64] = [], next: [UInt8]? = nil) {
    self.changes = changes
    self.hashes = hashes
    self.next = next
  }

  /// The hash of a key that an export has read.
  package static func hash(_ key: [UInt8], _ value: RDBValue) -> UInt64 {
    let length =
      switch value {
      case .string(let bytes): bytes.count
      case .list(let elements), .set(let elements): elements.count
      case .hash(let fields): fields.count
      case .sortedSet(let members): members.count
      case .stream(let stream): stream.entries.count
      }
    return key.withUnsafeBytes { hash($0, value.kind, length: length) }
  }

  package static func hash(_ key: UnsafeRawBufferPointer, _ kind: ValueKind, length: Int)
    -> UInt64
  {
    var digest = ShardDigest()
    digest.add(key, EntryMarks(version: 0, kind: kind), length: length)
    return digest.sum
  }
}

extension UnchangedKeys {
  package func write(into writer: inout ByteWriter) {
    writer.varint(changes)
    writer.varint(hashes.count)
    for hash in hashes { writer.u64(hash) }
    if let next { writer.blob(next) }
  }

  package init(from reader: inout ByteReader) throws(ByteError) {
    changes = try reader.varint("changes")
    for _ in 0..<(try reader.count("keys", limit: reader.remaining)) {
      hashes.append(try reader.u64("hash"))
    }
    next = reader.isAtEnd ? nil : try reader.blob("key")
  }
}
