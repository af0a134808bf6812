import KVBasics

/// The bytes of a command that have arrived so far, joined in one array.
///
/// Copies of the state share that array, and each knows how much of it is its own. So a snapshot
/// that begins between two parts does not make the command need its memory twice. Parts wait beside
/// the array only if appending them would move it, or if another copy has continued it.
struct JoinedParts: @unchecked Sendable {
  /// Only the thread that applies committed entries uses its properties.
  private final class Buffer {
    var bytes: [UInt8] = []
    /// Whether the array has been handed out, so that a change would move it.
    var isFinished = false
  }

  /// How many waiting parts are joined with each new one.
  private static let stepMax = 4

  private var buffer = Buffer()
  /// The beginning of the buffer. It neither changes nor moves while copies exist, so that other
  /// threads can read it.
  private var joined = UnsafeRawBufferPointer(start: nil, count: 0)
  private var waiting: [ArraySlice<UInt8>] = []
  private(set) var count = 0
  /// Whether this copy leaves the buffer alone, because it applies entries in another thread.
  var isTemporary = false

  init() {}

  /// Begins a command of this size.
  init(expecting size: Int) { buffer.bytes.reserveToFill(size) }

  mutating func append(_ part: ArraySlice<UInt8>) {
    count += part.count
    waiting.append(part)
    join(Self.stepMax)
  }

  private mutating func join(_ most: Int) {
    guard !isTemporary, buffer.bytes.count == joined.count, !buffer.isFinished else { return }
    guard isKnownUniquelyReferenced(&buffer) || count <= buffer.bytes.capacity else { return }
    for part in waiting.prefix(most) { buffer.bytes += part }
    waiting.removeFirst(min(most, waiting.count))
    joined = buffer.bytes.withUnsafeBytes { $0 }
  }

  /// Joins the rest, and returns all bytes.
  mutating func finish() -> [UInt8] {
    join(.max)
    if !isTemporary, waiting.isEmpty, buffer.bytes.count == count {
      buffer.isFinished = true
      return buffer.bytes
    }
    var writer = ByteWriter(reserving: count)
    write(0..<count, into: &writer)
    return writer.bytes
  }

  func write(_ range: Range<Int>, into writer: inout ByteWriter) {
    var start = 0
    func write(_ part: UnsafeRawBufferPointer) {
      let wanted = range.clamped(to: start..<start + part.count)
      let bytes = part.dropFirst(wanted.lowerBound - start).prefix(wanted.count)
      writer.raw(UnsafeRawBufferPointer(rebasing: bytes))
      start += part.count
    }
    withExtendedLifetime(buffer) { write(joined) }
    for part in waiting { part.withUnsafeBytes(write) }
  }
}
