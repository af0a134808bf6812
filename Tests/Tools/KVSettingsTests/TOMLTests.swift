import KVSettings
import Testing

/// TOML 1.0 by the examples of its own specification, and mistakes with their places.
struct TOMLTests {
  private func read(_ text: String) -> ConfigDocument { ConfigDocument(toml: Array(text.utf8)) }

  /// The values as text, in one line: `a=1 t=(b="x")`.
  private func summary(_ text: String) -> String {
    let document = read(text)
    if let problem = document.problems.first { return "\(problem.position) \(problem.message)" }
    return summary(document.entries)
  }

  private func summary(_ entries: [ConfigEntry]) -> String {
    entries.map { "\($0.key)=\(summary($0.value))" }.joined(separator: " ")
  }

  private func summary(_ value: ConfigValue) -> String {
    switch value.content {
    case .string(let text): "\"\(text)\""
    case .word(let text): "word:\(text)"
    case .integer(let number): "\(number)"
    case .float(let number): "\(number)"
    case .boolean(let isOn): "\(isOn)"
    case .array(let values): "[" + values.map { summary($0) }.joined(separator: ",") + "]"
    case .table(let entries): "(" + summary(entries) + ")"
    }
  }

  @Test(arguments: [
    ("a = 1 # one", "a=1"), ("", ""), ("a=+1_000\nb=-0", "a=1000 b=0"),
    ("a=0xDEAD_beef\nb=0o755\nc=0b11010110", "a=3735928559 b=493 c=214"),
    ("a=3.14\nb=5e+22\nc=-inf\nd=1_0.5E-1", "a=3.14 b=5e+22 c=-inf d=1.05"),
    ("a=true\nb=false", "a=true b=false"),
    ("a=1979-05-27 07:32:00Z\nb=1979-05-27", "a=word:1979-05-27 07:32:00Z b=word:1979-05-27"),
    ("a=\"\\u00e9\\t\\\"\"\nb='C:\\x'", "a=\"é\t\"\" b=\"C:\\x\""),
    ("a=\"\"\"\none \\\n   two\"\"\"", "a=\"one two\""), ("a='''\nit's\n'''", "a=\"it's\n\""),
    ("a=\"\"\"x\"\"\"\"\"", "a=\"x\"\"\""), ("a=[1, # c\n [2,3],\n]", "a=[1,[2,3]]"),
    ("a={b=1, c.d=2}", "a=(b=1 c=(d=2))"), ("a.b.c=1\na.b.d=2", "a=(b=(c=1 d=2))"),
    ("[a.b]\nc=1\n[a]\nd=2", "a=(b=(c=1) d=2)"),
    ("[[p]]\na=1\n[[p]]\n[p.q]\nb=2", "p=[(a=1),(q=(b=2))]"),
    ("\"a b\" . 'c'=1\n1=2", "a b=(c=1) 1=2"),
  ])
  func valuesAreRead(_ text: String, _ expected: String) {
    #expect(summary(text) == expected)
  }

