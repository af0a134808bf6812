/// `string.find`, `string.match`, and the steps of `string.gmatch` and `string.gsub`.
enum PatternFunctions {
  static func run(
    _ function: LuaFunction, _ lua: LuaState, _ state: LuaLibrary.State
  ) throws(LuaError) -> [LuaValue] {
    let name = function == .replace ? "gsub" : "\(function)"
    for (place, number) in [(Int32(2), 1), (3, 2)] {
      let kind = lua.count(state) < place ? nil : lua.kind(at: place, state)
      guard kind == .text || kind == .number else {
        let found = kind.map { $0 == .null ? "nil" : "\($0)" } ?? "no value"
        throw LuaError("bad argument #\(number) to '\(name)' (string expected, got \(found))")
      }
    }
    return try lua.withText(at: 2, state) { text in
      lua.withText(at: 3, state) { pattern in
        Result { () throws(LuaError) in
          try run(function, text, pattern, lua, state)
        }
      }
    }.get()
  }

  private static func run(
    _ function: LuaFunction, _ text: UnsafeBufferPointer<UInt8>,
    _ pattern: UnsafeBufferPointer<UInt8>, _ lua: LuaState, _ state: LuaLibrary.State
  ) throws(LuaError) -> [LuaValue] {
    var search = PatternMatch(text, pattern, mustStop: lua.looks)
    switch function {
    case .replace: return try replace(text, &search, lua, state, isAnchored: pattern.first == 0x5E)
    case .step:
      let isAnchored = lua.value(isTrueAt: 5, state)
      let start = Int(lua.number(at: 4, state)) - 1
      guard let range = try search.first(from: start, isAnchored: isAnchored) else { return [] }
      return places(range) + (try captures(of: search, range, text, withWhole: true))
    default: break
    }
    let start = start(lua.count(state) < 4 ? 1 : lua.number(at: 4, state), text.count)
    if function == .find, lua.value(isTrueAt: 5, state) || isPlain(pattern) {
      return try search.plain(from: start).map(places) ?? [.null]
    }
    guard let range = try search.first(from: start, isAnchored: true) else { return [.null] }
    let captures = try captures(of: search, range, text, withWhole: function == .match)
    return function == .find ? places(range) + captures : captures
  }

  /// Where a search begins; a negative position counts from the end.
  private static func start(_ place: Double, _ count: Int) -> Int {
    let place = Int(exactly: place.rounded(.towardZero)) ?? 1
    return min(count, max(0, place < 0 ? count + place : place - 1))
  }

  private static func places(_ range: Range<Int>) -> [LuaValue] {
    [.number(Double(range.lowerBound + 1)), .number(Double(range.upperBound))]
  }

  private static func isPlain(_ pattern: UnsafeBufferPointer<UInt8>) -> Bool {
    !pattern.contains { "^$*+?.([%-".utf8.contains($0) }
  }

  private static func captures(
    of search: PatternMatch, _ range: Range<Int>, _ text: UnsafeBufferPointer<UInt8>,
    withWhole: Bool
  ) throws(LuaError) -> [LuaValue] {
    if search.captures.isEmpty, withWhole { return [.text(Array(text[range]))] }
    var values: [LuaValue] = []
    for capture in search.captures { values.append(try value(of: capture, text)) }
    return values
  }

  private static func value(
    of capture: PatternMatch.Capture, _ text: UnsafeBufferPointer<UInt8>
  ) throws(LuaError) -> LuaValue {
    switch capture {
    case .open: throw LuaError("unfinished capture")
    case .text(let range): .text(Array(text[range]))
    case .place(let place): .number(Double(place + 1))
    }
  }

  /// `string.gsub` with a text, in which `%1` stands for the first capture and `%0` for the match.
  private static func replace(
    _ text: UnsafeBufferPointer<UInt8>, _ search: inout PatternMatch, _ lua: LuaState,
    _ state: LuaLibrary.State, isAnchored: Bool
  ) throws(LuaError) -> [LuaValue] {
    let other = lua.text(at: 4, state)
    let most =
      lua.count(state) < 5 || lua.kind(at: 5, state) == .null
      ? Double(text.count + 1) : lua.number(at: 5, state)
    var result: [UInt8] = []
    var count = 0
    var next = 0
    while Double(count) < most, next <= text.count,
      let range = try search.first(from: next, isAnchored: true)
    {
      count += 1
      result += text[next..<range.lowerBound]
      try append(other, search, range, text, &result)
      next = range.upperBound
      if range.isEmpty {
        if next < text.count { result.append(text[next]) }
        next += 1
      }
      guard result.count <= resultBytesMax else { throw LuaError("not enough memory") }
      if isAnchored { break }
    }
    if next < text.count { result += text[next...] }
    return [.text(result), .number(Double(count))]
  }

  private static let resultBytesMax = 256 << 20

  private static func append(
    _ other: [UInt8], _ search: PatternMatch, _ range: Range<Int>,
    _ text: UnsafeBufferPointer<UInt8>, _ result: inout [UInt8]
  ) throws(LuaError) {
    var place = 0
    while place < other.count {
      let byte = other[place]
      place += 1
      guard byte == UInt8(ascii: "%") else {
        result.append(byte)
        continue
      }
      let mark = place < other.count ? other[place] : 0
      place += 1
      switch mark {
      case 0x30: result += text[range]
      case 0x31...0x39:
        let index = Int(mark) - 0x31
        if search.captures.isEmpty, index == 0 {
          result += text[range]
        } else if search.captures.indices.contains(index) {
          switch try value(of: search.captures[index], text) {
          case .text(let bytes): result += bytes
          case .number(let number): result += numberText(number, digits: 14)
          default: break
          }
        } else {
          throw LuaError("invalid capture index")
        }
      default: result.append(mark)
      }
    }
  }
}
