import KVArguments

/// Reads a text byte by byte and counts lines and columns. LF, CRLF and a single CR end a line.
struct TextCursor {
  private let bytes: [UInt8]
  private(set) var index = 0
  private(set) var position = TextPosition(line: 1, column: 1)

  /// - Parameter bytes: UTF-8.
  init(_ bytes: [UInt8]) { self.bytes = bytes }

  var isAtEnd: Bool { index == bytes.count }

  var next: UInt8? { peek(0) }

  func peek(_ offset: Int) -> UInt8? {
    offset < bytes.count - index ? bytes[index + offset] : nil
  }

  func isNext(_ text: StaticString) -> Bool {
    text.withUTF8Buffer { text in
      text.count <= bytes.count - index && bytes[index..<index + text.count].elementsEqual(text)
    }
  }

  var isAtLineEnd: Bool { next == 0x0A || next == 0x0D || next == nil }

  /// Does nothing at the end.
  mutating func advance() {
    guard let byte = next else { return }
    index += 1
    if byte == 0x0A || byte == 0x0D && next != 0x0A {
      position = TextPosition(line: position.line + 1, column: 1)
    } else if byte != 0x0D, byte & 0xC0 != 0x80 {
      // Continuation bytes of a character do not count.
      position.column += 1
    }
  }

  mutating func advance(by count: Int) {
    for _ in 0..<count { advance() }
  }

  /// Skips `text` if it is next.
  mutating func take(_ text: StaticString) -> Bool {
    guard isNext(text) else { return false }
    advance(by: text.utf8CodeUnitCount)
    return true
  }

  mutating func takeLineEnd() -> Bool {
    guard next == 0x0A || next == 0x0D else { return false }
    if next == 0x0D, peek(1) == 0x0A { advance() }
    advance()
    return true
  }

  mutating func skipBlanks() {
    while next == 0x20 || next == 0x09 { advance() }
  }

  mutating func skipLine() {
    while !isAtLineEnd { advance() }
    _ = takeLineEnd()
  }

  func text(from start: Int) -> String { String(decoding: bytes[start..<index], as: UTF8.self) }

  var character: Unicode.Scalar? {
    String(decoding: bytes[index..<min(index + 4, bytes.count)], as: UTF8.self).unicodeScalars.first
  }

  /// Describes the next character for messages, with a guess at what was intended.
  var found: String {
    guard let character, !isAtLineEnd else { return isAtEnd ? "the end of the file" : "a line end" }
    if let lookalike = Lookalike(character) { return "\(lookalike)" }
    if character.value < 0x20 || character.value == 0x7F {
      return "the control character U+00" + (character.value < 16 ? "0" : "")
        + String(character.value, radix: 16, uppercase: true)
    }
    return "'\(character)'"
  }

  /// `expected` is the missing text, such as `'='`.
  func problem(expected: String) -> TextProblem {
    if let lookalike = character.flatMap(Lookalike.init) {
      return TextProblem(position, "found \(lookalike)")
    }
    return TextProblem(position, "found \(found), expected \(expected)")
  }
}

extension TextCursor {
  /// Opens a saved settings file and converts it to UTF-8 without a byte order mark.
  /// - Parameter problems: receives decoding errors.
  init(saved: [UInt8], problems: inout [TextProblem]) {
    let start = TextPosition(line: 1, column: 1)
    guard saved.count <= ConfigLimits.fileBytesMax else {
      problems.append(
        TextProblem(start, "a settings file may have at most \(ConfigLimits.fileBytesMax) bytes"))
      self.init([])
      return
    }
    let bytes = utf8(ofSaved: saved)
    if bytes.prefix(2).contains(0) {
      problems.append(
        TextProblem(
          start,
          "this is UTF-16 without a byte order mark, or not a text: save it as UTF-8")
      )
      self.init([])
      return
    }
    let text = Array(String(decoding: bytes, as: UTF8.self).utf8)
    self.init(text)
    // Invalid bytes were replaced by U+FFFD, so the first difference shows the position.
    guard text != bytes else { return }
    var cursor = self
    let place = zip(text, bytes).enumerated().first { $0.element.0 != $0.element.1 }?.offset
    cursor.advance(by: place ?? min(text.count, bytes.count))
    problems.append(
      TextProblem(cursor.position, "this character is not UTF-8: save the file as UTF-8"))
  }
}
