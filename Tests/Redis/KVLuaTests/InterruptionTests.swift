import Testing

/// Scripts that the server interrupts with an error, because they need a key of another group.
@Suite(.enabled(if: Bench.hasLua)) struct InterruptionTests {
  @Test(
    .timeLimit(.minutes(1)),
    arguments: [
      "while redis.pcall('lpop', 'far') do end",
      "while not pcall(redis.call, 'lpop', 'far') do end",
      "redis.pcall('lpop', 'far') while true do end",
    ])
  func catchingTheErrorDoesNotHelp(_ script: String) throws {
    var bench = try Bench(shards: 0)
    _ = bench.eval(script)
    #expect(bench.run.needsOtherGroups)
  }

  @Test func aKilledScriptDoesNotRunAgain() throws {
    var bench = try Bench(shards: 0)
    bench.stop.stop(1)
    #expect(bench.eval("while redis.pcall('lpop', 'far') do end").contains("SCRIPT KILL"))
    #expect(!bench.run.needsOtherGroups)
  }
}
