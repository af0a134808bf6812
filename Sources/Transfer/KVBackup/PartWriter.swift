import KVBasics
import KVChecksums
import KVShardMap
import KVWire

/// Identifies the files of one backup.
package struct BackupID: RandomIdentity {
  package let rawValue: UInt64
  package init(rawValue: UInt64) { self.rawValue = rawValue }
}

/// The format of a part, which contains sorted keys of one shard.
///
///     head:   "shardkvB", format u32, backup u64, shard u32, number u32, checksum u32
///     blocks: length u32, so many bytes of records, checksum u32
///     end:    0 u32, checksum u32
///
/// Numbers are little-endian. Each checksum is the CRC-32C of all previous bytes without other
/// checksums. So blocks cannot be reordered, and the last checksum covers the whole file.
enum PartFormat {
  static let magic = Array("shardkvB".utf8)
  static let version: UInt32 = 1
  static let headBytes = 32
  /// The maximum size of a block's records, which come from one frame.
  static let blockBytesMax = FrameLimits.conversation.tailBytesMax

  static func head(_ backup: BackupID, _ shard: ShardID, number: Int) -> [UInt8] {
    var writer = ByteWriter(reserving: headBytes)
    writer.raw(magic)
    writer.u32(version)
    writer.u64(backup.rawValue)
    writer.u32(UInt32(shard.rawValue))
    writer.u32(UInt32(clamping: number))
    return writer.bytes
  }

  static func name(_ shard: ShardID, number: Int) -> String {
    "shard-\(padded("\(shard)", to: 4))-\(padded("\(number)", to: 4)).skb"
  }
}

/// Creates one part in memory.
package struct PartWriter: Sendable {
  /// A part of this size should be finished. The last block may exceed it.
  package static let partBytesMax = 8 << 20

  /// The largest block that programs below feature level 5 write and read, in bytes.
  package static let formerBlockBytesMax = 8 << 20

  private let name: String
  private var writer: ByteWriter
  private var checksum: UInt32

  /// - Parameter number: counted from 1 for each shard.
  package init(backup: BackupID, shard: ShardID, number: Int) {
    name = PartFormat.name(shard, number: number)
    let head = PartFormat.head(backup, shard, number: number)
    writer = ByteWriter(reserving: Self.partBytesMax / 8)
    writer.raw(head)
    checksum = CRC32C.checksum(head)
    writer.u32(checksum)
  }

  package var isFull: Bool { writer.count >= Self.partBytesMax }

  /// Adds complete records, sorted by key.
  package mutating func add(_ records: [UInt8]) {
    var (reader, start) = (ByteReader(records), 0)
    // After a flush, an incremental backup has the removals of all keys at once.
    while records.count - start > PartFormat.blockBytesMax, case let end = reader.offset,
      (try? BackupRecord(from: &reader)) != nil
    {
      guard reader.offset - start > Self.formerBlockBytesMax else { continue }
      add(block: Array(records[start..<end]))
      start = end
    }
    add(block: start == 0 ? records : Array(records[start...]))
  }

  private mutating func add(block records: [UInt8]) {
    guard !records.isEmpty else { return }
    invariant(records.count <= PartFormat.blockBytesMax, "a block of \(records.count) bytes")
    length(records.count)
    writer.raw(records)
    checksum = CRC32C.checksum(records, continuing: checksum)
    writer.u32(checksum)
  }

  /// The manifest's entry and the content of the file.
  package consuming func finish() -> (part: BackupPart, bytes: [UInt8]) {
    length(0)
    writer.u32(checksum)
    return (BackupPart(name: name, bytes: writer.count, checksum: checksum), writer.bytes)
  }

  private mutating func length(_ count: Int) {
    writer.u32(UInt32(count))
    checksum = CRC32C.checksum(
      writer.bytes, in: writer.count - 4..<writer.count, continuing: checksum)
  }
}
