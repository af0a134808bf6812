// Ways to write text and numbers into memory for which a caller has made room. They are inlined, so
// that a constant text becomes a few stores.
extension OutputSpan where Element == UInt8 {
  @inline(__always)
  package mutating func append(copying content: UnsafeRawBufferPointer) {
    guard let source = content.baseAddress else { return }
    invariant(freeCapacity >= content.count, "no space for \(content.count) bytes")
    withUnsafeMutableBufferPointer { bytes, count in
      guard let start = bytes.baseAddress else { return }
      UnsafeMutableRawPointer(start + count).copyMemory(from: source, byteCount: content.count)
      count += content.count
    }
  }

  @inline(__always)
  package mutating func append(text: StaticString) {
    append(
      copying: UnsafeRawBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount))
  }

  /// Appends the bytes of a number, the lowest first.
  @inline(__always)
  package mutating func append(little value: some FixedWidthInteger) {
    withUnsafeBytes(of: value.littleEndian) { append(copying: $0) }
  }

  /// Appends a number that is not negative as ``ByteWriter/varint(_:)`` does, in at most 10 bytes.
  @inline(__always)
  package mutating func append(varint value: Int) { append(varint: UInt64(value)) }

  @inline(__always)
  package mutating func append(varint value: UInt64) {
    var rest = value
    while rest >= 0x80 {
      append(UInt8(truncatingIfNeeded: rest) | 0x80)
      rest >>= 7
    }
    append(UInt8(truncatingIfNeeded: rest))
  }

  /// Appends a number in decimal digits, at most 20.
  @inline(__always)
  package mutating func append(decimal value: UInt64) {
    if value < 10 { return append(0x30 | UInt8(truncatingIfNeeded: value)) }
    let hasMore = value >= 100_000_000
    if hasMore { append(decimal: value / 100_000_000) }
    let digits = Self.eightDigits(of: value % 100_000_000)
    let zeros = hasMore ? 0 : digits.trailingZeroBitCount / 8
    let text = (digits | 0x3030_3030_3030_3030) &>> (8 * zeros)
    invariant(freeCapacity >= 8 - zeros, "no space for the digits of \(value)")
    withUnsafeMutableBufferPointer { bytes, count in
      if count + 8 <= bytes.count {
        UnsafeMutableRawBufferPointer(bytes).storeBytes(
          of: text.littleEndian, toByteOffset: count, as: UInt64.self)
      } else {
        for place in 0..<8 - zeros {
          bytes[count + place] = UInt8(truncatingIfNeeded: text &>> (8 * place))
        }
      }
      count += 8 - zeros
    }
  }

  /// The digits of a number below 10⁸ as the bytes of one integer, of which the lowest is the
  /// first. Each step divides all parts at once, by 100 and then by 10.
  private static func eightDigits(of value: UInt64) -> UInt64 {
    var word = value / 10_000 | (value % 10_000) << 32
    var high = ((word &* 10_486) >> 20) & 0x0000_007F_0000_007F
    word = high | (word &- high &* 100) << 16
    high = ((word &* 103) >> 10) & 0x000F_000F_000F_000F
    return high | (word &- high &* 10) << 8
  }

  /// Appends a number as 16 hexadecimal digits in lower case.
  @inline(__always)
  package mutating func append(hexadecimal value: UInt64) {
    append(little: HexadecimalDigits.digits(of: UInt32(truncatingIfNeeded: value >> 32)))
    append(little: HexadecimalDigits.digits(of: UInt32(truncatingIfNeeded: value)))
  }
}

/// Eight hexadecimal digits at a time, in lower case and as the bytes of one integer, of which the
/// lowest is the first digit.
package enum HexadecimalDigits {
  private static var ones: UInt64 { 0x0101_0101_0101_0101 }

  @inline(__always)
  package static func digits(of value: UInt32) -> UInt64 {
    // One digit in each byte.
    var word = UInt64(value)
    word = (word << 16 | word) & 0x0000_FFFF_0000_FFFF
    word = (word << 8 | word) & 0x00FF_00FF_00FF_00FF
    word = (word << 4 | word) & 0x0F0F_0F0F_0F0F_0F0F
    // 1 for each digit above 9, which is a letter.
    let letters = (word &+ ones &* 6) >> 4 & ones
    return (word &+ ones &* 0x30 &+ letters &* 0x27).byteSwapped
  }

  /// The number that these digits mean; `nil`: not all of them are digits in lower case.
  @inline(__always)
  package static func value(of digits: UInt64) -> UInt32? {
    let word = digits.byteSwapped
    let letters = word >> 6 & ones
    var value = (word & 0x0F0F_0F0F_0F0F_0F0F) &+ letters &* 9
    value = (value >> 4 | value) & 0x00FF_00FF_00FF_00FF
    value = (value >> 8 | value) & 0x0000_FFFF_0000_FFFF
    let number = UInt32(truncatingIfNeeded: value >> 16 | value)
    return self.digits(of: number) == digits ? number : nil
  }
}
