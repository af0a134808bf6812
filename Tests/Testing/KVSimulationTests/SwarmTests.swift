import KVBasics
import Testing

@testable import KVSimulation

/// Whole clusters, each for some virtual seconds: that the simulator repeats itself, and that it
/// sees what it must see.
struct SwarmTests {
  /// A small cluster whose nodes lose their power again and again.
  static func options(seed: UInt64, bugs: PlantedBugs = []) -> SwarmOptions {
    var options = SwarmOptions(seed: seed, seconds: 12, bugs: bugs)
    options.controllers = 1
    options.groups = [3]
    options.clients = 2
    options.thinkTime = 5...20
    options.crashPause = 400
    options.powerCutShare = 1
    options.massCrashPause = 0
    options.partitionPause = 0
    options.stopPause = 0
    options.syncStallPause = 0
    options.downTime = 100...500
    options.driftPPM = 0
    return options
  }

  @Test func aSeedRepeatsItsRunAndAnotherDoesNot() {
    let first = SwarmRun(Self.options(seed: 5)).run()
    let second = SwarmRun(Self.options(seed: 5)).run()
    let other = SwarmRun(Self.options(seed: 4)).run()
    #expect(first.failure == nil)
    #expect(other.failure == nil)
    #expect(first.traceHash == second.traceHash)
    #expect(first.totals.values == second.totals.values)
    #expect(first.traceHash != other.traceHash)
    #expect(first.totals[.operations] > 20)
    #expect(first.totals[.powerCuts] > 3)
  }

  @Test(arguments: [PlantedBug.replyBeforeDisk, .voteNotDurable])
  func brokenPromisesToTheDiskAreSeen(_ bug: PlantedBug) {
    let found = (1...5).contains { (seed: UInt64) in
      let result = SwarmRun(Self.options(seed: seed, bugs: [bug])).run()
      return result.failure?.kind == .wrongResult
    }
    #expect(found)
  }

  @Test(arguments: [false, true]) func aSlowFollowerMustCatchUp(isPlanted: Bool) {
    var options = Self.options(seed: 5, bugs: isPlanted ? [.snapshotsOutrunFollower] : [])
    (options.seconds, options.crashPause, options.conditions) = (4, 0, NetworkConditions())
    (options.changesMembers, options.operators, options.putsBackCopies) = (false, 0, false)
    (options.pieceBytes, options.sectionBytes, options.snapshotBytes) = (512, 2 << 10, 4 << 10)
    options.slowsFollower = true
    let result = SwarmRun(options).run()
    #expect(result.failure?.kind == (isPlanted ? .noProgress : nil))
    #expect(result.totals[.slowFollowers] == (isPlanted ? 0 : 1))
  }

  @Test func aFollowerIsSlowedAfterAShardHasMovedLate() {
    let result = SwarmRun(SwarmOptions(seed: 1_100_137, seconds: 20, focus: .transactions)).run()
    #expect(result.failure == nil && result.totals[.slowFollowers] == 1)
  }

  @Test func aGroupThatHasNotBegunKeepsAllReplicasInTheCore() {
    #expect(SwarmRun(SwarmOptions(seed: 1_210_332, seconds: 20)).run().failure == nil)
  }

  /// They leave before its start, or while it waits.
  @Test(arguments: [1_610_583, 1_630_858] as [UInt64])
  func aNewReplicaKnowsItsGroupAfterAllFirstMembersHaveLeft(seed: UInt64) {
    #expect(SwarmRun(SwarmOptions(seed: seed, seconds: 60)).run().failure == nil)
  }

  @Test func aLostReplicaIsRemovedAlthoughAnOperatorHasPromotedItsSuccessor() {
    #expect(SwarmRun(SwarmOptions(seed: 963_015, seconds: 60)).run().failure == nil)
  }

  @Test func nodesEvictAndRunShortOfMemoryUnderFaults() {
    var totals = SwarmTotals()
    for seed in 1...20 as ClosedRange<UInt64> where totals[.evictedKeys] == 0 {
      let result = SwarmRun(SwarmOptions(seed: seed, seconds: 20, focus: .memory)).run()
      #expect(result.failure == nil)
      for counter in [.memoryShortages, .evictedKeys] as [SwarmCount] {
        totals[counter] += result.totals[counter]
      }
    }
    #expect(totals[.memoryShortages] > 0 && totals[.evictedKeys] > 0)
  }

  /// Without other faults than copies that are put back.
  private func copies(seed: UInt64, bugs: PlantedBugs = []) -> SwarmResult {
    var options = Self.options(seed: seed, bugs: bugs)
    options.groups = [seed % 3 == 0 ? 5 : 3]
    options.conditions = NetworkConditions()
    (options.crashPause, options.changesMembers, options.operators) = (3_000, false, 0)
    (options.wipePause, options.drainPause, options.damagePause) = (0, 0, 0)
    (options.misdirectPause, options.losesGroup) = (0, false)
    (options.copyPause, options.putsBackCopies) = (500, true)
    return SwarmRun(options).run()
  }

