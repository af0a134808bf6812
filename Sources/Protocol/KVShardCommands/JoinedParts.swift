import KVBasics

/// The bytes of a command that have arrived so far, joined in one array.
///
/// While a copy of the state shares that array, new parts wait beside it, because appending them
/// would copy everything.
struct JoinedParts: Sendable {
  /// Changed only through its last reference.
  private final class Buffer: @unchecked Sendable {
    var bytes: [UInt8] = []
  }

  /// How many waiting parts are joined with each new one.
  private static let stepMax = 4

  private var buffer = Buffer()
  private var waiting: [ArraySlice<UInt8>] = []
  private(set) var count = 0

  init() {}

  /// Begins a command of this size.
  init(expecting size: Int) { buffer.bytes.reserveToFill(size) }

  mutating func append(_ part: ArraySlice<UInt8>) {
    count += part.count
    waiting.append(part)
    if isKnownUniquelyReferenced(&buffer) { join(Self.stepMax) }
  }

  private mutating func join(_ most: Int) {
    for part in waiting.prefix(most) { buffer.bytes += part }
    waiting.removeFirst(min(most, waiting.count))
  }

  /// Joins the rest, and returns all bytes.
  mutating func finish() -> [UInt8] {
    if waiting.isEmpty { return buffer.bytes }
    if isKnownUniquelyReferenced(&buffer) {
      join(.max)
      return buffer.bytes
    }
    var writer = ByteWriter(reserving: count)
    write(0..<count, into: &writer)
    return writer.bytes
  }

  func write(_ range: Range<Int>, into writer: inout ByteWriter) {
    var start = 0
    for part in [buffer.bytes[...]] + waiting {
      let wanted = range.clamped(to: start..<start + part.count)
      part.dropFirst(wanted.lowerBound - start).prefix(wanted.count).withUnsafeBytes {
        writer.raw($0)
      }
      start += part.count
    }
  }
}
