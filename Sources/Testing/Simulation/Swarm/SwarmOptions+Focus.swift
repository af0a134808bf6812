import Basics

extension SwarmOptions {
  /// What only some seeds use, unless it is asked for.
  package enum Focus: String, CaseIterable, Sendable {
    case parts, transactions

    /// The focus with which to search for a planted bug; `nil`: it needs none.
    package init?(toFind bug: PlantedBugs) {
      let needsTransactions = PlantedBugs.inTransactions.union(.aroundTransactions).contains(bug)
      guard bug == .snapshotWithoutParts || needsTransactions else {
        return nil
      }
      self = bug == .snapshotWithoutParts ? .parts : .transactions
    }
  }

  /// Spreads the keys over several groups, and spends the time of a run on transactions.
  mutating func focusOnTransactions(_ generator: inout SeededGenerator) {
    if groups.count == 1 { groups.append(3) }
    (shardCount, thinkTime) = (max(4, shardCount), 200...600)
    (transactors, transactionPause) = (generator.next(in: 3...6), generator.next(in: 5...60))
    transactionKeys = generator.next(in: 3...8)
    // Otherwise most of the run would be over before the last group is upgraded.
    upgradePause /= 8
    if controlPause == 0, generator.chance(0.5) { controlPause = 1_000 }
    transactionStrikePause = generator.chance(0.8) ? generator.next(in: 1_500...3_500) : 0
    conditions.repetition = generator.chance(0.5) ? 0.3 : 0
    guard generator.chance(0.7) else { return }
    // With all kinds of faults, few transactions get as far as their commit.
    (massCrashPause, partitionPause, graphPause, flapPause, stopPause) = (0, 0, 0, 0, 0)
    (syncStallPause, syncFailurePause, fullDiskPause, damagePause) = (0, 0, 0, 0)
    (misdirectPause, wipePause, drainPause, crashPause, operators) = (0, 0, 0, 0, 0)
    (changesMembers, replacesItself, losesGroup, putsBackCopies) = (false, false, false, false)
    controllers = 1
    (strikeChance, candidateStrikeChance, memberStrikeChance) = (strikeChance / 2, 0, 0)
    (conditions.loss, conditions.holding) = (conditions.loss / 10, conditions.holding / 10)
    (conditions.breaking, conditions.corruption) = (conditions.breaking / 10, 0)
    guard generator.chance(0.2) else {
      servesRedis = upgradePause == 0
      return
    }
    (freezesCoordinators, transactionStrikePause) = (true, 3_500)
    (groups, transactionKeys, conditions.loss) = ([3, 3], 4, 0)
  }
}
