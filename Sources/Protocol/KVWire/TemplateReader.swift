import KVBasics
import KVJSON

/// Reads a document that is expected to look exactly as a template.
package struct TemplateReader {
  private let bytes: UnsafeRawBufferPointer
  private var offset: Int
  private let end: Int
  /// The bytes of the tail that the document has referred to so far.
  private var tailBytesRead = 0

  /// - Parameter range: the document; it must be within `bytes`.
  package init(_ bytes: UnsafeRawBufferPointer, _ range: Range<Int>) {
    self.bytes = bytes
    offset = range.lowerBound
    end = range.upperBound
  }

  var isAtEnd: Bool { offset == end }

  /// Moves behind `text` if that follows. It is compared in words, of which the last two may
  /// overlap; a constant text needs no loop.
  @inline(__always)
  mutating func skip(_ text: StaticString) -> Bool {
    let count = text.utf8CodeUnitCount
    guard end - offset >= count else { return false }
    let expected = UnsafeRawPointer(text.utf8Start)
    var place = 0
    while place &+ 8 <= count {
      guard word(offset &+ place) == expected.loadUnaligned(fromByteOffset: place, as: UInt64.self)
      else { return false }
      place &+= 8
    }
    if place < count, count >= 8 {
      guard
        word(offset &+ count &- 8)
          == expected.loadUnaligned(fromByteOffset: count &- 8, as: UInt64.self)
      else { return false }
    } else {
      while place < count {
        guard bytes[offset &+ place] == text.utf8Start[place] else { return false }
        place &+= 1
      }
    }
    offset += count
    return true
  }

  private func word(_ place: Int) -> UInt64 {
    bytes.loadUnaligned(fromByteOffset: place, as: UInt64.self)
  }

  /// A number of at most 2⁶³−1 without leading zeros.
  @inline(__always)
  mutating func decimal() -> UInt64? {
    let start = offset
    var value: UInt64 = 0
    while offset < end, case let digit = bytes[offset] &- 0x30, digit < 10 {
      value = value &* 10 &+ UInt64(digit)
      offset &+= 1
    }
    let digits = offset - start
    guard 1...19 ~= digits, value <= Int64.max, digits == 1 || bytes[start] != 0x30 else {
      return nil
    }
    return value
  }

  /// An id of 16 hexadecimal digits in lower case.
  @inline(__always)
  mutating func identity() -> UInt64? {
    guard end - offset >= 16,
      let high = HexadecimalDigits.value(of: UInt64(littleEndian: word(offset))),
      let low = HexadecimalDigits.value(of: UInt64(littleEndian: word(offset + 8))),
      high | low != 0
    else { return nil }
    offset += 16
    return UInt64(high) << 32 | UInt64(low)
  }

  /// A key or value: a string without escapes, or the next part of the tail of `frame`.
  mutating func content(_ frame: FrameBytes) -> [UInt8]? {
    if skip("\"") {
      let start = offset
      offset = UTF8Scan.plainEnd(bytes, from: start, to: end)
      return skip("\"") ? frame.copy(start..<offset - 1) : nil
    }
    guard skip("{\"tail\":["), decimal() == UInt64(tailBytesRead), skip(","), let count = decimal(),
      count <= frame.tail.count - tailBytesRead, skip("]}")
    else { return nil }
    let start = frame.tail.lowerBound + tailBytesRead
    tailBytesRead += Int(count)
    return frame.copy(start..<start + Int(count))
  }
}
