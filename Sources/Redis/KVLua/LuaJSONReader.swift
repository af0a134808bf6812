/// `cjson.decode`, with its errors.
struct LuaJSONReader {
  private enum Token {
    case objectStart, objectEnd, listStart, listEnd, colon, comma, end
    case value(LuaValue)
    case wrong(String)

    /// The name in error texts.
    var name: String {
      switch self {
      case .objectStart: "T_OBJ_BEGIN"
      case .objectEnd: "T_OBJ_END"
      case .listStart: "T_ARR_BEGIN"
      case .listEnd: "T_ARR_END"
      case .colon: "T_COLON"
      case .comma: "T_COMMA"
      case .end: "T_END"
      case .value(.text): "T_STRING"
      case .value(.number): "T_NUMBER"
      case .value(.boolean): "T_BOOLEAN"
      case .value: "T_NULL"
      case .wrong(let reason): reason
      }
    }
  }

  private let text: [UInt8]
  private let settings: LuaJSONWriter.Settings
  private var place = 0
  /// Where the last token begins, or is wrong.
  private var start = 0

  static func decode(_ text: [UInt8], _ settings: LuaJSONWriter.Settings) throws(LuaError)
    -> LuaValue
  {
    if text.count >= 2, text[0] == 0 || text[1] == 0 {
      throw LuaError("JSON parser does not support UTF-16 or UTF-32")
    }
    var reader = LuaJSONReader(text: text, settings: settings)
    let value = try reader.value(reader.next(), depth: 0)
    let rest = reader.next()
    guard case .end = rest else { throw reader.expected("the end", rest) }
    return value
  }

  private init(text: [UInt8], settings: LuaJSONWriter.Settings) {
    self.text = text
    self.settings = settings
  }

  private func expected(_ what: String, _ found: Token) -> LuaError {
    LuaError("Expected \(what) but found \(found.name) at character \(start + 1)")
  }

  private mutating func value(_ token: Token, depth: Int) throws(LuaError) -> LuaValue {
    switch token {
    case .value(let value): return value
    case .objectStart, .listStart:
      guard depth < settings.readDepthMax else {
        throw LuaError(
          "Found too many nested data structures (\(depth + 1)) at character \(place)")
      }
      if case .objectStart = token { return try object(depth: depth + 1) }
      return try list(depth: depth + 1)
    default: throw expected("value", token)
    }
  }

  private mutating func object(depth: Int) throws(LuaError) -> LuaValue {
    var pairs: [LuaValue.Pair] = []
    var token = next()
    if case .objectEnd = token { return .table([]) }
    while true {
      guard case .value(let key) = token, case .text = key else {
        throw expected("object key string", token)
      }
      token = next()
      guard case .colon = token else { throw expected("colon", token) }
      pairs.append(LuaValue.Pair(key: key, value: try value(next(), depth: depth)))
      token = next()
      if case .objectEnd = token { return .table(pairs) }
      guard case .comma = token else { throw expected("comma or object end", token) }
      token = next()
    }
  }

  private mutating func list(depth: Int) throws(LuaError) -> LuaValue {
    var elements: [LuaValue] = []
    var token = next()
    if case .listEnd = token { return .table([]) }
    while true {
      elements.append(try value(token, depth: depth))
      token = next()
      if case .listEnd = token { return .list(elements) }
      guard case .comma = token else { throw expected("comma or array end", token) }
      token = next()
    }
  }

  // Tokens.

  private mutating func next() -> Token {
    while place < text.count, [0x20, 0x09, 0x0A, 0x0D].contains(text[place]) { place += 1 }
    start = place
    // As for C, a zero ends the text.
    guard place < text.count, text[place] != 0 else { return .end }
    let byte = text[place]
    switch byte {
    case UInt8(ascii: "{"): return take(.objectStart)
    case UInt8(ascii: "}"): return take(.objectEnd)
    case UInt8(ascii: "["): return take(.listStart)
    case UInt8(ascii: "]"): return take(.listEnd)
    case UInt8(ascii: ":"): return take(.colon)
    case UInt8(ascii: ","): return take(.comma)
    case UInt8(ascii: "\""): return string()
    case UInt8(ascii: "-"), 0x30...0x39:
      return isUnusualNumber && !settings.readsInvalid ? .wrong("invalid number") : number()
    default:
      for (word, value) in Self.words where text[place...].starts(with: word) {
        place += word.count
        return .value(value)
      }
      return isUnusualNumber && settings.readsInvalid ? number() : .wrong("invalid token")
    }
  }

