import KVBasics
import KVSessions
import KVShardMap

/// A write of a native client in an entry with others.
package struct NativeWrite: Equatable, Sendable {
  package let id: WriteID
  package let key: [UInt8]
  package let operation: WriteOperation

  package init(_ id: WriteID, key: [UInt8], _ operation: WriteOperation) {
    self.id = id
    self.key = key
    self.operation = operation
  }
}

extension ShardCommand {
  /// The version, the feature level and the kind.
  private static let headBytes = 3

  /// The entry for ``ShardCommand/writes(_:)``, from the entries of single writes that were encoded
  /// with the same rules.
  package static func join(writes entries: [[UInt8]], rules: FeatureLevel) -> [UInt8] {
    var writer = ByteWriter(reserving: entries.reduce(2 * headBytes) { $0 + $1.count })
    writer.leveledVersion(rules)
    writer.u8(Tag.writes.rawValue)
    writer.varint(entries.count)
    for entry in entries {
      entry.withUnsafeBytes { writer.raw(UnsafeRawBufferPointer(rebasing: $0[headBytes...])) }
    }
    return writer.bytes
  }
}

extension ByteWriter {
  mutating func nativeWrites(_ writes: [NativeWrite]) {
    u8(ShardCommand.Tag.writes.rawValue)
    varint(writes.count)
    for write in writes {
      writeID(write.id)
      blob(write.key)
      writeOperation(write.operation)
    }
  }
}

extension ByteReader {
  mutating func nativeWrites() throws(ByteError) -> [NativeWrite] {
    // A write has more than eight bytes.
    let count = try count("number of writes", limit: remaining / 8)
    var writes: [NativeWrite] = []
    writes.reserveCapacity(count)
    for _ in 0..<count {
      writes.append(NativeWrite(try writeID(), key: try blob("key"), try writeOperation()))
    }
    return writes
  }
}
