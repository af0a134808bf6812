import KVBalancing
import Testing

struct SpreadPlanTests {
  /// Shards 0 to 2 may move. A move is written as its shard and its target.
  @Test(
    arguments: [
      ([1, 1, 2, 3], [9_000, 8_000, 10, 0], [0, 3]),
      ([1, 2, 3, 3], [9_000, 10, 10, 0], []),
      ([1, 1, 2, 3], [9_000, 900, 0, 0], []),
      ([1, 1, 1, 3], [100, 100, 100, 0], []),
      ([1, 2, 2, 3], [90_000, 4_000, 4_000, 0], [1, 3]),
      ([1, 2, 3, 1], [5_000, 0, 600, 9_000], [0, 2]),
    ] as [([UInt32], [Double], [Int])])
  func onlyAMoveThatHelpsMuchIsMade(owners: [UInt32], costs: [Double], expected: [Int]) {
    let move = SpreadPlan.move(
      of: [0, 1, 2], owners: owners, costs: costs, groups: [1, 2, 3].map { Placement.Group($0) })
    #expect(move.map { [$0.shard, Int($0.to)] } ?? [] == expected)
  }

  @Test func aShardThatDoesNotFitStays() {
    let move = SpreadPlan.move(
      of: [0, 1, 2], owners: [1, 1, 1], costs: [9_000, 4_500, 4_000],
      groups: [1, 2].map { Placement.Group($0) }
    ) { shard, _ in shard != 0 }
    #expect(move?.shard == 1)
  }
}