  private static let words: [([UInt8], LuaValue)] = [
    (Array("true".utf8), .boolean(true)), (Array("false".utf8), .boolean(false)),
    (Array("null".utf8), .jsonNull),
  ]

  private mutating func take(_ token: Token) -> Token {
    place += 1
    return token
  }

  /// Whether a number begins here that C reads and JSON does not have.
  private var isUnusualNumber: Bool {
    var rest = text[place...]
    if rest.first == UInt8(ascii: "+") { return true }
    if rest.first == UInt8(ascii: "-") { rest = rest.dropFirst() }
    if rest.first == UInt8(ascii: "0") {
      let second = rest.dropFirst().first ?? 0
      return second | 0x20 == UInt8(ascii: "x") || 0x30...0x39 ~= second
    }
    let word = rest.prefix(3).map { $0 | 0x20 }
    return word == Array("inf".utf8) || word == Array("nan".utf8)
  }

  /// The longest text that is read as a number.
  private static let numberBytesMax = 1_024

  private mutating func number() -> Token {
    let part = Array(text[place...].prefix(Self.numberBytesMax))
    guard let (number, count) = parsedNumber(part, isWhole: false) else {
      return .wrong("invalid number")
    }
    place += count
    return .value(.number(number))
  }

  private mutating func string() -> Token {
    var bytes: [UInt8] = []
    place += 1
    while true {
      guard place < text.count, text[place] != 0 else { return wrong("unexpected end of string") }
      let byte = text[place]
      if byte == UInt8(ascii: "\"") {
        place += 1
        return .value(.text(bytes))
      }
      guard byte == UInt8(ascii: "\\") else {
        bytes.append(byte)
        place += 1
        continue
      }
      let escaped = place + 1 < text.count ? text[place + 1] : 0
      if escaped == UInt8(ascii: "u") {
        guard let character = character() else { return wrong("invalid unicode escape code") }
        bytes += Array(String(character).utf8)
      } else {
        guard let plain = Self.escapes[escaped] else { return wrong("invalid escape code") }
        bytes.append(plain)
        place += 2
      }
    }
  }

  private static let escapes: [UInt8: UInt8] = [
    0x22: 0x22, 0x5C: 0x5C, 0x2F: 0x2F, 0x62: 0x08, 0x74: 0x09, 0x6E: 0x0A, 0x66: 0x0C, 0x72: 0x0D,
  ]

  private mutating func wrong(_ reason: String) -> Token {
    start = place
    return .wrong(reason)
  }

  /// Reads `\uXXXX`, or two of them for a character that needs both.
  private mutating func character() -> Unicode.Scalar? {
    guard let first = code(at: place) else { return nil }
    if let character = Unicode.Scalar(first) {
      place += 6
      return character
    }
    guard first < 0xDC00, let second = code(at: place + 6), 0xDC00...0xDFFF ~= second else {
      return nil
    }
    place += 12
    return Unicode.Scalar(0x10000 + (first - 0xD800) << 10 + (second - 0xDC00))
  }

  private func code(at place: Int) -> UInt32? {
    guard place + 6 <= text.count, text[place] == UInt8(ascii: "\\"),
      text[place + 1] == UInt8(ascii: "u")
    else { return nil }
    var code: UInt32 = 0
    for digit in text[place + 2..<place + 6] {
      switch digit {
      case 0x30...0x39: code = code << 4 | UInt32(digit - 0x30)
      case 0x41...0x46: code = code << 4 | UInt32(digit - 0x37)
      case 0x61...0x66: code = code << 4 | UInt32(digit - 0x57)
      default: return nil
      }
    }
    return code
  }
}
