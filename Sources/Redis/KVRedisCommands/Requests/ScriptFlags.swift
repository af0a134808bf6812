/// The first line of a script can begin with `#!lua` and name flags.
package struct ScriptFlags: Sendable {
  /// The bytes of that line, without its end.
  package private(set) var lineCount = 0
  /// Whether the script has such a line, and is no library.
  package private(set) var areGiven = false
  /// Whether it has the flag `no-writes`.
  package private(set) var isReadOnly = false

  private static let others: Set = [
    "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys",
  ]

  /// Throws Redis' error if the line is invalid.
  package init(of text: [UInt8]) throws(CommandError) {
    guard text.starts(with: "#!".utf8) else { return }
    guard let end = text.firstIndex(of: 0x0A) else {
      throw CommandError("ERR Invalid script shebang")
    }
    let words = text[..<end].split(separator: 0x20).map { String(decoding: $0, as: UTF8.self) }
    guard words.first?.lowercased() == "#!lua" else {
      throw CommandError("ERR Unexpected engine in script shebang: \(words.first ?? "")")
    }
    (lineCount, areGiven) = (end, true)
    for word in words.dropFirst() {
      if word.hasPrefix("name=") {
        // A library, whose functions have flags of their own.
        areGiven = false
        continue
      }
      guard word.hasPrefix("flags=") else {
        throw CommandError("ERR Unknown lua shebang option: \(word)")
      }
      for flag in word.dropFirst(6).split(separator: ",") {
        if flag == "no-writes" {
          isReadOnly = true
        } else if !Self.others.contains(String(flag)) {
          throw CommandError("ERR Unexpected flag in script shebang: \(flag)")
        }
      }
    }
  }
}
