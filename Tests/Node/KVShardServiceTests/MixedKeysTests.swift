import KVBasics
import Testing

@testable import KVNodeFixtures
@testable import KVShardService

struct MixedKeysTests {
  /// A busy node has a turn every 100 µs, and must not give each of them a step.
  @Test func theSearchHasABudgetForEachSecond() throws {
    var group = try Group()
    try group.run("RPUSH b x")
    try group.run("MSET " + (0..<2_500).map { "b\($0) x" }.joined(separator: " "))
    var (search, now) = (MixedKeys(), UInt64(0))
    while !search.isDone {
      now += 100_000
      #expect(search.advance(group.machine, now: now) == nil)
    }
    #expect(100...101 ~= now / nanosecondsPerMillisecond)
  }
}
