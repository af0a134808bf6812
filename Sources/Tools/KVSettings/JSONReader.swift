/// Reads JSON (RFC 8259) into the same values as TOML. Stops at the first mistake, because programs
/// usually write such files. It shares TOML's strings, numbers and messages instead of using
/// ``JSONCursor``, which would refuse files that released versions accept, such as tabs in strings.
struct JSONReader {
  private var cursor: TextCursor

  static func read(_ saved: [UInt8]) -> ConfigDocument {
    var problems: [TextProblem] = []
    var reader = JSONReader(cursor: TextCursor(saved: saved, problems: &problems))
    guard problems.isEmpty else { return ConfigDocument(entries: [], problems: problems) }
    do throws(TextProblem) {
      reader.skipSpace()
      let entries = try reader.readObject(0)
      reader.skipSpace()
      guard reader.cursor.isAtEnd else {
        throw reader.cursor.problem(expected: "the end of the file")
      }
      return ConfigDocument(entries: entries, problems: [])
    } catch {
      return ConfigDocument(entries: [], problems: [error])
    }
  }

  private mutating func skipSpace() {
    repeat { cursor.skipBlanks() } while cursor.takeLineEnd()
  }

  private mutating func readValue(_ depth: Int) throws(TextProblem) -> ConfigValue {
    let position = cursor.position
    guard depth < ConfigLimits.nestingMax else {
      throw TextProblem(position, "more than \(ConfigLimits.nestingMax) nested brackets")
    }
    switch cursor.next {
    case UInt8(ascii: "\""):
      return ConfigValue(.string(try cursor.string(isJSON: true)), at: position)
    case UInt8(ascii: "["): return ConfigValue(.array(try readArray(depth)), at: position)
    case UInt8(ascii: "{"): return ConfigValue(.table(try readObject(depth)), at: position)
    default: return ConfigValue(try readScalar(), at: position)
    }
  }

  private mutating func readObject(_ depth: Int) throws(TextProblem) -> [ConfigEntry] {
    guard cursor.take("{") else { throw cursor.problem(expected: "'{'") }
    var entries: [ConfigEntry] = []
    var places: [String: TextPosition] = [:]
    skipSpace()
    if cursor.take("}") { return [] }
    repeat {
      skipSpace()
      let position = cursor.position
      guard cursor.next == UInt8(ascii: "\"") else { throw cursor.problem(expected: "'\"'") }
      let key = try cursor.string(isJSON: true)
      if let place = places.updateValue(position, forKey: key) {
        throw TextProblem(position, "'\(key)' is already set at \(place): delete one of the two")
      }
      skipSpace()
      guard cursor.take(":") else { throw cursor.problem(expected: "':'") }
      skipSpace()
      entries.append(ConfigEntry(key, at: position, try readValue(depth + 1)))
      skipSpace()
    } while cursor.take(",")
    guard cursor.take("}") else { throw cursor.problem(expected: "',' or '}'") }
    return entries
  }

  private mutating func readArray(_ depth: Int) throws(TextProblem) -> [ConfigValue] {
    cursor.advance()
    var values: [ConfigValue] = []
    skipSpace()
    if cursor.take("]") { return [] }
    repeat {
      skipSpace()
      values.append(try readValue(depth + 1))
      skipSpace()
    } while cursor.take(",")
    guard cursor.take("]") else { throw cursor.problem(expected: "',' or ']'") }
    return values
  }

  private mutating func readScalar() throws(TextProblem) -> ConfigValue.Content {
    let (start, index) = (cursor, cursor.index)
    while let byte = cursor.next, !cursor.isAtLineEnd, byte > 0x20, !",]}".utf8.contains(byte) {
      cursor.advance()
    }
    let text = cursor.text(from: index)
    // TOML's numbers include those of JSON.
    let content = scalar(text)
    switch content {
    case .integer where !text.contains { "+_xob".contains($0) }: break
    case .float where !text.contains("_") && !text.hasPrefix("+") && text.last?.isNumber == true:
      break
    case .boolean: break
    case nil: throw TextProblem(start.position, "the number \(text) is too large")
    default: throw start.problem(expected: "a value: put texts in double quotes")
    }
    return content ?? .word(text)
  }
}
