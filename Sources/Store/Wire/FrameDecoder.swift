import Basics

/// Reads messages from the bytes of one connection.
///
/// The bytes may arrive in any pieces. Each is copied at most twice, however small the pieces are,
/// and memory is written only for bytes that have arrived, not for announced lengths.
package struct FrameDecoder: Sendable {
  /// The limits for frames that were not read yet. Raise them after the hello.
  package var limits: FrameLimits
  private var buffer: [UInt8] = []
  /// The beginning of the first unread frame in `buffer`.
  private var offset = 0
  private var failure: WireError?

  package init(limits: FrameLimits = .greeting) { self.limits = limits }

  /// Bytes that have arrived and do not belong to a message read so far.
  package var bufferedBytes: Int { buffer.count - offset }

  package mutating func append(_ bytes: [UInt8]) { buffer.append(bytes, read: &offset) }

  /// The next message, or `nil` until more bytes arrive. After an error the position in the stream
  /// is lost, and every call throws the same error.
  package mutating func next() throws(WireError) -> WireMessage? {
    if let failure { throw failure }
    do throws(WireError) {
      return try read()
    } catch {
      failure = error
      buffer = []
      offset = 0
      throw error
    }
  }

  private mutating func read() throws(WireError) -> WireMessage? {
    let start = offset
    let found = try buffer.withUnsafeBufferPointer {
      (bytes) throws(WireError) -> (WireMessage, end: Int)? in
      try Self.read(UnsafeRawBufferPointer(UnsafeBufferPointer(rebasing: bytes[start...])), limits)
    }
    guard let (message, end) = found else {
      if bufferedBytes > Self.largeBytes { reserveFrame() }
      return nil
    }
    offset += end
    // An idle connection must not keep the memory of a large frame.
    if end > Self.largeBytes { (buffer, offset) = (Array(buffer[offset...]), 0) }
    return message
  }

  private static let largeBytes = 1 << 20

  /// Makes room for a large frame whose header was checked, so that it is not copied as it grows.
  /// Memory that is reserved and not written takes no space.
  private mutating func reserveFrame() {
    let size = buffer.withUnsafeBytes { bytes in
      [FrameHeader.jsonLengthOffset, FrameHeader.tailLengthOffset].reduce(0) { sum, field in
        sum
          + Int(
            UInt32(
              littleEndian: bytes.loadUnaligned(fromByteOffset: offset + field, as: UInt32.self)))
      }
    }
    buffer.reserveToFill(offset + size + Self.largeBytes)
  }

  /// The message at the beginning of `bytes`, and its end; `nil`: it has not arrived completely.
  private static func read(
    _ bytes: UnsafeRawBufferPointer, _ limits: FrameLimits
  ) throws(WireError) -> (WireMessage, end: Int)? {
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
    let content = FrameBytes(frame, json: FrameHeader.byteCount..<jsonEnd, tail: jsonEnd..<end)
    return (try FrameCodec.decode(kind, content), end)
  }
}
