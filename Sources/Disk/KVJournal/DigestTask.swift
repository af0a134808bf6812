import KVChecksums
import KVRaftMessages

/// Provides a captured state in pieces for hashing. Their bytes are the same on every replica.
package protocol DigestCapture: Sendable {
  /// Returns the next piece and the number of its part; `nil` after the last piece. The numbers of
  /// parts never decrease.
  mutating func nextPiece() -> (part: Int, bytes: [UInt8])?
  /// After the last piece of a range of the state: the cursor of the next range. It is empty at the
  /// end of the state.
  var rest: [UInt8] { get }
}

/// Hashes one state for a ``BackgroundWorker``.
struct DigestTask: Sendable {
  /// How many bytes are hashed without a pause. This takes a few hundred microseconds.
  private static let stepBytes = 512 << 10

  private let index: LogIndex
  private let format: Int
  private var capture: any DigestCapture
  private var parts: [StateDigest.Part] = []
  private var checksum: UInt32 = 0
  private var byteCount = 0
  private var startedAt: UInt64 = 0
  /// In monotonic nanoseconds.
  private(set) var restsUntil: UInt64 = 0

  init(_ index: LogIndex, format: Int, capture: any DigestCapture) {
    self.index = index
    self.format = format
    self.capture = capture
  }

  /// Hashes the next pieces. Returns the result after the last piece.
  mutating func advance(_ now: UInt64) -> BackgroundResult? {
    startedAt = now
    var room = Self.stepBytes
    while room > 0 {
      guard let piece = capture.nextPiece() else {
        return .digested(
          StateDigest(index: index, format: format, parts: parts), rest: capture.rest)
      }
      if parts.last?.number != piece.part {
        (checksum, byteCount) = (0, 0)
        parts.append(StateDigest.Part(number: piece.part, hash: 0))
      }
      // A 32-bit CRC detects every single flipped bit. The number of bytes makes it even less
      // likely that unrelated states have the same hash.
      checksum = CRC32C.checksum(piece.bytes, continuing: checksum)
      byteCount += piece.bytes.count
      parts[parts.count - 1].hash =
        UInt64(UInt32(truncatingIfNeeded: byteCount)) << 32 | UInt64(checksum)
      room -= piece.bytes.count
    }
    return nil
  }

  /// Begins a pause after work that ended now. The pause is `factor` times as long as the work.
  mutating func rest(_ now: UInt64, factor: Double) {
    guard now > startedAt else { return }
    restsUntil = now + UInt64(Double(now - startedAt) * factor)
  }
}
