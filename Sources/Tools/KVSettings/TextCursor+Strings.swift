// TOML's string formats, which include that of JSON.
extension TextCursor {
  /// Reads a string in `"` or `'`. In TOML, three of them start a multi-line string.
  mutating func string(isJSON: Bool = false) throws(TextProblem) -> String {
    if !isJSON, isNext("\"\"\"") || isNext("'''") { return try longString() }
    let start = position
    let quote = next
    advance()
    var text: [UInt8] = []
    while let byte = next, byte != quote {
      if isAtLineEnd {
        throw TextProblem(start, "the text that begins here does not end on its line")
      }
      if byte == UInt8(ascii: "\\"), quote == UInt8(ascii: "\"") {
        text += try escaped(isJSON: isJSON)
      } else {
        text.append(try plain())
      }
    }
    guard next == quote else { throw TextProblem(start, "the text that begins here does not end") }
    advance()
    return String(decoding: text, as: UTF8.self)
  }

  /// Skips a line ending after the opening quotes, and converts the others to LF.
  private mutating func longString() throws(TextProblem) -> String {
    let start = position
    let quote = next
    advance(by: 3)
    _ = takeLineEnd()
    var text: [UInt8] = []
    while let byte = next {
      if byte == quote, peek(1) == quote, peek(2) == quote {
        // Up to two quotes may precede the closing three.
        let more = peek(3) != quote ? 0 : peek(4) != quote ? 1 : 2
        text += [UInt8](repeating: byte, count: more)
        advance(by: 3 + more)
        return String(decoding: text, as: UTF8.self)
      }
      if takeLineEnd() {
        text.append(0x0A)
      } else if byte == UInt8(ascii: "\\"), quote == UInt8(ascii: "\"") {
        if !skipFoldedLines() { text += try escaped() }
      } else {
        text.append(try plain())
      }
    }
    throw TextProblem(start, "the text that begins here does not end")
  }

  /// Reads an unescaped byte.
  private mutating func plain() throws(TextProblem) -> UInt8 {
    guard let byte = next, byte >= 0x20 && byte != 0x7F || byte == 0x09 else {
      throw TextProblem(position, "\(found) is not allowed in a text: write it as an escape, \\u…")
    }
    advance()
    return byte
  }

  /// Skips a `\` at the end of a line, with all whitespace up to the next character.
  private mutating func skipFoldedLines() -> Bool {
    var ahead = self
    ahead.advance()
    ahead.skipBlanks()
    guard ahead.takeLineEnd() else { return false }
    repeat { ahead.skipBlanks() } while ahead.takeLineEnd()
    self = ahead
    return true
  }

  private mutating func escaped(isJSON: Bool = false) throws(TextProblem) -> [UInt8] {
    let start = position
    advance()
    let letter = next ?? 0
    switch letter {
    case UInt8(ascii: "u"), UInt8(ascii: "U"):
      advance()
      let scalar = codePoint(digits: letter == UInt8(ascii: "u") ? 4 : 8, isJSON: isJSON)
      guard let scalar else {
        throw TextProblem(
          start, "\\u takes 4 hexadecimal digits, \\U takes 8, of a Unicode character")
      }
      return Array(String(Character(scalar)).utf8)
    case UInt8(ascii: "/") where isJSON: break
    case UInt8(ascii: "\""), UInt8(ascii: "\\"): break
    default:
      guard let control = controls.first(where: { $0.letter == letter }) else {
        throw TextProblem(
          start,
          "'\\' begins an escape such as \\n: write \\\\ for the character itself"
            + (isJSON ? "" : ", or put the text in single quotes"))
      }
      advance()
      return [control.byte]
    }
    advance()
    return [letter]
  }

  /// JSON writes characters above U+FFFF as surrogate pairs.
  private mutating func codePoint(digits: Int, isJSON: Bool) -> Unicode.Scalar? {
    guard let value = hexadecimal(digits: digits) else { return nil }
    guard isJSON, 0xD800..<0xDC00 ~= value, take("\\u"), let low = hexadecimal(digits: 4),
      0xDC00..<0xE000 ~= low
    else { return Unicode.Scalar(value) }
    return Unicode.Scalar(0x10000 + (value - 0xD800) << 10 + (low - 0xDC00))
  }

  mutating func hexadecimal(digits: Int) -> UInt32? {
    let start = index
    while index < start + digits, let byte = next, isDigit(byte, radix: 16) { advance() }
    return index == start + digits ? UInt32(text(from: start), radix: 16) : nil
  }
}

private let controls: [(letter: UInt8, byte: UInt8)] = [
  (UInt8(ascii: "b"), 0x08), (UInt8(ascii: "t"), 0x09), (UInt8(ascii: "n"), 0x0A),
  (UInt8(ascii: "f"), 0x0C), (UInt8(ascii: "r"), 0x0D),
]
