import KVMachineSimulation
import KVMachines
import Testing

/// `shardkv-sim machines` runs many more seeds.
struct MachineRunTests {
  /// Each bug with a seed that finds it.
  static let finders: [(MachineBug, UInt64)] = [
    (.targetHasGroup, 4), (.ordersUnfenced, 7), (.changesNotCounted, 1), (.equalCostMoves, 1),
    (.leaderToUnsteady, 2), (.noSecondMove, 2), (.zonesBlockRepair, 24), (.reportRestartsDelay, 2),
    (.zonesIgnored, 1), (.noSpareRoom, 32), (.noLongerDelay, 11), (.lossesLowerGroups, 1),
    (.retiresByOldMembership, 3), (.majorityFounds, 2), (.idFromAddresses, 10), (.createsTwice, 25),
    (.waitsForControllers, 1), (.growsDuringUpgrade, 5),
  ]

  @Test func eachBugHasASeed() { #expect(Self.finders.map(\.0) == MachineBug.allCases) }

  /// In seed 1464 an order is late, and in 1746 two full machines must exchange replicas.
  @Test(arguments: Set(finders.map(\.1) + [3, 1_464, 1_746]).sorted())
  func machinesKeepTheRulesAndComeToRest(seed: UInt64) throws { try MachineRun(seed: seed).run() }

  @Test(arguments: finders)
  func aPlantedBugIsFound(bug: MachineBug, seed: UInt64) {
    #expect(throws: BrokenRule.self) { try MachineRun(seed: seed, bugs: [bug]).run() }
  }
}
