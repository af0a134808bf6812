/// A text without the white space, line ends, quotes and byte order mark that files and variables
/// bring along at its ends.
package func trimmed(_ text: String) -> String {
  func isFiller(_ scalar: Unicode.Scalar) -> Bool {
    scalar.properties.isWhitespace || ["\u{FEFF}", "\"", "'"].contains(scalar)
  }
  let rest = text.unicodeScalars.drop(while: isFiller)
  guard let last = rest.lastIndex(where: { !isFiller($0) }) else { return "" }
  return String(rest[...last])
}

/// Converts a file that comes in parts to UTF-8 without a byte order mark. Some editors and shells
/// save UTF-16, which is recognized by its mark or by the zero beside the first character.
package struct SavedText {
  private enum Encoding { case plain, littleEndian, bigEndian }

  private var encoding: Encoding?
  /// The bytes of an incomplete character.
  private var rest: [UInt8] = []
  private let needsMark: Bool

  /// - Parameter needsMark: whether UTF-16 without a mark is kept as it is.
  package init(needsMark: Bool = false) { self.needsMark = needsMark }

  /// Converts the next bytes; `isLast`: none follow.
  package mutating func decode(_ bytes: [UInt8], isLast: Bool) -> [UInt8] {
    if encoding == .plain { return bytes }
    rest += bytes
    if encoding == nil {
      guard rest.count >= 3 || isLast else { return [] }
      choose()
    }
    guard encoding != .plain else {
      defer { rest = [] }
      return rest
    }
    var units = stride(from: 0, to: rest.count - 1, by: 2).map { place in
      let (first, second) = (UInt16(rest[place]), UInt16(rest[place + 1]))
      return encoding == .littleEndian ? second << 8 | first : first << 8 | second
    }
    // The other half of the surrogate pair is in the next part.
    if !isLast, let last = units.last, UTF16.isLeadSurrogate(last) { units.removeLast() }
    rest.removeFirst(2 * units.count)
    return Array(String(decoding: units, as: UTF16.self).utf8)
  }

  private mutating func choose() {
    let mark: Int
    if rest.starts(with: [0xEF, 0xBB, 0xBF]) {
      (encoding, mark) = (.plain, 3)
    } else if rest.starts(with: [0xFF, 0xFE]) {
      (encoding, mark) = (.littleEndian, 2)
    } else if rest.starts(with: [0xFE, 0xFF]) {
      (encoding, mark) = (.bigEndian, 2)
    } else if !needsMark, rest.count > 1, rest[0] == 0, rest[1] != 0 {
      (encoding, mark) = (.bigEndian, 0)
    } else if !needsMark, rest.count > 1, rest[0] != 0, rest[1] == 0 {
      (encoding, mark) = (.littleEndian, 0)
    } else {
      (encoding, mark) = (.plain, 0)
    }
    rest.removeFirst(mark)
  }
}

/// A whole file as UTF-8 without a byte order mark; UTF-16 needs its mark.
package func utf8(ofSaved bytes: [UInt8]) -> [UInt8] {
  var text = SavedText(needsMark: true)
  return text.decode(bytes, isLast: true)
}

/// The first line of a file in any encoding that ``utf8(ofSaved:)`` knows, without its end.
package func firstLine(ofSaved bytes: [UInt8]) -> [UInt8] {
  Array(utf8(ofSaved: bytes).prefix { $0 != 0x0A && $0 != 0x0D })
}

/// A character that word processors, chats and web pages put in the place of a plain one.
package struct Lookalike: CustomStringConvertible {
  package var scalar: Unicode.Scalar
  var name: String
  var advice: String

  /// `nil` for a character that looks like no other.
  package init?(_ scalar: Unicode.Scalar) {
    self.scalar = scalar
    switch scalar.value {
    case 0xA0, 0x2007, 0x202F: (name, advice) = ("a no-break space", "type a space")
    case 0x2000...0x200A, 0x3000: (name, advice) = ("a wide or narrow space", "type a space")
    case 0x200B...0x200F, 0x2060, 0xFEFF:
      (name, advice) = ("an invisible character", "delete it")
    case 0x2018...0x201B, 0x2032, 0xB4, 0x2039, 0x203A:
      (name, advice) = ("a typographic quote", "type '")
    case 0x201C...0x201F, 0x2033, 0xAB, 0xBB: (name, advice) = ("a typographic quote", "type \"")
    case 0x2010...0x2015, 0x2212: (name, advice) = ("a typographic dash", "type -")
    default: return nil
    }
  }

  /// Such as `U+201C, a typographic quote: type "`.
  package var description: String {
    let digits = String(scalar.value, radix: 16, uppercase: true)
    let zeros = String(repeating: "0", count: max(0, 4 - digits.count))
    return "U+\(zeros)\(digits), \(name): \(advice)"
  }
}
