import KVBasics
import Testing

@testable import KVLua

/// Searches with patterns: the server's own give what Lua's give, for random patterns.
@Suite(.enabled(if: Bench.hasLua)) struct PatternTests {
  private static let parts = [
    "a", "b", ".", "%a", "%d", "%W", "[ab]", "[^a]", "[a-c%d]", "(", ")", "()", "%1", "%b()",
    "%f[%a]",
    "*", "+", "-", "?", "^", "$", "%", "[", "%%", "]", " ",
  ]

  @Test(arguments: 1...4 as ClosedRange<UInt64>)
  func searchesAreThoseOfLua(_ seed: UInt64) throws {
    var random = SeededGenerator(seed: seed)
    let original = LuaState(bytesMax: 64 << 20, constants: [])
    var bench = try Bench()
    for _ in 0..<500 {
      let pattern = (0..<random.next(in: 1...6)).map { _ in
        Self.parts[random.next(in: 0..<Self.parts.count)]
      }.joined()
      let text = (0..<random.next(in: 0...8)).map { _ in
        ["a", "b", "c", "1", " ", "(", ")"][random.next(in: 0..<7)]
      }.joined()
      let start = random.next(in: -3...4)
      for call in [
        "string.find('\(text)', '\(pattern)', \(start))", "string.match('\(text)', '\(pattern)')",
        "string.gsub('\(text)', '\(pattern)', '<%0>')",
        "string.gsub('\(text)', '\(pattern)', function(a, b) return b end)",
      ] {
        let script = """
          local function show(...)
            local t = {...}
            for i = 1, select('#', ...) do t[i] = tostring(t[i]) end
            return table.concat(t, ',')
          end
          return show(pcall(function() return \(call) end))
          """
        let expected = Self.run(script, original)
        let found = bench.eval(script)
        guard Self.plain(found) == Self.plain("'\(expected)'") else {
          Issue.record("\(call) gives \(found) and not \(expected)")
          return
        }
      }
    }
  }

  /// The result of Lua itself, without the server's functions.
  private static func run(_ script: String, _ state: LuaState) -> String {
    if let problem = state.compile(Array(script.utf8), name: "@user_script") { return problem }
    _ = state.call(handler: 0, { _, _ in 0 }, mustStop: { false })
    defer { state.library.setTop(state.main, 0) }
    return String(decoding: state.text(at: -1, state.main), as: UTF8.self)
  }

  /// Without the place and the exact words of errors.
  private static func plain(_ text: String) -> String {
    text.hasPrefix("'false,") ? "an error" : text
  }
}
