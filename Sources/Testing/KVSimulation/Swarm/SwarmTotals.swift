import KVNode

/// What is counted in a run, in the order of the output.
package enum SwarmCount: Int, CaseIterable, Sendable {
  case events, turns, operations, unknownOutcomes, unavailable, commands, leaderChanges
  case configurations, shardMoves, quorumChecks
  // Successful changes of groups and shards.
  case joins, leaves, moves, weights, policies, drains, undrains, rebalances
  case rivalsDone, rivalsRefused
  case crashes, powerCuts, massCrashes, struckLeaders, lostWrites, tornWrites
  case partitions, oneWayPartitions, stops, clockSteps, clockLeaps, syncStalls, syncFailures
  case connections, refusedConnections, brokenConnections, frames, lostFrames, duplicatedFrames
  case heldFrames, corruptedFrames, splitDeliveries, cutOffDeliveries
  case linkGraphs, flappingLinks, driftingClocks
  /// Processes that ended or could not start because their disk was full.
  case fullDiskStops
  /// How often a journal's thread waited for disk space.
  case waitsForRoom
  case backgroundStalls
  /// Disks that were damaged, and how many of them the process refused.
  case flippedBits, cutOffFiles, damagedDisks, refusedDisks
  /// Runs in which a core healed first.
  case healedCores
  /// Slow followers that caught up by a snapshot while a client wrote.
  case slowFollowers
  case memoryShortages, evictedKeys
  /// Chunks of moving shards that were in the log more than once.
  case repeatedChunks
  /// Shards that were copied while another group served them, and copies that were given up.
  case copies, copiesGivenUp
  /// Groups that used the newest features after an upgrade during the run, and appends that were
  /// transactions.
  case upgradedGroups, transactions
  /// Committed operations on the keys of transactions over several groups.
  case checkedTransactions
  /// Backups of one moment whose keys were checked, and flushes that were acknowledged.
  case checkedBackups, flushes
  /// Restores and imports that were compared with their source, and commands that did not succeed.
  case checkedTransfers, failedTransfers
  /// Backups that started again, restores that continued, and those that stored lost keys again.
  case restartedBackups, resumedRestores, repeatedRestores
  /// Faults that were aimed at such transactions, and requests about them that arrived twice.
  case struckTransactions, repeatedRequests
  /// Redis clients that left while they waited for elements, nodes that were asked before they had
  /// a log, and groups that left and were stopped while another one was down.
  case workersLeft, emptyNodesAsked, groupsRetired
  /// Fields of hashes that were found to have expired in time.
  case expiredFields
  /// Keys that Redis clients saw expire, leaders that were cut off while their clocks stood still,
  /// waiting clients that were served in their order, and listings of whole databases.
  case expiredKeys, frozenLeaders, orderedWaiters, listedDatabases
  /// In namespaces: checked events, watchers that lost their history, leases that ended in time.
  case watchedEvents, compactedWatchers, expiredLeases, restoredNamespaces
  /// Writes to namespaces that were in a log again, and transactions that were applied under a lock
  /// or refused without it.
  case repeatedWrites, fencedWrites, fencedOutWrites
  /// Data folders whose ids became known to their groups.
  case boundFolders
  case learnersAdded, learnersPromoted, jointMemberships, replicasRemoved, leadersRemoved
  case changesBegun, changesDone, changesRefused, changesInterrupted, changesResumed
  case replicasReplaced, transfersAsked, transfersDone, transfersRefused
  /// Careless commands, and how many of them succeeded.
  case blunders, blundersTaken
  /// Processes that were asked to end, and those that did.
  case stopsAsked, drained
  case struckChangers, struckCandidates
  /// Folders that were lost, and how often a process was refused because its folder was new or
  /// missing.
  case wipedFolders, wipedRefused, successions
  /// Writes that were stored at a wrong place.
  case misdirectedWrites
  /// Damaged disks on which a process started without harm, and those whose missing data it had to
  /// get from its group.
  case harmlessDamages, repairedDisks
  /// Runs that ended early, because a group lacked a voter for good while another voter was in
  /// doubt.
  case groupsLeftInDoubt
  /// Restored folders, groups with so many of them that writes may be lost, and lost writes.
  case foldersPutBack, groupsPutBack, writesLostToCopies
}

/// Counters of a part of a run, of one run or of many runs together: each ``SwarmCount``, and the
/// number of turns that took each ``RarePath``.
package struct SwarmTotals: Sendable {
  package static let names = SwarmCount.allCases.map { "\($0)" } + RarePath.allCases.map { "\($0)" }

  /// In the order of ``names``.
  package private(set) var values = Array(repeating: 0, count: names.count)

  package init() {}

  /// Reads counters in the order of ``names``; missing ones are 0.
  package init(values: [Int]) {
    for (place, value) in zip(self.values.indices, values) { self.values[place] = value }
  }

  package subscript(count: SwarmCount) -> Int {
    get { values[count.rawValue] }
    set { values[count.rawValue] = newValue }
  }

  package subscript(name: String) -> Int? {
    Self.names.firstIndex(of: name).map { values[$0] }
  }

  package mutating func add(_ other: SwarmTotals) {
    for place in values.indices { values[place] += other.values[place] }
  }

  mutating func add(rarePaths: [Int]) {
    add(SwarmTotals(values: SwarmCount.allCases.map { _ in 0 } + rarePaths))
  }
}

extension SwarmTotals: CustomStringConvertible {
  /// All counters, and the names of those that are 0.
  package var description: String {
    let fields = zip(Self.names, values)
    let never = fields.filter { $0.1 == 0 }.map(\.0)
    return fields.map { "\($0)=\($1)" }.joined(separator: " ")
      + " never=[\(never.joined(separator: ","))]"
  }
}
