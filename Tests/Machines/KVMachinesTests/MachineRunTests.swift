import KVMachineSimulation
import KVMachines
import Testing

/// `shardkv-sim machines` runs many more seeds.
struct MachineRunTests {
  /// Bugs, each with a seed that finds it. No such seed is known for `ordersUnfenced` and
  /// `noSecondMove`.
  static let finders: [(MachineBug, UInt64)] = [
    (.targetHasGroup, 1), (.changesNotCounted, 1), (.equalCostMoves, 1), (.leaderToUnsteady, 2),
    (.zonesBlockRepair, 26), (.reportRestartsDelay, 2), (.zonesIgnored, 1), (.noSpareRoom, 29),
    (.noLongerDelay, 2), (.lossesLowerGroups, 1), (.retiresByOldMembership, 2),
    (.majorityFounds, 2), (.idFromAddresses, 1), (.createsTwice, 37), (.waitsForControllers, 2),
    (.growsDuringUpgrade, 5),
  ]

  @Test(arguments: Set(finders.map(\.1) + [3, 4]).sorted())
  func machinesKeepTheRulesAndComeToRest(seed: UInt64) throws { try MachineRun(seed: seed).run() }

  @Test(arguments: finders)
  func aPlantedBugIsFound(bug: MachineBug, seed: UInt64) {
    #expect(throws: BrokenRule.self) { try MachineRun(seed: seed, bugs: [bug]).run() }
  }
}
