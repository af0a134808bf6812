import Glibc
import KVBasics

/// Random commands of Redis clients, after the templates in `Tests/System/redis/commands.txt`. The
/// first lines of that file explain the notation.
package struct CommandTemplates: Sendable {
  /// What a name stands for: a choice between sequences.
  private typealias Choice = [[Part]]

  private indirect enum Part: Sendable {
    /// The words that are chosen of a name.
    case name(String)
    /// One word.
    case word([Piece])
    case choice(Choice)
    /// The same up to so many times.
    case several(Part, most: Int)
  }

  private enum Piece: Sendable {
    case text([UInt8])
    case number(ClosedRange<Int64>)
    case name(String, times: ClosedRange<Int64>)
  }

  /// Gives the word for a capital letter.
  package typealias Given = (Character, inout SeededGenerator) -> [UInt8]

  private var choices: [String: Choice] = [:]

  /// The templates of this checkout.
  package static let standard: CommandTemplates = {
    let root = #filePath.split(separator: "/").dropLast(4).joined(separator: "/")
    let path = "/\(root)/Tests/System/redis/commands.txt"
    guard let file = fopen(path, "r") else { fatalError("\(path) cannot be read") }
    defer { fclose(file) }
    var bytes: [UInt8] = []
    while case let byte = getc(file), byte != EOF { bytes.append(UInt8(byte)) }
    return CommandTemplates(String(decoding: bytes, as: UTF8.self))
  }()

  package init(_ text: String) {
    var tokens: [String: [Substring]] = [:]
    var name = ""
    for line in text.split(separator: "\n") where !line.hasPrefix("#") {
      var words = line.split(separator: " ")
      if !line.hasPrefix(" ") {
        name = String(words[0])
        words.removeFirst(2)
      }
      tokens[name, default: []] += words
    }
    for (name, words) in tokens {
      var rest = words[...]
      choices[name] = Self.choice(&rest, Set(tokens.keys))
    }
  }

  /// Random words of this name.
  package func words(
    _ name: String, _ random: inout SeededGenerator, _ given: Given
  ) -> [[UInt8]] {
    var result: [[UInt8]] = []
    add(.name(name), to: &result, &random, given)
    return result
  }

  private func add(
    _ part: Part, to words: inout [[UInt8]], _ random: inout SeededGenerator, _ given: Given
  ) {
    switch part {
    case .name(let name):
      if let choice = choices[name] {
        add(.choice(choice), to: &words, &random, given)
      } else {
        words.append(given(Character(name), &random))
      }
    case .word(let pieces):
      words.append(pieces.flatMap { bytes($0, &random, given) })
    case .choice(let sequences):
      for part in random.element(of: sequences) { add(part, to: &words, &random, given) }
    case .several(let part, let most):
      for _ in 0..<random.next(in: 0...most) { add(part, to: &words, &random, given) }
    }
  }

  private func bytes(
    _ piece: Piece, _ random: inout SeededGenerator, _ given: Given
  ) -> [UInt8] {
    switch piece {
    case .text(let text): return text
    case .number(let range): return Array(String(Self.number(range, &random)).utf8)
    case .name(let name, let range):
      let times = Self.number(range, &random)
      guard choices[name] != nil || Self.isGiven(name) else {
        return (0..<times).flatMap { _ in name.utf8 }
      }
      return (0..<times).flatMap { _ in words(name, &random, given).joined() }
    }
  }

  /// All 64 bits can be in use.
  private static func number(
    _ range: ClosedRange<Int64>, _ random: inout SeededGenerator
  ) -> Int64 {
    let size = UInt64(bitPattern: range.upperBound &- range.lowerBound)
    let offset =
      size == .max ? random.next() : random.next().multipliedFullWidth(by: size + 1).high
    return range.lowerBound &+ Int64(bitPattern: offset)
  }

  private static func isGiven(_ name: some StringProtocol) -> Bool {
    name.count == 1 && name.allSatisfy { $0.isUppercase }
  }

  // MARK: Reading

  /// Reads up to the bracket that ends the choice.
  private static func choice(
    _ tokens: inout ArraySlice<Substring>, _ names: Set<String>
  ) -> Choice {
    var result: Choice = []
    while let first = tokens.first, !first.hasPrefix(")") {
      var weight = 1
      if first.hasSuffix(":"), let number = Int(first.dropLast()) {
        weight = number
        tokens.removeFirst()
      }
      var sequence: [Part] = []
      while let token = tokens.first, token != "|", !token.hasPrefix(")") {
        tokens.removeFirst()
        if token == "(" {
          let part = Part.choice(choice(&tokens, names))
          sequence.append(several(part, tokens.removeFirst().dropFirst()))
        } else {
          let ending = token.count > 1 && !token.dropLast().hasSuffix("\\") ? token.suffix(1) : ""
          let isRepeated = ending == "*" || ending == "?"
          let part = word(isRepeated ? token.dropLast() : token, names)
          sequence.append(isRepeated ? several(part, ending) : part)
        }
      }
      result += Array(repeating: sequence, count: weight)
      if tokens.first == "|" { tokens.removeFirst() }
    }
    return result
  }

  private static func several(_ part: Part, _ ending: Substring) -> Part {
    ending.isEmpty ? part : .several(part, most: ending == "*" ? 3 : 1)
  }

  private static func word(_ text: Substring, _ names: Set<String>) -> Part {
    if isGiven(text) || text.count == 1 && names.contains(String(text)) {
      return .name(String(text))
    }
    var pieces: [Piece] = []
    var rest = text
    while let first = rest.popFirst() {
      if first == "\\", let code = rest.popFirst() {
        pieces.append(.text(escape(code, &rest)))
      } else if first == "<", let end = rest.firstIndex(of: ">") {
        pieces.append(piece(rest[..<end]))
        rest = rest[end...].dropFirst()
      } else {
        pieces.append(.text(Array(first.utf8)))
      }
    }
    // A name alone can be several words.
    if pieces.count == 1, case .name(let name, 1...1) = pieces[0] { return .name(name) }
    return .word(pieces)
  }

  private static func escape(_ code: Character, _ rest: inout Substring) -> [UInt8] {
    switch code {
    case "s": return [0x20]
    case "e": return []
    case "r": return [0x0D]
    case "n": return [0x0A]
    case "0": return [0]
    case "x":
      let digits = rest.prefix(2)
      rest = rest.dropFirst(2)
      return [UInt8(digits, radix: 16) ?? 0]
    default: return Array(code.utf8)
    }
  }

  private static func piece(_ text: Substring) -> Piece {
    let parts = text.split(separator: "^")
    if parts.count == 2 { return .name(String(parts[0]), times: range(parts[1]) ?? 1...1) }
    return range(text).map { .number($0) } ?? .name(String(text), times: 1...1)
  }

  /// `LOW..HIGH` or a number.
  private static func range(_ text: Substring) -> ClosedRange<Int64>? {
    if let number = Int64(text) { return number...number }
    guard let dots = text.firstRange(of: ".."), let low = Int64(text[..<dots.lowerBound]),
      let high = Int64(text[dots.upperBound...])
    else { return nil }
    return low...high
  }
}
