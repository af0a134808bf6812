import Glibc

/// A search with one of Lua's patterns. Lua's own search cannot be ended, and a long pattern can
/// make it use more stack than there is.
struct PatternMatch {
  /// The end of a search that was told to stop.
  static let stopped = LuaError("stopped")

  private static let capturesMax = 32
  /// How deep items of a pattern may depend on each other.
  private static let depthMax = 10_000
  private static let stepsBetweenLooks = 100_000

  enum Capture {
    case open(start: Int)
    case text(Range<Int>)
    /// `()`, which captures where it is.
    case place(Int)
  }

  private let text: UnsafeBufferPointer<UInt8>
  private let pattern: UnsafeBufferPointer<UInt8>
  /// The pattern with everything after a zero.
  private let wholePattern: UnsafeBufferPointer<UInt8>
  /// Asked now and then whether to stop.
  private let mustStop: () -> Bool
  private var steps = 0
  private var depth = 0
  private(set) var captures: [Capture] = []

  init(
    _ text: UnsafeBufferPointer<UInt8>, _ pattern: UnsafeBufferPointer<UInt8>,
    mustStop: @escaping () -> Bool
  ) {
    self.text = text
    wholePattern = pattern
    // As in Lua 5.1, a zero ends a pattern.
    let end = pattern.firstIndex(of: 0) ?? pattern.count
    self.pattern = UnsafeBufferPointer(rebasing: pattern[..<end])
    self.mustStop = mustStop
  }

  /// The first match that begins at `start` or later.
  /// - Parameter isAnchored: whether `^` at the beginning of the pattern has its meaning.
  mutating func first(from start: Int, isAnchored: Bool) throws(LuaError) -> Range<Int>? {
    let hasAnchor = isAnchored && pattern.first == UInt8(ascii: "^")
    var start = start
    while start <= text.count {
      captures.removeAll(keepingCapacity: true)
      if let end = try match(start, hasAnchor ? 1 : 0) { return start..<end }
      if hasAnchor { return nil }
      start += 1
    }
    return nil
  }

  /// The first place from `start` on that has the same bytes as the pattern.
  mutating func plain(from start: Int) throws(LuaError) -> Range<Int>? {
    guard let part = wholePattern.baseAddress, let first = wholePattern.first else {
      return start..<start
    }
    guard let text = text.baseAddress else { return nil }
    let end = self.text.count - wholePattern.count
    var place = start
    while place <= end,
      let found = memchr(text + place, Int32(first), end - place + 1)
    {
      place = UnsafeRawPointer(found) - UnsafeRawPointer(text)
      if memcmp(text + place, part, wholePattern.count) == 0 {
        return place..<place + wholePattern.count
      }
      place += 1
      // A long part takes as long to compare as many bytes do.
      for _ in 0...wholePattern.count / 256 { try noteStep() }
    }
    return nil
  }

  private func item(_ place: Int) -> UInt8 { place < pattern.count ? pattern[place] : 0 }

  private mutating func noteStep() throws(LuaError) {
    steps += 1
    if steps % Self.stepsBetweenLooks == 0, mustStop() { throw Self.stopped }
  }

  /// The end of a match of the pattern from `item` on, which begins at `place`.
  private mutating func match(_ place: Int, _ item: Int) throws(LuaError) -> Int? {
    depth += 1
    defer { depth -= 1 }
    guard depth <= Self.depthMax else { throw LuaError("pattern too complex") }
    var (place, item) = (place, item)
    while item < pattern.count {
      try noteStep()
      switch (pattern[item], self.item(item + 1)) {
      case (UInt8(ascii: "("), let next): return try open(place, item, isPlace: next == 0x29)
      case (UInt8(ascii: ")"), _): return try close(place, item + 1)
      case (UInt8(ascii: "$"), 0) where item + 1 == pattern.count:
        return place == text.count ? place : nil
      case (UInt8(ascii: "%"), UInt8(ascii: "b")):
        guard let end = try balanced(place, item + 2) else { return nil }
        (place, item) = (end, item + 4)
      case (UInt8(ascii: "%"), UInt8(ascii: "f")):
        guard self.item(item + 2) == UInt8(ascii: "[") else {
          throw LuaError("missing '[' after '%f' in pattern")
        }
        let end = try classEnd(item + 2)
        let before = place == 0 ? 0 : text[place - 1]
        let after = place < text.count ? text[place] : 0
        guard !isInSet(before, item + 2, end), isInSet(after, item + 2, end) else { return nil }
        item = end
      case (UInt8(ascii: "%"), let digit) where 0x30...0x39 ~= digit:
        guard let end = try repeated(place, digit) else { return nil }
        (place, item) = (end, item + 2)
      default:
        let end = try classEnd(item)
        let fits = place < text.count && isSingle(text[place], item, end)
        switch self.item(end) {
        case UInt8(ascii: "?"):
          if fits, let found = try match(place + 1, end + 1) { return found }
          item = end + 1
        case UInt8(ascii: "*"): return try longest(place, item, end, countMin: 0)
        case UInt8(ascii: "+"): return try longest(place, item, end, countMin: 1)
        case UInt8(ascii: "-"): return try shortest(place, item, end)
        default:
          guard fits else { return nil }
          (place, item) = (place + 1, end)
        }
      }
    }
    return place
  }

  private mutating func longest(
    _ place: Int, _ item: Int, _ end: Int, countMin: Int
  ) throws(LuaError) -> Int? {
    var count = 0
    while place + count < text.count, isSingle(text[place + count], item, end) {
      count += 1
      try noteStep()
    }
    while count >= countMin {
      if let found = try match(place + count, end + 1) { return found }
      count -= 1
    }
    return nil
  }

