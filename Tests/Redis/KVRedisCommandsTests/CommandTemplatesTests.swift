import KVBasics
import KVCommandList
import KVFuzzing
import Testing

@testable import KVRedisCommands

struct CommandTemplatesTests {
  private func lines(_ text: String, of name: String) -> Set<String> {
    var random = SeededGenerator(seed: 1)
    let templates = CommandTemplates(text)
    return Set(
      (0..<500).map { _ in
        templates.words(name, &random) { letter, _ in Array("key\(letter)".utf8) }
          .map { String(decoding: $0, as: UTF8.self) }.joined(separator: ",")
      })
  }

  @Test func theNotationIsRead() {
    let text = """
      # A comment.
      all =
        GET S | 3: SET S ( a\\s\\* | <n>-<z^3> )
        n?
      n = <-1..0>
      """
    #expect(
      lines(text, of: "all") == [
        "GET,keyS", "SET,keyS,a *", "SET,keyS,a *,-1", "SET,keyS,a *,0", "SET,keyS,-1-zzz",
        "SET,keyS,-1-zzz,-1", "SET,keyS,-1-zzz,0", "SET,keyS,0-zzz", "SET,keyS,0-zzz,-1",
        "SET,keyS,0-zzz,0",
      ])
  }

  private let names = [
    "strings", "bitmaps", "keys", "dumps", "hashes", "lists", "sets", "sorted", "streams",
    "places", "estimates", "sorting", "blocking", "scripts", "databases", "newest", "valkey",
  ]

  /// Clients route transactions without the table.
  @Test func theListAloneFindsTheSameKeys() {
    var generator = CommandGenerator(random: SeededGenerator(seed: 2), now: 0, names: names)
    let commands = (0..<20_000).compactMap { _ in KeyedCommand(generator.next()) }
    let different = commands.filter { CommandRows.keys(of: Array($0.arguments)) != Array($0.keys) }
    #expect(commands.count > 15_000)
    #expect(
      different.prefix(5).map { $0.arguments.map { String(decoding: $0, as: UTF8.self) } } == [])
  }

  /// The comparisons with Redis try every command on keys.
  @Test func eachCommandHasATemplate() {
    var generator = CommandGenerator(random: SeededGenerator(seed: 1), now: 0, names: names)
    var missing = Set(CommandTable.standard.commands.filter(\.isOnKeys).map(\.name))
    for _ in 0..<20_000 {
      missing.remove(String(decoding: generator.next()[0], as: UTF8.self).lowercased())
    }
    #expect(missing == [])
  }
}
