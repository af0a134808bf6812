import KVChecksums
import KVShardMap

/// Reads a part of a backup in blocks and verifies all checksums.
package struct PartReader {
  private let part: BackupPart
  private let files: any BackupFiles
  private let head: [UInt8]
  private var offset = 0
  private var checksum: UInt32 = 0
  private var isDone = false

  /// - Parameter number: counted from 1 for each shard.
  package init(
    _ part: BackupPart, of shard: ShardID, number: Int, backup: BackupID, in files: any BackupFiles
  ) {
    self.part = part
    self.files = files
    head = PartFormat.head(backup, shard, number: number)
  }

  /// The next block's records with their offset; `nil` at the end, after the whole part was
  /// verified against the manifest.
  package mutating func next() throws(BackupFault) -> (records: [UInt8], offset: Int)? {
    if isDone { return nil }
    if offset == 0 { try readHead() }
    let start = offset
    let length = try read(4)
    checksum = CRC32C.checksum(length, continuing: checksum)
    let count = Int(Self.number(length))
    guard count <= PartFormat.blockBytesMax, offset + count + 4 <= part.bytes else {
      throw fault(start, "a block cannot have \(count) bytes: the file is damaged")
    }
    let records = try read(count)
    checksum = CRC32C.checksum(records, continuing: checksum)
    guard Self.number(try read(4)) == checksum else {
      throw fault(start, "the checksum of the next \(count) bytes does not match: damaged")
    }
    if count > 0 { return (records, start + 4) }
    isDone = true
    guard try files.read(part.name, at: offset, count: 1).isEmpty else {
      throw fault(offset, "the file has more bytes after its end")
    }
    guard offset == part.bytes, checksum == part.checksum else {
      throw fault(nil, "this is not the file that the manifest lists")
    }
    return nil
  }

  private mutating func readHead() throws(BackupFault) {
    let found = try read(PartFormat.headBytes - 4)
    let magicBytes = PartFormat.magic.count
    guard found.prefix(magicBytes).elementsEqual(PartFormat.magic) else {
      throw fault(0, "this is not a part of a backup")
    }
    checksum = CRC32C.checksum(found)
    guard Self.number(try read(4)) == checksum else {
      throw fault(0, "the checksum of the header does not match: damaged")
    }
    guard found[magicBytes..<magicBytes + 4].elementsEqual(head[magicBytes..<magicBytes + 4]) else {
      let version = Self.number(Array(found[magicBytes..<magicBytes + 4]))
      throw fault(magicBytes, "format \(version), which needs a newer program")
    }
    if let place = found.indices.first(where: { found[$0] != head[$0] }) {
      throw fault(place, "this part belongs to another backup, or has a wrong name")
    }
  }

  private mutating func read(_ count: Int) throws(BackupFault) -> [UInt8] {
    let bytes = try files.read(part.name, at: offset, count: count)
    guard bytes.count == count else {
      throw fault(offset + bytes.count, "the file is cut off: it should have \(part.bytes) bytes")
    }
    offset += count
    return bytes
  }

  private func fault(_ offset: Int?, _ problem: String) -> BackupFault {
    BackupFault(files.place + part.name, at: offset, problem)
  }

  private static func number(_ bytes: [UInt8]) -> UInt32 {
    bytes.reversed().reduce(0) { $0 << 8 | UInt32($1) }
  }
}
