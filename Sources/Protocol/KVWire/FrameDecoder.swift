import KVBasics
import KVChecksums
import KVJSON
import KVShardMap

/// Reads messages from the bytes of one connection.
///
/// The bytes may arrive in any pieces. Each is copied at most twice, however small the pieces are,
/// and memory is written only for bytes that have arrived, not for announced lengths.
package struct FrameDecoder: Sendable {
  /// A request that is read without keeping it.
  private struct Skipped: Sendable {
    let id: UInt64
    let expectedChecksum: UInt32
    var checksum: UInt32
    var missingBytes: Int
  }

  /// The limits for frames that were not read yet. Raise them after the hello.
  package var limits: FrameLimits
  private var buffer: [UInt8] = []
  /// The beginning of the first unread frame in `buffer`.
  private var offset = 0
  private var skipped: Skipped?
  private var failure: WireError?
  /// The unread messages of a ``MessageBatch``, the next one last.
  private var batch: [WireMessage] = []
  /// Whether the other side has sent a ``MessageBatch``, so that it also reads them.
  package private(set) var hasReadBatch = false

  package init(limits: FrameLimits = .greeting) { self.limits = limits }

  /// Bytes that have arrived and do not belong to a message read so far.
  package var bufferedBytes: Int { buffer.count - offset }

  package mutating func append(_ bytes: [UInt8]) {
    guard skipped != nil else { return buffer.append(bytes, read: &offset) }
    skip(bytes)
  }

  /// Skips the request that has begun to arrive, because there is no memory for it. Call this after
  /// ``next()`` has returned `nil`.
  /// - Returns: `false` if the frame is something else, or too little of it has arrived.
  package mutating func skipRequest() -> Bool {
    guard skipped == nil, bufferedBytes >= FrameHeader.byteCount,
      buffer[offset] == FrameHeader.Kind.request.rawValue
    else { return false }
    let json = FrameHeader.byteCount..<FrameHeader.byteCount + number(FrameHeader.jsonLengthOffset)
    let missing = json.upperBound + number(FrameHeader.tailLengthOffset) - bufferedBytes
    guard missing > 0, bufferedBytes >= json.upperBound else { return false }
    let expected = UInt32(number(FrameHeader.checksumOffset))
    skipped = buffer[offset...].withUnsafeBytes { frame in
      let document = try? JSONObject(document: FrameBytes(frame, json: json, tail: 0..<0))
      return (try? document?.wide("id")).map {
        Skipped(
          id: $0, expectedChecksum: expected, checksum: FrameHeader.checksum(frame),
          missingBytes: missing)
      }
    }
    if skipped != nil { (buffer, offset) = ([], 0) }
    return skipped != nil
  }

  @inline(never)
  private mutating func skip(_ bytes: [UInt8]) {
    guard var frame = skipped else { return }
    let count = min(frame.missingBytes, bytes.count)
    frame.checksum = CRC32C.checksum(bytes, in: 0..<count, continuing: frame.checksum)
    frame.missingBytes -= count
    skipped = frame
    buffer += bytes[count...]
    if frame.missingBytes == 0, frame.checksum != frame.expectedChecksum {
      failure = .checksumMismatch(expected: frame.expectedChecksum, found: frame.checksum)
    }
  }

  /// The ID of the skipped request, once all of it has arrived undamaged.
  @inline(__always)
  package mutating func takeSkipped() -> UInt64? {
    skipped?.missingBytes == 0 && failure == nil ? skipped.take()?.id : nil
  }

  /// A field of four bytes in the header of the next frame.
  private func number(_ field: Int) -> Int {
    buffer.withUnsafeBytes {
      Int(UInt32(littleEndian: $0.loadUnaligned(fromByteOffset: offset + field, as: UInt32.self)))
    }
  }

  /// The next message, or `nil` until more bytes arrive. After an error the position in the stream
  /// is lost, and every call throws the same error.
  package mutating func next() throws(WireError) -> WireMessage? {
    if let failure { throw failure }
    do throws(WireError) {
      return try read()
    } catch {
      failure = error
      (buffer, offset, batch) = ([], 0, [])
      throw error
    }
  }

  private mutating func read() throws(WireError) -> WireMessage? {
    if !batch.isEmpty { return takeFromBatch() }
    if bufferedBytes == 0 { return nil }
    if bufferedBytes > Self.largeBytes, let work = try readLongWork() { return work }
    let start = offset
    // Not returned with the message, which would then be copied.
    var (end, messages) = (0, [WireMessage]())
    let message = try buffer.withUnsafeBufferPointer { (bytes) throws(WireError) -> WireMessage? in
      let rest = UnsafeRawBufferPointer(UnsafeBufferPointer(rebasing: bytes[start...]))
      guard let (kind, frame) = try Self.find(rest, limits) else { return nil }
      do throws(JSONError) {
        end = frame.tail.upperBound
        return try FrameCodec.decode(kind, frame, batch: &messages)
      } catch {
        throw .badDocument(error)
      }
    }
    guard end > 0 else {
      if bufferedBytes > Self.largeBytes { reserveFrame() }
      return nil
    }
    offset += end
    // An idle connection must not keep the memory of its last frames.
    if offset == buffer.count {
      (buffer, offset) = ([], 0)
    } else if end > Self.largeBytes {
      (buffer, offset) = (Array(buffer[offset...]), 0)
    }
    if messages.isEmpty { return message }
    messages.reverse()
    swap(&batch, &messages)
    hasReadBatch = true
    return takeFromBatch()
  }

  private mutating func takeFromBatch() -> WireMessage {
    defer { if batch.isEmpty { batch = [] } }
    return batch.removeLast()
  }

  private static let largeBytes = 1 << 20

  /// Reads a large request `redis`, whose work keeps the buffer; `nil`: there is none. Moving the
  /// bytes within it takes a fraction of the time for filling new memory.
  @inline(never)
  private mutating func readLongWork() throws(WireError) -> WireMessage? {
    guard buffer[offset] == FrameHeader.Kind.request.rawValue,
      number(FrameHeader.tailLengthOffset) > Self.largeBytes
    else { return nil }
    let start = offset
    let found = try buffer.withUnsafeBufferPointer {
      (bytes) throws(WireError) -> (UInt64, ShardID, Range<Int>)? in
      let rest = UnsafeRawBufferPointer(UnsafeBufferPointer(rebasing: bytes[start...]))
      guard let (_, frame) = try Self.find(rest, limits) else { return nil }
      do throws(JSONError) {
        return try FrameCodec.decodeHead(frame).map { ($0, $1, frame.tail) }
      } catch {
        throw .badDocument(error)
      }
    }
    guard let (id, shard, tail) = found else { return nil }
    var work = Array(buffer[(start + tail.upperBound)...])
    swap(&work, &buffer)
    offset = 0
    work.removeLast(buffer.count)
    work.removeFirst(start + tail.lowerBound)
    return .request(Request(id: id, body: .redis(shard, work: work)))
  }

  /// Makes room for a large frame whose header was checked, so that it is not copied as it grows.
  /// Memory that is reserved and not written takes no space.
  private mutating func reserveFrame() {
    let size = number(FrameHeader.jsonLengthOffset) + number(FrameHeader.tailLengthOffset)
    buffer.reserveToFill(offset + size + Self.largeBytes)
  }

  /// The verified frame at the beginning of `bytes`; `nil`: it has not arrived completely.
  @inline(__always)
  private static func find(
    _ bytes: UnsafeRawBufferPointer, _ limits: FrameLimits
  ) throws(WireError) -> (FrameHeader.Kind, FrameBytes)? {
    guard let first = bytes.first else { return nil }
    // Checked with the first byte, so that a foreign client that sends less than a header also gets
    // an answer.
    guard let kind = FrameHeader.Kind(rawValue: first) else { throw .unknownKind(first) }
    guard bytes.count >= FrameHeader.byteCount else { return nil }
    guard bytes[1] == FrameHeader.version else { throw .unsupportedVersion(bytes[1]) }
    func number<Number: FixedWidthInteger>(_ offset: Int) -> Number {
      Number(littleEndian: bytes.loadUnaligned(fromByteOffset: offset, as: Number.self))
    }
    guard number(FrameHeader.checkOffset) == FrameHeader.check(bytes) else { throw .headerDamaged }
    let jsonCount = Int(number(FrameHeader.jsonLengthOffset) as UInt32)
    let tailCount = Int(number(FrameHeader.tailLengthOffset) as UInt32)
    guard jsonCount <= limits.jsonBytesMax else {
      throw .jsonTooLong(bytes: jsonCount, limit: limits.jsonBytesMax)
    }
    guard tailCount <= limits.tailBytesMax else {
      throw .tailTooLong(bytes: tailCount, limit: limits.tailBytesMax)
    }
    let jsonEnd = FrameHeader.byteCount + jsonCount
    let end = jsonEnd + tailCount
    guard bytes.count >= end else { return nil }
    let frame = UnsafeRawBufferPointer(rebasing: bytes[..<end])
    let sum = FrameHeader.checksum(frame)
    let expected: UInt32 = number(FrameHeader.checksumOffset)
    guard sum == expected else { throw .checksumMismatch(expected: expected, found: sum) }
    return (kind, FrameBytes(frame, json: FrameHeader.byteCount..<jsonEnd, tail: jsonEnd..<end))
  }
}