  private mutating func shortest(_ place: Int, _ item: Int, _ end: Int) throws(LuaError) -> Int? {
    var place = place
    while true {
      if let found = try match(place, end + 1) { return found }
      guard place < text.count, isSingle(text[place], item, end) else { return nil }
      place += 1
    }
  }

  // Captures.

  private mutating func open(
    _ place: Int, _ item: Int, isPlace: Bool
  ) throws(LuaError) -> Int? {
    guard captures.count < Self.capturesMax else { throw LuaError("too many captures") }
    let count = captures.count
    captures.append(isPlace ? .place(place) : .open(start: place))
    if let end = try match(place, item + (isPlace ? 2 : 1)) { return end }
    captures.removeSubrange(count...)
    return nil
  }

  private mutating func close(_ place: Int, _ item: Int) throws(LuaError) -> Int? {
    let last = captures.lastIndex { if case .open = $0 { true } else { false } }
    guard let last, case .open(let start) = captures[last] else {
      throw LuaError("invalid pattern capture")
    }
    captures[last] = .text(start..<place)
    if let end = try match(place, item) { return end }
    captures[last] = .open(start: start)
    return nil
  }

  /// Matches what an earlier capture has.
  private func repeated(_ place: Int, _ digit: UInt8) throws(LuaError) -> Int? {
    let index = Int(digit) - 0x31
    let range: Range<Int>
    switch captures.indices.contains(index) ? captures[index] : .open(start: 0) {
    case .open: throw LuaError("invalid capture index")
    case .place: return nil
    case .text(let found): range = found
    }
    guard text.count - place >= range.count,
      text[place..<place + range.count].elementsEqual(text[range])
    else { return nil }
    return place + range.count
  }

  // Items.

  private mutating func balanced(_ place: Int, _ item: Int) throws(LuaError) -> Int? {
    guard item + 1 < pattern.count else { throw LuaError("unbalanced pattern") }
    guard place < text.count, text[place] == pattern[item] else { return nil }
    var level = 1
    var next = place + 1
    while next < text.count {
      try noteStep()
      if text[next] == pattern[item + 1] {
        level -= 1
        if level == 0 { return next + 1 }
      } else if text[next] == pattern[item] {
        level += 1
      }
      next += 1
    }
    return nil
  }

  /// The position after a character, a class or a set.
  private func classEnd(_ item: Int) throws(LuaError) -> Int {
    switch pattern[item] {
    case UInt8(ascii: "%"):
      guard item + 1 < pattern.count else {
        throw LuaError("malformed pattern (ends with '%')")
      }
      return item + 2
    case UInt8(ascii: "["):
      var next = item + 1
      if self.item(next) == UInt8(ascii: "^") { next += 1 }
      repeat {
        guard next < pattern.count else { throw LuaError("malformed pattern (missing ']')") }
        let isEscape = pattern[next] == UInt8(ascii: "%")
        next += isEscape && next + 1 < pattern.count ? 2 : 1
      } while self.item(next) != UInt8(ascii: "]")
      return next + 1
    default: return item + 1
    }
  }

  private func isSingle(_ byte: UInt8, _ item: Int, _ end: Int) -> Bool {
    switch pattern[item] {
    case UInt8(ascii: "."): true
    case UInt8(ascii: "%"): Self.isInClass(byte, pattern[item + 1])
    case UInt8(ascii: "["): isInSet(byte, item, end)
    default: pattern[item] == byte
    }
  }

  private func isInSet(_ byte: UInt8, _ item: Int, _ end: Int) -> Bool {
    var next = item + 1
    let isMeant = self.item(next) != UInt8(ascii: "^")
    if !isMeant { next += 1 }
    while next < end - 1 {
      if pattern[next] == UInt8(ascii: "%") {
        if Self.isInClass(byte, self.item(next + 1)) { return isMeant }
        next += 2
      } else if self.item(next + 1) == UInt8(ascii: "-"), next + 2 < end - 1 {
        if pattern[next] <= byte, byte <= pattern[next + 2] { return isMeant }
        next += 3
      } else {
        if pattern[next] == byte { return isMeant }
        next += 1
      }
    }
    return !isMeant
  }

  private static func isInClass(_ byte: UInt8, _ name: UInt8) -> Bool {
    let isLetter = 0x41...0x5A ~= byte || 0x61...0x7A ~= byte
    let isDigit = 0x30...0x39 ~= byte
    let isIn: Bool
    switch name | 0x20 {
    case UInt8(ascii: "a"): isIn = isLetter
    case UInt8(ascii: "c"): isIn = byte < 0x20 || byte == 0x7F
    case UInt8(ascii: "d"): isIn = isDigit
    case UInt8(ascii: "l"): isIn = 0x61...0x7A ~= byte
    case UInt8(ascii: "p"): isIn = 0x21...0x7E ~= byte && !isLetter && !isDigit
    case UInt8(ascii: "s"): isIn = isSpace(byte)
    case UInt8(ascii: "u"): isIn = 0x41...0x5A ~= byte
    case UInt8(ascii: "w"): isIn = isLetter || isDigit
    case UInt8(ascii: "x"): isIn = isDigit || 0x61...0x66 ~= byte | 0x20
    case UInt8(ascii: "z"): isIn = byte == 0
    default: return name == byte
    }
    return isIn != (0x41...0x5A ~= name)
  }
}
