import KVBasics

/// A fault of a parser that an input has shown.
package struct Finding: Error, CustomStringConvertible {
  package let description: String

  package init(description: String) { self.description = description }
}

/// Makes inputs and gives them to parsers. An input depends only on the seed and its number, in
/// every process.
package protocol InputPlayer {
  /// What the program does, for its help text.
  static var program: StaticString { get }
  static var summary: String { get }

  init(seed: UInt64)

  var seed: UInt64 { get }

  /// Plays one input. Throws the fault that it has shown.
  mutating func play(_ number: Int) throws(Finding)

  /// A readable description of an input.
  func text(of number: Int) -> String

  /// How often each outcome occurred, by name. Outcomes that never occurred are listed, too.
  var ends: [(name: String, count: Int)] { get }

  /// Additional lines for the end of a run.
  var remarks: [String] { get }
}

extension InputPlayer {
  /// The names of the outcomes that never occurred.
  package var missing: [String] { ends.filter { $0.count == 0 }.map(\.name) }

  /// The random generator of one input: first for making it, then for delivering it.
  package static func generator(seed: UInt64, number: Int) -> SeededGenerator {
    var root = SeededGenerator(seed: seed)
    return SeededGenerator(seed: root.next() &+ UInt64(bitPattern: Int64(number)))
  }
}

extension SeededGenerator {
  package mutating func element<Element>(of list: [Element]) -> Element {
    list[next(in: 0..<list.count)]
  }

  package mutating func bytes(_ count: Int) -> [UInt8] {
    (0..<count).map { _ in UInt8(next(in: 0...255)) }
  }
}
