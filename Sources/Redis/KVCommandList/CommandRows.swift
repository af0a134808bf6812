import KVRESP

/// The rows of `commands.txt`, which explains their form. Clients need only the positions of keys
/// from them, and so do without the whole table of commands.
package enum CommandRows {
  /// The lines of each command and subcommand, without their indentation.
  package static func all() -> [[Substring]] {
    var rows: [[Substring]] = []
    for line in EmbeddedFiles.commands_txt.split(separator: "\n") where !line.hasPrefix("#") {
      if line.hasPrefix("  ") {
        rows[rows.count - 1].append(line.dropFirst(2))
      } else {
        rows.append([line])
      }
    }
    return rows
  }

  /// The keys of a command, in the order of its arguments; `nil`: it is not listed with keys.
  package static func keys(of command: [[UInt8]]) -> [[UInt8]]? {
    func name(words: Int) -> [UInt8] {
      command.prefix(words).joined(separator: "|".utf8).map(asciiLowercased)
    }
    guard let rules = keyRules[name(words: 1)] ?? keyRules[name(words: 2)] else { return nil }
    let request = RESPRequest(command)
    return rules.flatMap { $0.places(in: request) }.sorted().map { command[$0] }
  }

  private static let keyRules: [[UInt8]: [KeyRule]] = all().reduce(into: [:]) { found, row in
    let words = row[0].split(separator: " ")
    for parts in words.map({ $0.split(separator: ":") }) where parts.count == 2 {
      if let rule = KeyRule(parts[0].drop { $0 == "?" }) {
        found[Array(words[0].utf8), default: []].append(rule)
      }
    }
  }
}
