import KVArguments

/// Reads TOML 1.0 (https://toml.io/en/v1.0.0), and also accepts values without quotes.
///
/// After a mistake, it continues with the next line, to find all mistakes at once.
struct TOMLReader {
  private var cursor: TextCursor
  private var tables = TableTree()
  /// The table for the next `name = value`; `nil`: the section's header is invalid.
  private var section: Int? = TableTree.root
  /// Unclosed `[` in the current line.
  private var openArrays = 0
  private var problems: [TextProblem] = []

  /// - Parameter saved: a file in any encoding that ``Arguments/utf8(ofSaved:)`` supports.
  static func read(_ saved: [UInt8]) -> ConfigDocument {
    var problems: [TextProblem] = []
    let cursor = TextCursor(saved: saved, problems: &problems)
    var reader = TOMLReader(cursor: cursor, problems: problems)
    reader.readLines()
    return ConfigDocument(entries: reader.tables.entries(), problems: reader.problems)
  }

  private mutating func readLines() {
    while !cursor.isAtEnd {
      guard problems.count < ConfigLimits.problemsMax else {
        problems.append(
          TextProblem(cursor.position, "too many mistakes: the rest of the file was not read"))
        return
      }
      let start = cursor
      openArrays = 0
      do throws(TextProblem) {
        try readLine()
      } catch {
        problems.append(error)
        skipStatement(from: start)
      }
    }
  }

  private mutating func readLine() throws(TextProblem) {
    cursor.skipBlanks()
    if cursor.next == UInt8(ascii: "[") {
      section = nil
      let isList = cursor.take("[[")
      if !isList { cursor.advance() }
      let path = try readPath()
      guard isList ? cursor.take("]]") : cursor.take("]") else {
        throw cursor.problem(expected: isList ? "']]'" : "']'")
      }
      section = try tables.open(path, isList: isList)
    } else if !cursor.isAtLineEnd, cursor.next != UInt8(ascii: "#") {
      let path = try readPath()
      guard cursor.take("=") else { throw cursor.problem(expected: "'=' after a name") }
      cursor.skipBlanks()
      let value = try readValue(depth: 0)
      if let section { try tables.set(path, to: value, in: section) }
    }
    try endLine()
  }

  private mutating func endLine() throws(TextProblem) {
    cursor.skipBlanks()
    try skipComment()
    guard cursor.takeLineEnd() || cursor.isAtEnd else {
      throw cursor.problem(expected: "the end of the line")
    }
  }

  private mutating func skipComment() throws(TextProblem) {
    guard cursor.next == UInt8(ascii: "#") else { return }
    while !cursor.isAtLineEnd {
      guard let byte = cursor.next, byte >= 0x20 && byte != 0x7F || byte == 0x09 else {
        throw TextProblem(cursor.position, "\(cursor.found) is not allowed in a comment: delete it")
      }
      cursor.advance()
    }
  }

  /// Continues after a mistake. If it is inside brackets or quotes, the following lines are
  /// meaningless up to the next one that looks like a statement.
  private mutating func skipStatement(from start: TextCursor) {
    let isOver = cursor.position.line == start.position.line && openArrays == 0
    cursor = start
    cursor.skipLine()
    if isOver { return }
    while !cursor.isAtEnd, !beginsStatement() { cursor.skipLine() }
  }

  private func beginsStatement() -> Bool {
    var ahead = self
    ahead.cursor.skipBlanks()
    let isHeader = ahead.cursor.take("[")
    if isHeader { _ = ahead.cursor.take("[") }
    guard (try? ahead.readPath()) != nil else { return false }
    return ahead.cursor.take(isHeader ? "]" : "=")
  }

  /// Reads a dotted name and the whitespace around it.
  private mutating func readPath() throws(TextProblem) -> [ConfigKey] {
    var path: [ConfigKey] = []
    repeat {
      cursor.skipBlanks()
      let position = cursor.position
      if cursor.next == UInt8(ascii: "\"") || cursor.next == UInt8(ascii: "'") {
        guard !cursor.isNext("\"\"\""), !cursor.isNext("'''") else {
          throw cursor.problem(expected: "a name")
        }
        path.append(ConfigKey(name: try cursor.string(), position: position))
      } else {
        let start = cursor.index
        while let byte = cursor.next, isOfName(byte) { cursor.advance() }
        guard cursor.index > start else { throw cursor.problem(expected: "a name") }
        path.append(ConfigKey(name: cursor.text(from: start), position: position))
      }
      guard path.count <= ConfigLimits.nestingMax else {
        throw TextProblem(position, "a name has at most \(ConfigLimits.nestingMax) parts")
      }
      cursor.skipBlanks()
    } while cursor.take(".")
    return path
  }
}

