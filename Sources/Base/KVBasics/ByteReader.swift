/// Why bytes are not a valid record.
package enum ByteError: Error, Hashable, Sendable, CustomStringConvertible {
  /// The record ends before the end of the field.
  case truncated(field: String, offset: Int)
  /// The field has a value that no writer produces.
  case malformed(field: String, offset: Int)
  /// Only newer programs know this value.
  case newer(field: String, offset: Int)

  package var description: String {
    switch self {
    case .truncated(let field, let offset): "ends inside \(field) at byte \(offset)"
    case .malformed(let field, let offset): "has an invalid \(field) at byte \(offset)"
    case .newer(let field, let offset): "needs a newer program, by its \(field) at byte \(offset)"
    }
  }
}

/// Reads what ``ByteWriter`` wrote. The input is not trusted: nothing here traps, or allocates more
/// than the available bytes.
package struct ByteReader: Sendable {
  package let bytes: [UInt8]
  private let end: Int
  package private(set) var offset: Int

  package init(_ bytes: [UInt8]) {
    self.bytes = bytes
    offset = 0
    end = bytes.count
  }

  /// Reads only `range`, which is clamped to the available bytes.
  package init(_ bytes: [UInt8], in range: Range<Int>) {
    self.bytes = bytes
    let clamped = range.clamped(to: 0..<bytes.count)
    offset = clamped.lowerBound
    end = clamped.upperBound
  }

  package var remaining: Int { end - offset }
  package var isAtEnd: Bool { offset == end }

  package mutating func u8(_ field: String) throws(ByteError) -> UInt8 {
    guard remaining >= 1 else { throw .truncated(field: field, offset: offset) }
    defer { offset += 1 }
    return bytes[offset]
  }

  package mutating func u16(_ field: String) throws(ByteError) -> UInt16 { try fixed(field) }

  package mutating func u32(_ field: String) throws(ByteError) -> UInt32 { try fixed(field) }

  package mutating func u64(_ field: String) throws(ByteError) -> UInt64 { try fixed(field) }

  package mutating func varint(_ field: String) throws(ByteError) -> UInt64 {
    var value: UInt64 = 0
    var shift: UInt64 = 0
    while shift < 64 {
      let byte = try u8(field)
      if shift == 63, byte > 1 { break }
      value |= UInt64(byte & 0x7F) &<< shift
      if byte < 0x80 { return value }
      shift &+= 7
    }
    throw .malformed(field: field, offset: offset)
  }

  /// Reads a number or length of at most `limit`.
  @inline(__always)
  package mutating func count(_ field: String, limit: Int = Int.max) throws(ByteError) -> Int {
    if offset < end, case let value = Int(bytes[offset]), value < 0x80, value <= limit {
      offset += 1
      return value
    }
    return try longCount(field, limit: limit)
  }

  private mutating func longCount(_ field: String, limit: Int) throws(ByteError) -> Int {
    let value = try varint(field)
    guard let count = Int(exactly: value), count <= limit else {
      throw .malformed(field: field, offset: offset)
    }
    return count
  }

  package mutating func blob(_ field: String) throws(ByteError) -> [UInt8] {
    try raw(count: count(field), field)
  }

  package mutating func text(_ field: String) throws(ByteError) -> String {
    guard let text = String(validating: try blob(field), as: UTF8.self) else {
      throw .malformed(field: field, offset: offset)
    }
    return text
  }

  package mutating func raw(count: Int, _ field: String) throws(ByteError) -> [UInt8] {
    let start = offset
    try skip(count, field)
    return bytes.withUnsafeBytes { bytes in
      let part = UnsafeRawBufferPointer(rebasing: bytes[start..<start + count])
      return count >= [UInt8].largeBytesMin ? [UInt8](large: part) : [UInt8](part)
    }
  }

  /// Skips a blob of at most `limit` bytes, and returns its position in ``bytes``.
  package mutating func place(
    _ field: String, limit: Int = .max
  ) throws(ByteError) -> Range<Int> {
    let length = try count(field, limit: limit)
    try skip(length, field)
    return offset - length..<offset
  }

  /// Continues at a position in ``bytes``, which is not behind the end.
  package mutating func move(to position: Int) { offset = min(position, end) }

  /// Skips bytes that must exist.
  package mutating func skip(_ count: Int, _ field: String) throws(ByteError) {
    guard count >= 0, count <= remaining else { throw .truncated(field: field, offset: offset) }
    offset += count
  }

  /// Throws unless everything was read. A longer record has another version, or is damaged.
  package func finish(_ record: String) throws(ByteError) {
    guard isAtEnd else { throw .malformed(field: "end of \(record)", offset: offset) }
  }

  private mutating func fixed<Number: FixedWidthInteger & BitwiseCopyable>(_ field: String)
    throws(ByteError)
    -> Number
  {
    let width = Number.bitWidth / 8
    guard remaining >= width else { throw .truncated(field: field, offset: offset) }
    let start = offset
    let value = bytes.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: start, as: Number.self) }
    offset += width
    return Number(littleEndian: value)
  }
}
