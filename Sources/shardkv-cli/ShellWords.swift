import KVBasics

/// Splits a line into words like a shell: at whitespace, with '…', "…" and backslashes.
enum ShellWords {
  /// Throws if a quote is not closed.
  static func split(_ line: String) throws(Failure) -> [[UInt8]] {
    var words: [[UInt8]] = []
    /// `nil`: between words.
    var word: [UInt8]?
    var quote: UInt8?
    var rest = Array(line.utf8)[...]
    while let byte = rest.popFirst() {
      switch (byte, quote) {
      case (UInt8(ascii: "\\"), nil):
        guard let next = rest.popFirst() else { throw open("\\") }
        word = word ?? []
        word?.append(next)
      case (UInt8(ascii: "\\"), UInt8(ascii: "\"")):
        // In double quotes, a backslash before other characters is literal.
        let isEscape = rest.first.map { "\"\\$`".utf8.contains($0) } ?? false
        word?.append(isEscape ? rest.removeFirst() : byte)
      case (UInt8(ascii: "'"), nil), (UInt8(ascii: "\""), nil):
        quote = byte
        word = word ?? []
      case (byte, .some(byte)): quote = nil
      case (0x20, nil), (0x09, nil), (0x0A, nil), (0x0D, nil):
        if let end = word { words.append(end) }
        word = nil
      default:
        word = word ?? []
        word?.append(byte)
      }
    }
    if let quote { throw open(String(UnicodeScalar(quote))) }
    return words + [word].compactMap(\.self)
  }

  private static func open(_ mark: String) -> Failure {
    Failure(.usage, "nothing follows the last \(mark) of a command")
  }
}
