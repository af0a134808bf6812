import KVBasics
import KVShardMap

/// The records of one shard in one backup, in order. Between two calls it keeps a few MiB at most,
/// however large they are, so that many sources can be open at once.
struct RecordSource {
  /// What can be known of a record without taking it.
  struct Head {
    let key: [UInt8]
    /// Whether it has more elements of the collection before it.
    let isPart: Bool
    /// `nil`: it is too large to keep.
    fileprivate let record: BackupRecord?
    /// Its end in the block.
    fileprivate let end: Int
  }

  /// A verified block, of which only a window may be in memory.
  private struct Block {
    /// A reader whose next block is this one.
    let origin: PartReader
    let fileOffset: Int
    let count: Int
    var window: [UInt8]
    var windowStart = 0
    /// The beginning of the next record.
    var position = 0
  }

  private static let keptBytesMax = 1 << 20

  private let volume: BackupVolume
  private let shard: ShardBackup
  private var part: PartReader?
  private var partsBegun = 0
  private var block: Block?
  private var head: Head?
  private var lastKey: [UInt8]?

  init(_ volume: BackupVolume, _ shard: ShardID) {
    self.volume = volume
    self.shard = volume.manifest.shards[shard.index]
  }

  /// The next record; `nil` at the end, after the checksums were verified.
  mutating func peek() throws(BackupFault) -> Head? {
    if let head { return head }
    guard try findBlock(), let start = block?.position, let (record, end) = try decode() else {
      return nil
    }
    if case .kept = record { throw fault("files cannot have records of this kind") }
    let isPart = if case .more = record { true } else { false }
    if let lastKey, !isPart || record.key != lastKey, !lastKey.lexicographicallyPrecedes(record.key)
    {
      throw fault("the keys are not in order")
    }
    lastKey = record.key
    let kept = end - start > Self.keptBytesMax ? nil : record
    head = Head(key: record.key, isPart: isPart, record: kept, end: end)
    return head
  }

  /// Returns the record that ``peek()`` has found, and moves behind it.
  mutating func take() throws(BackupFault) -> BackupRecord? {
    defer { skip() }
    if let record = head?.record { return record }
    return try decode()?.record
  }

  /// Moves behind the record that ``peek()`` has found.
  mutating func skip() {
    if let end = head.take()?.end { block?.position = end }
  }

  /// - Returns: whether there is a block with another record.
  private mutating func findBlock() throws(BackupFault) -> Bool {
    while block.map({ $0.position == $0.count }) ?? true {
      block = nil
      if let origin = part, let (records, offset) = try part?.next() {
        block = Block(origin: origin, fileOffset: offset, count: records.count, window: records)
      } else if partsBegun < shard.parts.count {
        part = PartReader(
          shard.parts[partsBegun], of: shard.shard, number: partsBegun + 1,
          backup: volume.manifest.backup, in: volume.files)
        partsBegun += 1
      } else {
        return false
      }
    }
    return true
  }

  /// The record at the block's position, and its end. The block is read and verified again if the
  /// record is not in its window.
  private mutating func decode() throws(BackupFault) -> (record: BackupRecord, end: Int)? {
    guard let (start, count, windowStart) = block.map({ ($0.position, $0.count, $0.windowStart) })
    else { return nil }
    var reader = ByteReader(block?.window ?? [], in: max(0, start - windowStart)..<count)
    let record: BackupRecord
    do throws(ByteError) {
      guard start >= windowStart else { throw .truncated(field: "record", offset: start) }
      record = try BackupRecord(from: &reader)
    } catch {
      guard reader.bytes.count < count, var origin = block?.origin,
        let (records, _) = try origin.next(), records.count == count
      else { throw fault("this is not a valid record: it \(error)") }
      block?.window = records
      block?.windowStart = 0
      return try decode()
    }
    let end = windowStart + reader.offset
    if reader.bytes.count > 2 * Self.keptBytesMax {
      block?.window = Array(reader.bytes[reader.offset...].prefix(Self.keptBytesMax))
      block?.windowStart = end
    }
    return (record, end)
  }

  /// A problem of the record at the block's position.
  private func fault(_ problem: String) -> BackupFault {
    BackupFault(
      volume.files.place + shard.parts[partsBegun - 1].name,
      at: block.map { $0.fileOffset + $0.position }, problem)
  }
}