private func isOfName(_ byte: UInt8) -> Bool {
  switch byte {
  case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
    UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "_"), UInt8(ascii: "-"):
    true
  default: false
  }
}

// Values.
extension TOMLReader {
  /// - Parameter depth: the number of arrays and tables around the value.
  private mutating func readValue(depth: Int) throws(TextProblem) -> ConfigValue {
    let position = cursor.position
    guard depth < ConfigLimits.nestingMax else {
      throw TextProblem(position, "more than \(ConfigLimits.nestingMax) nested brackets")
    }
    switch cursor.next {
    case UInt8(ascii: "\""), UInt8(ascii: "'"):
      return ConfigValue(.string(try cursor.string()), at: position)
    case UInt8(ascii: "["): return ConfigValue(.array(try readArray(depth)), at: position)
    case UInt8(ascii: "{"): return ConfigValue(.table(try readTable(depth)), at: position)
    default: return ConfigValue(try readScalar(isInside: depth > 0), at: position)
    }
  }

  private mutating func readArray(_ depth: Int) throws(TextProblem) -> [ConfigValue] {
    let start = cursor.position
    cursor.advance()
    openArrays += 1
    var values: [ConfigValue] = []
    while true {
      try skipLinesAndComments()
      if cursor.take("]") {
        openArrays -= 1
        return values
      }
      guard !cursor.isAtEnd else { throw TextProblem(start, "the '[' here is never closed") }
      values.append(try readValue(depth: depth + 1))
      try skipLinesAndComments()
      guard cursor.take(",") || cursor.next == UInt8(ascii: "]") else {
        if cursor.isAtEnd { throw TextProblem(start, "the '[' here is never closed") }
        throw cursor.problem(expected: "',' or ']'")
      }
    }
  }

  private mutating func skipLinesAndComments() throws(TextProblem) {
    repeat {
      cursor.skipBlanks()
      try skipComment()
    } while cursor.takeLineEnd()
  }

  private mutating func readTable(_ depth: Int) throws(TextProblem) -> [ConfigEntry] {
    cursor.advance()
    let table = tables.makeTable()
    cursor.skipBlanks()
    if cursor.take("}") { return [] }
    repeat {
      let path = try readPath()
      guard cursor.take("=") else { throw cursor.problem(expected: "'=' after a name") }
      cursor.skipBlanks()
      try tables.set(path, to: try readValue(depth: depth + path.count), in: table)
      cursor.skipBlanks()
    } while cursor.take(",")
    guard cursor.take("}") else { throw cursor.problem(expected: "',' or '}' in the same line") }
    return tables.entries(of: table)
  }

  /// Reads a value without quotes. Inside brackets, it ends at a comma.
  private mutating func readScalar(isInside: Bool) throws(TextProblem) -> ConfigValue.Content {
    let position = cursor.position
    let start = cursor.index
    var end = cursor
    while !cursor.isAtLineEnd, let byte = cursor.next, byte != UInt8(ascii: "#") {
      if isInside, [UInt8(ascii: ","), UInt8(ascii: "]"), UInt8(ascii: "}")].contains(byte) {
        break
      }
      guard byte > 0x20 || byte == 0x20 || byte == 0x09, byte != 0x7F,
        ![UInt8(ascii: "\""), UInt8(ascii: "'"), UInt8(ascii: "=")].contains(byte),
        byte < 0x80 || cursor.character.flatMap(Lookalike.init) == nil
      else { throw cursor.problem(expected: "the end of the value: put texts in quotes") }
      cursor.advance()
      if byte != 0x20, byte != 0x09 { end = cursor }
    }
    let isCut = cursor.next == UInt8(ascii: "#") && cursor.index == end.index
    cursor = end
    let text = cursor.text(from: start)
    guard !text.isEmpty else {
      throw cursor.problem(expected: "a value; delete the line to leave a setting as it is")
    }
    guard let content = scalar(text) else {
      throw TextProblem(position, "the number \(text) is too large")
    }
    if case .word = content, isCut {
      throw TextProblem(
        cursor.position, "'#' begins a comment: put the text in quotes if it is part of it")
    }
    return content
  }
}
