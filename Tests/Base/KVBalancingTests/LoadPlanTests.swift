import KVBalancing
import KVBasics
import Testing

struct LoadPlanTests {
  private func groups(_ weights: UInt32...) -> [Placement.Group] {
    weights.enumerated().map { Placement.Group(UInt32($0.offset + 1), weight: $0.element) }
  }

  @Test func theShardThatBringsTwoGroupsNearestMoves() {
    let moves = LoadPlan.moves(
      owners: [1, 1, 1, 2, 2], loads: [5_000, 2_000, 1_000, 2_000, 0], groups: groups(1, 1))
    #expect(
      moves.map { [$0.shard, Int($0.from), Int($0.to)] } == [[1, 1, 2], [2, 1, 2]]
        || moves.map(\.shard) == [1])
    #expect(
      moves.first?.reason
        == "group 1 has 1.60 times its share of the load, 25 % of it by this shard, and group 2"
        + " 0.40 times")
  }

  @Test func nothingMovesNearTheSharesOrWhenItIsQuiet() {
    let owners: [UInt32] = [1, 1, 2, 2]
    let even = LoadPlan.moves(
      owners: owners, loads: [600, 600, 500, 500], groups: groups(1, 1))
    #expect(even.isEmpty)
    let quiet: [Double] = [200, 200, 10, 10]
    #expect(LoadPlan.moves(owners: owners, loads: quiet, groups: groups(1, 1)).isEmpty)
    let asked = LoadPlan.moves(
      owners: owners, loads: quiet, groups: groups(1, 1), rules: .thorough)
    #expect(asked.count == 1)
    for rules in [LoadPlan.Rules(), .thorough] {
      #expect(
        LoadPlan.moves(
          owners: owners, loads: [0, 0, 0, 0], groups: groups(1, 1), rules: rules
        ).isEmpty)
      #expect(LoadPlan.moves(owners: owners, loads: quiet, groups: [], rules: rules).isEmpty)
    }
  }

  @Test func groupsWithoutWeightGetNothing() {
    let moves = LoadPlan.moves(
      owners: [1, 1, 1, 1], loads: [1_000, 1_000, 1_000, 1_000], groups: groups(1, 0, 1))
    #expect(moves.count == 2 && moves.allSatisfy { $0.to == 3 })
  }

  /// Whatever the loads: no move heats a group that was cooler above the limit, none is a shard's
  /// second, and the hottest group never gets hotter.
  @Test func noMoveMakesAnythingWorse() {
    for seed in 0..<500 as Range<UInt64> {
      var random = SeededGenerator(seed: seed)
      let count = random.next(in: 1...6)
      let members = (1...count).map {
        Placement.Group(UInt32($0), weight: UInt32(random.next(in: 0...3)))
      }
      var owners = (0..<random.next(in: 1...64)).map { _ in UInt32(random.next(in: 1...count)) }
      let loads = owners.map { _ in Double(random.next(in: 0...(random.chance(0.1) ? 9_000 : 500)))
      }
      let moves = LoadPlan.moves(owners: owners, loads: loads, groups: members)
      #expect(moves.count <= 8 && Set(moves.map(\.shard)).count == moves.count, "seed \(seed)")
      let whole = zip(owners, loads).filter { owner, _ in members[Int(owner) - 1].weight > 0 }
        .reduce(0) { $0 + $1.1 }
      let weights = members.reduce(0) { $0 + Double($1.weight) }
      func ratio(_ group: UInt32) -> Double {
        let load = zip(owners, loads).filter { $0.0 == group }.reduce(0) { $0 + $1.1 }
        return load / whole / Double(members[Int(group) - 1].weight) * weights
      }
      for move in moves {
        #expect(owners[move.shard] == move.from)
        let before = ratio(move.from)
        owners[move.shard] = move.to
        #expect(ratio(move.to) <= 1.1 + 1e-9 && ratio(move.to) < before, "seed \(seed)")
      }
    }
  }
}
