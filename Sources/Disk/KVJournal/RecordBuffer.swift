import KVBasics
import KVChecksums

/// The next batch: its records one after the other, in the format of the segment. All entries of
/// all clients pass through this buffer, so their bytes are copied only once here.
struct RecordBuffer: Sendable {
  /// Limits for the capacity that is reserved for a new batch. It depends on the longest recent
  /// batches.
  private static let roomBytes = 4_096...4 << 20

  private var storage: [UInt8] = []
  private var records = 0
  private var lastCount = 0
  /// The checksums of all records continue from this value, so that no record is valid in another
  /// segment.
  private(set) var salt: UInt32
  /// Checksum of the last header.
  private(set) var chain: UInt32

  init(salt: UInt32, chain: UInt32) {
    self.salt = salt
    self.chain = chain
  }

  var count: Int { storage.count }
  var isEmpty: Bool { storage.isEmpty }

  mutating func append(_ header: RecordHeader, body: [UInt8]) {
    body.withUnsafeBytes { append(header, body: $0) }
  }

  private mutating func append(_ header: RecordHeader, body: UnsafeRawBufferPointer) {
    guard let length = UInt32(exactly: body.count) else {
      fatalError("a record of \(body.count) bytes cannot be written")
    }
    if storage.isEmpty {
      let room = min(max(lastCount, Self.roomBytes.lowerBound), Self.roomBytes.upperBound)
      storage.reserveCapacity(room)
    }
    let size = RecordHeader.recordBytes(bodyCount: body.count)
    var header = header
    header.length = length
    header.chain = chain
    header.bodyChecksum = body.isEmpty ? salt : CRC32C.checksum(body, continuing: salt)
    let salt = salt
    storage.append(addingCapacity: size) { out in
      withUnsafeTemporaryAllocation(byteCount: RecordHeader.size, alignment: 8) { head in
        header.write(to: head, salt: salt)
        out.append(copying: UnsafeRawBufferPointer(head))
      }
      out.append(copying: body)
      out.append(repeating: 0, count: size - RecordHeader.size - body.count)
    }
    chain = header.checksum
    records += 1
  }

  /// Completes the batch, and returns its bytes with the end mark after it.
  ///
  /// - Parameter watermark: the last index of the log before the batch. It is durable before the
  ///   batch is written.
  mutating func commit(watermark: UInt64) -> [UInt8] {
    let batchCount = count
    let sum = CRC32C.checksum(storage, in: 0..<batchCount, continuing: salt)
    let body = UInt64(sum) | UInt64(UInt32(clamping: records)) << 32
    withUnsafeBytes(of: body.littleEndian) {
      append(
        RecordHeader(type: .commit, index: watermark, term: UInt64(batchCount)), body: $0)
    }
    let last = chain
    append(RecordHeader(type: .end, term: UInt64(count)), body: [])
    chain = last
    records = 0
    // Reduce the capacity slowly, so that short batches between long ones have little effect.
    lastCount = max(count, lastCount - lastCount / 8)
    var batch: [UInt8] = []
    swap(&batch, &storage)
    return batch
  }

  /// Returns the end mark that follows the header of a segment without batches.
  static func endMark(salt: UInt32) -> [UInt8] {
    var buffer = RecordBuffer(salt: salt, chain: salt)
    buffer.append(RecordHeader(type: .end), body: [])
    return buffer.storage
  }

  /// Continues in another segment.
  mutating func begin(salt: UInt32) {
    invariant(isEmpty, "a segment begins inside a batch")
    self.salt = salt
    chain = salt
  }
}
