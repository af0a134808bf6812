import KVMachineSimulation
import KVMachines
import Testing

/// `shardkv-sim machines` runs many more seeds.
struct MachineRunTests {
  /// Each bug with a seed that finds it.
  static let finders: [(MachineBug, UInt64)] = [
    (.targetHasGroup, 1), (.ordersUnfenced, 2), (.changesNotCounted, 1), (.equalCostMoves, 1),
    (.leaderToUnsteady, 26), (.noSecondMove, 5012), (.zonesBlockRepair, 17),
    (.reportRestartsDelay, 2),
    (.zonesIgnored, 2), (.noSpareRoom, 32), (.noLongerDelay, 9), (.lossesLowerGroups, 1),
    (.retiresByOldMembership, 2), (.majorityFounds, 6), (.idFromAddresses, 5), (.createsTwice, 5),
    (.waitsForControllers, 1), (.growsDuringUpgrade, 4), (.heardIsHealthy, 5), (.disksIgnored, 5),
    (.repairWaitsForTarget, 8), (.lossIsForgotten, 8), (.deletesAllRetired, 3),
    (.recoveriesUntold, 3), (.startsAtOnce, 3), (.cloneRuns, 2), (.noSecondStart, 12),
    (.recoveryUnnoticed, 3), (.rivalNeverYields, 5), (.formerMachinesForgotten, 9),
    (.everyRecoveryWins, 40), (.replacedStaysDown, 19), (.givenUpGroupStays, 9),
    (.removedMachinesForgotten, 37),
  ]

  @Test func eachBugHasASeed() { #expect(Self.finders.map(\.0) == MachineBug.allCases) }

  @Test(
    arguments: Set(
      finders.map(\.1) + [
        66, 156, 207, 1_464, 1_746, 11_733, 12_133, 12_300, 30_592, 30_809, 32_164, 32_692, 50_050,
        60_471,
      ]
    ).sorted()
  )
  func machinesKeepTheRulesAndComeToRest(seed: UInt64) throws { try MachineRun(seed: seed).run() }

  @Test(arguments: finders)
  func aPlantedBugIsFound(bug: MachineBug, seed: UInt64) {
    #expect(throws: BrokenRule.self) { try MachineRun(seed: seed, bugs: [bug]).run() }
  }
}
