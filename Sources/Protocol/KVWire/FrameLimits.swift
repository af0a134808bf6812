import KVBasics
import KVChecksums

/// The largest accepted frame. The header shows the size before any memory is allocated.
package struct FrameLimits: Hashable, Sendable {
  /// The longest JSON document in bytes.
  package var jsonBytesMax: Int
  /// The longest binary tail in bytes.
  package var tailBytesMax: Int

  package init(jsonBytesMax: Int, tailBytesMax: Int) {
    self.jsonBytesMax = jsonBytesMax
    self.tailBytesMax = tailBytesMax
  }

  /// Limits until the hello and its answer have been exchanged: 4 KiB, and no tail.
  package static let greeting = FrameLimits(jsonBytesMax: 4 << 10, tailBytesMax: 0)
  /// Limits after that: 16 MiB of JSON and a tail of 96 MiB, enough for every valid message.
  package static let conversation = FrameLimits(jsonBytesMax: 16 << 20, tailBytesMax: 96 << 20)

  /// The most bytes of keys and values in a message to a program of this feature level. Programs
  /// below level 5 close the connection at a tail above 16 MiB.
  package static func contentBytesMax(at level: FeatureLevel) -> Int {
    level.allowsLargeValues ? conversation.tailBytesMax : 16 << 20
  }
}

/// The layout of the 16 bytes at the beginning of each frame, in little-endian order;
/// `docs/internals/wire-protocol.md` shows it.
package enum FrameHeader {
  static let byteCount = 16
  /// The version of the frame's layout. The JSON content has its own version, see
  /// ``Hello/versions``.
  static let version: UInt8 = 1
  static let checkOffset = 2
  static let jsonLengthOffset = 4
  static let tailLengthOffset = 8
  /// The checksum covers the bytes before it, the JSON document and the tail.
  static let checksumOffset = 12

  /// A check of kind, version and lengths alone: a damaged length must not make the reader wait for
  /// bytes that never arrive, or skip the following frames. This is the low half of their CRC-32C.
  static func check(_ header: UnsafeRawBufferPointer) -> UInt16 {
    let kindAndVersion = CRC32C.checksum(UnsafeRawBufferPointer(rebasing: header[..<checkOffset]))
    let whole = CRC32C.checksum(
      UnsafeRawBufferPointer(rebasing: header[jsonLengthOffset..<checksumOffset]),
      continuing: kindAndVersion)
    return UInt16(truncatingIfNeeded: whole)
  }

  /// The checksum of a whole frame.
  static func checksum(_ frame: UnsafeRawBufferPointer) -> UInt32 {
    let header = CRC32C.checksum(UnsafeRawBufferPointer(rebasing: frame[..<checksumOffset]))
    return CRC32C.checksum(
      UnsafeRawBufferPointer(rebasing: frame[byteCount...]), continuing: header)
  }

  /// Writes a header whose lengths and checksums are not known yet.
  static func begin(_ kind: Kind, _ header: inout OutputSpan<UInt8>) {
    header.append(little: UInt64(kind.rawValue) | UInt64(version) << 8)
    header.append(little: UInt64(0))
  }

  /// Completes the header of the last frame in `bytes`, whose JSON document ends at `jsonEnd`.
  /// - Parameter rest: the end of its tail, which is sent separately.
  static func complete(
    _ bytes: inout [UInt8], frameAt start: Int, jsonEnd: Int, rest: [UInt8]? = nil
  ) {
    let jsonCount = jsonEnd - start - byteCount
    let tailCount = bytes.count - jsonEnd + (rest?.count ?? 0)
    invariant(
      jsonCount <= FrameLimits.conversation.jsonBytesMax
        && tailCount <= FrameLimits.conversation.tailBytesMax,
      "a message with \(jsonCount) bytes of JSON and a tail of \(tailCount) bytes does not fit "
        + "into a frame")
    bytes.withUnsafeMutableBytes { all in
      let frame = UnsafeMutableRawBufferPointer(rebasing: all[start...])
      let read = UnsafeRawBufferPointer(frame)
      func store(_ value: some FixedWidthInteger, at offset: Int) {
        frame.storeBytes(of: value.littleEndian, toByteOffset: offset, as: type(of: value))
      }
      store(UInt32(jsonCount), at: jsonLengthOffset)
      store(UInt32(tailCount), at: tailLengthOffset)
      store(check(read), at: checkOffset)
      let sum = checksum(read)
      store(rest.map { CRC32C.checksum($0, continuing: sum) } ?? sum, at: checksumOffset)
    }
  }

  /// The kind of JSON document. The first byte shows it, and so reveals foreign protocols.
  package enum Kind: UInt8 {
    case hello = 1
    case welcome = 2
    case goodbye = 3
    case raft = 4
    case request = 5
    case reply = 6
  }
}