  @Test func whatCopiesLoseIsTold() {
    var totals = SwarmTotals()
    // Only some runs lose a write, and which ones depends on every timeout.
    for seed: UInt64 in 1...60 where seed <= 12 || totals["writesLostToCopies"] ?? 0 == 0 {
      let result = copies(seed: seed)
      #expect(result.failure == nil, "seed \(seed)")
      totals.add(result.totals)
    }
    for name in ["foldersPutBack", "groupsPutBack", "writesLostToCopies", "beganFromCopies"] {
      #expect(totals[name] ?? 0 > 0, "\(name)")
    }
  }

  @Test func aCopyThatIsTakenForTheOriginalIsSeen() {
    let found = (1...12).contains { copies(seed: $0, bugs: [.copiedFolderVotes]).failure != nil }
    #expect(found)
  }

  /// Two administrators move the only shard to and fro, faster than its tiny chunks can follow, so
  /// that groups lack many configurations when all is well: of one run writes would be given up
  /// after the usual time, of the other rest.
  @Test(arguments: [16, 4] as [UInt64])
  func groupsThatAreFarBehindHaveTimeToCatchUp(_ seed: UInt64) {
    var options = SwarmOptions(seed: seed, seconds: 40)
    options.controllers = 1
    (options.groups, options.shardCount) = ([1, 1, 1], 1)
    (options.clients, options.keys, options.valueBytes) = (2, 12, 1_500...2_000)
    options.thinkTime = 5...20
    options.conditions = NetworkConditions()
    (options.crashPause, options.massCrashPause) = (0, 0)
    (options.partitionPause, options.stopPause) = (0, 0)
    (options.misdirectPause, options.damagePause) = (0, 0)
    (options.changesMembers, options.operators) = (false, 0)
    (options.wipePause, options.drainPause) = (0, 0)
    (options.healsCore, options.losesGroup) = (false, false)
    (options.movesOneShard, options.controlPause, options.rivalPause) = (true, 300, 100)
    let result = SwarmRun(options).run()
    #expect(result.failure == nil)
    #expect(result.totals["configurations"] ?? 0 > 30)
  }

  /// One replica misses some writes, and the two that have them are damaged. Random faults have
  /// such an outcome in one of several thousand runs.
  @Test func aGroupWaitsForAnOperatorIfOnlyADamagedLogIsLongEnough() {
    // Most damage is harmless, or keeps a replica from starting.
    let isFound = (1...200 as ClosedRange<UInt64>).contains { seed in
      var options = SwarmOptions(seed: 981_677, seconds: 12)
      (options.seed, options.conditions) = (seed, NetworkConditions())
      (options.crashPause, options.partitionPause, options.stopPause) = (0, 0, 0)
      (options.damagePause, options.fullDiskPause, options.flapPause) = (0, 0, 0)
      (options.strikeChance, options.candidateStrikeChance) = (0, 0)
      let run = SwarmRun(options)
      let hosts = run.cluster.replicas.filter { $0.group == 0 }.map(\.host)
      for (place, host) in hosts.enumerated() {
        run.simulator.after(place == 0 ? 1_000_000_000 : 7_000_000_000) { [unowned run] in
          run.simulator.crash(host, losesUnsynced: false, silently: false)
          if place > 0 { run.simulator.damage(host) }
        }
      }
      let result = run.run()
      guard !run.cluster.isStuck(0), run.cluster.hasOnlyDamagedCandidate(0) else { return false }
      #expect(result.failure == nil && result.totals[.groupsLeftInDoubt] == 1)
      return true
    }
    #expect(isFound)
  }

  /// In these seeds a replica's welcome is lost, and its connection stays open.
  @Test(arguments: [7, 69] as [UInt64]) func aWorkingLinkIsNotTakenForACutOne(seed: UInt64) {
    #expect(SwarmRun(SwarmOptions(seed: seed, seconds: 8)).run().failure == nil)
  }

  @Test func backupsAndFlushesAreChecked() {
    var totals = SwarmTotals()
    for seed in 6...11 as ClosedRange<UInt64> {
      let result = SwarmRun(SwarmOptions(seed: seed, seconds: 8, focus: .transactions)).run()
      #expect(result.failure == nil, "seed \(seed)")
      for count in [SwarmCount.checkedBackups, .flushes] { totals[count] += result.totals[count] }
    }
    #expect(totals[.checkedBackups] > 0 && totals[.flushes] > 0)
  }

  @Test func countsAreCarriedByTheirNames() {
    var totals = SwarmTotals(values: Array(1...SwarmTotals.names.count))
    totals.add(totals)
    #expect(totals.values == (1...SwarmTotals.names.count).map { 2 * $0 })
    #expect(totals["events"] == 2)
    #expect(totals["no such count"] == nil)
    #expect(Set(SwarmTotals.names).count == SwarmTotals.names.count)
  }
}
