/// The errors that clients have got, by their first words, as INFO shows them.
package struct ErrorCounts: Sendable {
  /// Scripts can make errors with any first word. Of more words than this only the total is known.
  private static let wordsMax = 128
  private static let wordBytesMax = 32

  package private(set) var total: Int64 = 0
  private var words: [[UInt8]: Int64] = [:]

  mutating func add(_ text: some Collection<UInt8>) {
    total += 1
    let start = text.prefix(Self.wordBytesMax)
    // A text without a code, from a script, counts as ERR. A colon would end the name in INFO.
    let word =
      start.firstIndex(of: UInt8(ascii: " ")).map { end in
        start[..<end].map { $0 == UInt8(ascii: ":") ? UInt8(ascii: "_") : $0 }
      } ?? Array("ERR".utf8)
    if words[word] != nil || words.count < Self.wordsMax { words[word, default: 0] += 1 }
  }

  /// Counts the answer to one request, if it is an error.
  mutating func add(answer: [UInt8]) {
    guard answer.first == UInt8(ascii: "-") else { return }
    add(answer.dropFirst().prefix { $0 != UInt8(ascii: "\r") })
  }

  /// The numbers by word, sorted by the words.
  var sorted: [(word: String, count: Int64)] {
    words.map { (String(decoding: $0.key, as: UTF8.self), $0.value) }.sorted { $0 < $1 }
  }
}
