// The kinds of bytes in HTTP's grammar (RFC 9110, section 5.6).
extension UInt8 {
  /// Whether it may stand in a method or in the name of a field.
  var isOfToken: Bool {
    switch self {
    // Digits and letters; then ! # $ % & ' * + - . ^ _ ` | ~
    case 0x30...0x39, 0x41...0x5A, 0x61...0x7A: true
    case 0x21, 0x23...0x27, 0x2A, 0x2B, 0x2D, 0x2E, 0x5E...0x60, 0x7C, 0x7E: true
    default: false
    }
  }

  /// Whether it may stand in the value of a field: no control character but the tabulator.
  var isOfValue: Bool { self &- 0x20 < 0x5F || self >= 0x80 || self == 0x09 }

  /// Whether a server may send it in a value. Control characters that end no line do no harm there,
  /// and clients may want them (RFC 9110, section 5.5).
  var isOfResponse: Bool { self != 0 && self != 0x0A && self != 0x0D }

  var isBlank: Bool { self == 0x20 || self == 0x09 }

  var isDigit: Bool { (0x30...0x39) ~= self }

  /// Whether it may stand in an IPv6 address.
  var isOfAddress: Bool {
    hexadecimalValue != nil || self == UInt8(ascii: ":") || self == UInt8(ascii: ".")
  }

  var lowercased: UInt8 { (0x41...0x5A) ~= self ? self | 0x20 : self }

  /// What it stands for as a hexadecimal digit.
  var hexadecimalValue: UInt8? {
    switch self {
    case 0x30...0x39: self - 0x30
    case 0x41...0x46: self - 0x41 + 10
    case 0x61...0x66: self - 0x61 + 10
    default: nil
    }
  }
}

// By ranges, since each slice that is made counts a reference.
extension [UInt8] {
  /// The part of a range without blanks at both ends.
  func trimmed(_ range: Range<Int>) -> Range<Int> {
    withUnsafeBufferPointer { $0.trimmed(range) }
  }

  func allSatisfy(in range: Range<Int>, _ isValid: (UInt8) -> Bool) -> Bool {
    self[range].withUnsafeBufferPointer { bytes in
      // Without a way out of the loop many bytes are compared at once.
      var wrong: UInt8 = 0
      for byte in bytes { wrong |= isValid(byte) ? 0 : 1 }
      return wrong == 0
    }
  }
}

extension ArraySlice<UInt8> {
  /// Without blanks at both ends.
  var trimmed: ArraySlice<UInt8> {
    var slice = self
    while let first = slice.first, first.isBlank { slice.removeFirst() }
    while let last = slice.last, last.isBlank { slice.removeLast() }
    return slice
  }

  /// Compares letters of ASCII in either case.
  package func isEqual(ignoringCase text: some Collection<UInt8>) -> Bool {
    count == text.count && zip(self, text).allSatisfy { $0.lowercased == $1.lowercased }
  }

  /// The number that decimal digits are, at least one and nothing else. One that is too large is
  /// the largest.
  var decimal: Int? {
    guard !isEmpty else { return nil }
    var number = 0
    for byte in self {
      guard byte.isDigit else { return nil }
      let (product, isTooLarge) = number.multipliedReportingOverflow(by: 10)
      let (sum, overflows) = product.addingReportingOverflow(Int(byte - 0x30))
      number = isTooLarge || overflows || number == .max ? .max : sum
    }
    return number
  }
}

// Eight bytes are compared at once, since this is done with every byte of every head.
extension UnsafeBufferPointer<UInt8> {
  /// Each of eight bytes as this one.
  private static func eight(_ byte: UInt8) -> UInt64 { 0x0101_0101_0101_0101 &* UInt64(byte) }

  /// Marks the first byte that is below `limit`; marks behind it may be wrong.
  private static func below(_ limit: UInt8, in word: UInt64) -> UInt64 {
    (word &- eight(limit)) & ~word & eight(0x80)
  }

  private func word(at place: Int) -> UInt64 {
    UInt64(
      littleEndian: UnsafeRawBufferPointer(self).loadUnaligned(
        fromByteOffset: place, as: UInt64.self))
  }

  /// The place of the first LF; the end, if there is none.
  func lineEnd(from start: Int) -> Int {
    var place = start
    while place &+ 8 <= count {
      let found = Self.below(1, in: word(at: place) ^ Self.eight(0x0A))
      if found != 0 { return place + found.trailingZeroBitCount / 8 }
      place &+= 8
    }
    while place < count, self[place] != 0x0A { place += 1 }
    return place
  }

  /// The place of the first byte that no name may have; the end, if there is none.
  @inline(__always) func nameEnd(from start: Int) -> Int {
    var place = start
    let high = Self.eight(0x80)
    while place &+ 8 <= count {
      // Letters and hyphens, of which nearly all names consist. No byte affects the one next to it.
      let word = word(at: place)
      let lower = (word | Self.eight(0x20)) & ~high
      let isLetter = ((lower | high) &- Self.eight(0x61)) & (Self.eight(0xFA) &- lower)
      let isOther = ((word ^ Self.eight(0x2D)) & ~high) &+ ~high
      let found = (~isLetter & isOther | word) & high
      if found == 0 {
        place &+= 8
        continue
      }
      place &+= found.trailingZeroBitCount / 8
      if self[place] == 0x3A || !self[place].isOfToken { return place }
      place += 1
    }
    while place < count, self[place].isOfToken { place += 1 }
    return place
  }

  /// The place of the first byte that no value may have; the end, if there is none.
  @inline(__always) func valueEnd(from start: Int) -> Int {
    var place = start
    while place &+ 8 <= count {
      let word = word(at: place)
      let found = Self.below(0x20, in: word) | Self.below(1, in: word ^ Self.eight(0x7F))
      if found == 0 {
        place &+= 8
        continue
      }
      place &+= found.trailingZeroBitCount / 8
      // The only valid one of these.
      if self[place] != 0x09 { return place }
      place += 1
    }
    while place < count, self[place].isOfValue { place += 1 }
    return place
  }

  /// The part of a range without blanks at both ends.
  func trimmed(_ range: Range<Int>) -> Range<Int> {
    var (start, end) = (range.lowerBound, range.upperBound)
    while start < end, self[start].isBlank { start += 1 }
    while start < end, self[end - 1].isBlank { end -= 1 }
    return start..<end
  }

  func isEqual(_ other: Self) -> Bool { isEqual(other, setting: 0) }

  /// Whether this is a text of letters in lower case and hyphens. These bytes may be in either
  /// case, and must have no control characters.
  @inline(__always) func isSame(_ text: StaticString) -> Bool {
    // Mostly the first letter decides.
    guard let first, first | 0x20 == text.utf8Start.pointee else { return false }
    return isEqual(Self(text), setting: 0x20)
  }

  init(_ text: StaticString) { self.init(start: text.utf8Start, count: text.utf8CodeUnitCount) }

  /// Whether the other bytes are these ones after `bits` are set in each.
  private func isEqual(_ other: Self, setting bits: UInt8) -> Bool {
    guard count == other.count else { return false }
    var place = 0
    while place &+ 8 <= count {
      if word(at: place) | Self.eight(bits) != other.word(at: place) { return false }
      place &+= 8
    }
    while place < count {
      if self[place] | bits != other[place] { return false }
      place += 1
    }
    return true
  }
}
