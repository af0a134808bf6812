import KVBasics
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

  /// The comparisons with Redis try every command on keys.
  @Test func eachCommandHasATemplate() {
    let names = [
      "strings", "bitmaps", "keys", "dumps", "hashes", "lists", "sets", "sorted", "streams",
      "places", "estimates", "sorting", "blocking", "scripts", "databases", "newest",
    ]
    var generator = CommandGenerator(random: SeededGenerator(seed: 1), now: 0, names: names)
    var missing = Set(CommandTable.standard.commands.filter(\.isOnKeys).map(\.name))
    for _ in 0..<20_000 {
      missing.remove(String(decoding: generator.next()[0], as: UTF8.self).lowercased())
    }
    #expect(missing == [])
  }
}
