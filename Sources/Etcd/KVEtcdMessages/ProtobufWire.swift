// The encoding of Protocol Buffers: each field is a varint with its number and wire type, and then
// its value.

package struct ProtobufWriter: Sendable {
  package private(set) var bytes: [UInt8] = []

  package init() {}

  package mutating func varint(_ number: Int, _ value: UInt64) {
    append(UInt64(number) << 3)
    append(value)
  }

  package mutating func delimited(_ number: Int, _ content: [UInt8]) {
    append(UInt64(number) << 3 | 2)
    append(UInt64(content.count))
    bytes += content
  }

  /// Begins a nested message, and returns the position for ``end(_:)``.
  package mutating func begin(_ number: Int) -> Int {
    append(UInt64(number) << 3 | 2)
    bytes.append(0)
    return bytes.count
  }

  package mutating func end(_ start: Int) {
    var length: Int = bytes.count - start
    var place: Int = start - 1
    while length >= 0x80 {
      bytes[place] = UInt8(truncatingIfNeeded: length) | 0x80
      (length, place) = (length >> 7, place + 1)
      bytes.insert(0, at: place)
    }
    bytes[place] = UInt8(length)
  }

  private mutating func append(_ value: UInt64) {
    var rest: UInt64 = value
    while rest >= 0x80 {
      bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
      rest >>= 7
    }
    bytes.append(UInt8(rest))
  }
}

/// Reads fields from bytes that are not trusted.
package struct ProtobufReader: Sendable {
  package enum Value: Sendable {
    case varint(UInt64)
    /// Its position in ``ProtobufReader/bytes``.
    case delimited(Range<Int>)
    /// A number of 32 or 64 bits, which no message of etcd has.
    case fixed
  }

  package let bytes: [UInt8]
  /// What is left to read.
  package var rest: Range<Int>

  package init(_ bytes: [UInt8], in range: Range<Int>? = nil) {
    (self.bytes, rest) = (bytes, range ?? bytes.indices)
  }

  /// The next field; `nil` at the end.
  package mutating func next() throws(EtcdError) -> (number: Int, value: Value)? {
    if rest.isEmpty { return nil }
    let tag: UInt64 = try varint()
    guard 1..<1 << 29 ~= tag >> 3 else { throw .malformed("a field has an invalid number") }
    let number: Int = Int(tag >> 3)
    switch tag & 7 {
    case 0: return (number, .varint(try varint()))
    case 2: return (number, .delimited(try take(try varint())))
    case 1, 5:
      _ = try take(tag & 7 == 1 ? 8 : 4)
      return (number, .fixed)
    default: throw .malformed("field \(number) has the wire type \(tag & 7)")
    }
  }

  mutating func varint() throws(EtcdError) -> UInt64 {
    var value: UInt64 = 0
    for shift in stride(from: 0 as UInt64, to: 64, by: 7) {
      let byte: UInt8 = bytes[try take(1).lowerBound]
      value |= UInt64(byte & 0x7F) &<< shift
      if byte < 0x80 { return value }
    }
    throw .malformed("a number has more than 10 bytes")
  }

  @inline(__always)
  private mutating func take(_ count: UInt64) throws(EtcdError) -> Range<Int> {
    guard count <= rest.count else { throw .malformed("it ends within a field") }
    let taken: Range<Int> = rest.lowerBound..<rest.lowerBound + Int(count)
    rest = taken.upperBound..<rest.upperBound
    return taken
  }
}