  @Test func valuesWithoutQuotesAreWords() {
    #expect(summary("a = 30s\nb = 30 s # c\nc = on") == "a=word:30s b=word:30 s c=word:on")
    #expect(summary("a = [h:1, 2s]\nb = /var/lib/x") == "a=[word:h:1,word:2s] b=word:/var/lib/x")
    #expect(
      summary("a = 0123\nb = 2025-02-29\nc = 1__0") == "a=word:0123 b=word:2025-02-29 c=word:1__0")
  }

  @Test(arguments: [
    ("a = ", "1:5 found the end of the file, expected a value"),
    ("a 1", "1:3 found '1', expected '='"),
    ("a = 1\n = 2", "2:2 found '=', expected a name"),
    ("é = 1", "1:1 found 'é', expected a name"),
    ("a = 'x", "1:5 the text that begins here does not end"),
    ("a = \"é\" x", "1:9 found 'x', expected the end of the line"),
    ("a = \"\\y\"", "1:6 '\\' begins an escape"), ("a = \"\\ud800\"", "1:6 \\u takes 4"),
    ("a = [1\nb = 2", "2:1 found 'b', expected ',' or ']'"),
    ("a = 1\na = 2", "2:1 'a' is already set at 1:1"),
    ("[a]\n[b]\n[a]", "3:2 'a' already exists at 1:2"),
    ("a = 1\n[a.b]", "2:2 'a' is already a value"),
    ("[a]\n[b]\nc = 99999999999999999999", "3:5 the number 99999999999999999999 is too large"),
    ("a = “x”", "1:5 found U+201C, a typographic quote: type \""),
    ("a\u{A0}= 1", "1:2 found U+00A0, a no-break space: type a space"),
    ("a–b = 1", "1:2 found U+2013, a typographic dash: type -"),
    ("a = x#y", "1:6 '#' begins a comment"),
    ("a = b = c", "1:7 found '=', expected the end of the value"),
    ("# \u{7}", "1:3 the control character U+0007 is not allowed in a comment"),
    ("a = {b = 1\n}", "1:11 found a line end, expected ',' or '}'"),
  ])
  func mistakesHaveTheirPlace(_ text: String, _ expected: String) {
    let found = summary(text)
    #expect(found.hasPrefix(expected), "\(found)")
  }

  @Test func allMistakesAreFoundAtOnce() {
    let document = read(
      "a = 1\nb 2\nc = 3\nd = [1 2 \"x\",\n  \"y\",\n]\ne = 5\nf = \"\n[g\nh = 1\n[i]\nj = 1")
    #expect(document.problems.map(\.position.line) == [2, 4, 8, 9])
    #expect(summary(document.entries) == "a=1 c=3 e=5 i=(j=1)")
  }

  @Test func aFileIsReadInEveryEncodingAndWithEveryLineEnd() {
    let text = "[a]\nb = \"é\"\nc = 1\n"
    let expected = read(text)
    #expect(expected.problems == [] && expected.entries.count == 1)
    for ending in ["\r\n", "\r"] {
      let other = text.replacing("\n", with: ending)
      #expect(read(other) == expected)
      let little: [UInt8] =
        [0xFF, 0xFE] + other.utf16.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] }
      let big: [UInt8] = [0xFE, 0xFF] + other.utf16.flatMap { [UInt8($0 >> 8), UInt8($0 & 0xFF)] }
      for bytes in [little, big, [0xEF, 0xBB, 0xBF] + Array(other.utf8)] {
        #expect(ConfigDocument(toml: bytes) == expected)
      }
    }
    let latin = ConfigDocument(toml: Array("a = 1\nb = \"".utf8) + [0xE9, 0x22])
    #expect(latin.problems.map(\.position) == [TextPosition(line: 2, column: 6)])
    let unmarked = ConfigDocument(toml: Array("a = 1".utf8).flatMap { [$0, 0] })
    #expect(unmarked.problems.first?.message.contains("UTF-16") == true)
  }

  @Test func sizeAndNestingHaveLimits() {
    let large = ConfigDocument(toml: [UInt8](repeating: 0x23, count: ConfigLimits.fileBytesMax + 1))
    #expect(large.problems.first?.message.contains("at most 1048576 bytes") == true)
    for opening in ["[", "{a=", "[{a="] {
      let deep = "a = " + String(repeating: opening, count: 100_000)
      #expect(read(deep).problems.first?.message.contains("more than 32 nested brackets") == true)
      #expect(ConfigDocument(json: Array("{\"a\":\(deep.dropFirst(4))".utf8)).problems.count == 1)
    }
    let dotted = String(repeating: "a.", count: 100_000) + "a = 1"
    #expect(read(dotted).problems.first?.message.contains("32 parts") == true)
    #expect(
      read(String(repeating: "?\n", count: 1_000)).problems.count == ConfigLimits.problemsMax + 1)
  }

  @Test func jsonBecomesTheSameValues() {
    let json = ConfigDocument(
      json: Array("{\"a\": {\"b\": [1, 2.5, true, \"\\ud83d\\ude00\\/\"]},\n \"c\": {}}\n".utf8))
    #expect(json.problems == [])
    #expect(summary(json.entries) == "a=(b=[1,2.5,true,\"😀/\"]) c=()")
    for (text, place) in [
      ("{\"a\": 1,}", "1:9"), ("{\"a\": 01}", "1:7"), ("{\"a\": on}", "1:7"),
      ("{\"a\":1} x", "1:9"),
      ("{\"a\":1,\n\"a\":2}", "2:1"), ("[1]", "1:1"), ("{'a':1}", "1:2"), ("", "1:1"),
      ("{\"a\":null}", "1:6"),
    ] {
      #expect(
        ConfigDocument(json: Array(text.utf8)).problems.map { "\($0.position)" } == [place],
        "\(text)")
    }
  }
}
