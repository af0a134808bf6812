import KVBasics
import KVDataCommands
import KVNode
import KVServices
import KVSessions
import KVShardMap

/// The options of one run. Each seed draws its own mixture and leaves out most faults, so that the
/// others occur more often (swarm testing, Groce et al. 2012).
package struct SwarmOptions: Sendable {
  package var seed: UInt64
  /// The duration of the whole run in virtual seconds.
  package var seconds: Int
  package var bugs: PlantedBugs

  package var controllers = 3
  /// The number of replicas of each group.
  package var groups: [Int] = []
  package var shardCount = 10
  package var mapping = ShardLayout.Mapping.slots
  package var clients = 4
  package var keys = 5
  /// The pause between two operations of a client, in milliseconds.
  package var thinkTime = 5...50
  package var valueBytes = 1...20

  package var conditions = NetworkConditions()
  /// Each `…Pause` is the mean time between two faults of a kind, in milliseconds. 0: never.
  package var crashPause = 0
  package var powerCutShare = 0.5
  package var massCrashPause = 0
  /// The probability that a leader is crashed or cut off within milliseconds of its election.
  package var strikeChance = 0.0
  /// How long a process stays down, in milliseconds.
  package var downTime = 100...3_000
  package var partitionPause = 0
  package var partitionTime = 200...5_000
  package var oneWayShare = 0.0
  package var stopPause = 0
  package var stopTime = 50...4_000
  package var clockStepPause = 0
  /// The largest step of a wall clock, in milliseconds.
  package var clockStep = 5_000
  /// The time between moments when most clocks of a group are an hour ahead.
  package var clockLeapPause = 0
  package var driftPPM = 0
  package var syncStallPause = 0
  package var syncFailurePause = 0
  package var fullDiskPause = 0
  /// How long a disk stays full, in milliseconds.
  package var fullDiskTime = 200...5_000
  package var backgroundStallPause = 0
  package var damagePause = 0
  /// The time between two random sets of cut paths.
  package var graphPause = 0
  package var flapPause = 0
  /// Whether at first only a core of each group heals, which must work without the others.
  package var healsCore = false
  package var sync = 100_000...1_000_000

  package var snapshotBytes: UInt64 = 64 << 10
  package var segmentBytes = 64 << 10
  /// The most bytes in one message. Small values mean one entry a message, so that logs differ
  /// more.
  package var appendBytesMax = 1 << 20
  /// The mean time between two changes of the configuration, in milliseconds.
  package var controlPause = 0

  /// Whether leaders answer reads under a lease. This requires clocks whose speeds differ by no
  /// more than `clockDriftPercentMax`.
  package var leaseReads = false
  package var clockDriftPercentMax = 25
  /// The number of clients that read from any replica. They are the first ones.
  package var anywhereClients = 0
  /// The number of clients that leave a silent node after ``impatience`` milliseconds. They are the
  /// last ones, and reach a new leader while others are still connected to the old one.
  package var impatientClients = 0
  package var impatience = 100
  /// Whether a process that was stopped receives the waiting inputs in two parts.
  package var splitsMail = false
  /// The size of sections. Small values give many sections and chunks although there is little
  /// data.
  package var sectionBytes = 1 << 20
  package var pieceBytes = MachineLimits().pieceBytesMin
  /// The number of entries that are kept before a snapshot.
  package var retainedEntries = 16
  /// The mean time between two shortages of memory; 0: there are none, and no cache.
  var memoryPause = 0
  var storedLog = StoredLogOptions()
  /// The most sessions. Small values make the servers forget sessions early.
  package var sessionsMax = SessionLimits().sessionsMax
  package var sessionIdleMilliseconds = SessionLimits().idleMilliseconds
  /// Whether a session may be forgotten before its writes are complete: because there are too many,
  /// or because wrong clocks make it look unused for too long.
  package var forgetsSessions: Bool {
    clockLeapPause > 0 || sessionsMax != SessionLimits().sessionsMax
      || sessionIdleMilliseconds != SessionLimits().idleMilliseconds
      || (clockStepPause > 0 || driftPPM > 0) && 2 * clockStep >= Int(sessionIdleMilliseconds)
  }
  /// Whether one shard is moved back and forth.
  package var movesOneShard = false
  /// Whether a whole group is down at the end while the others continue.
  package var losesGroup = false
  /// Whether at the end a slow follower must catch up by a snapshot while a client writes.
  package var slowsFollower = false

  /// The probability that a candidate is crashed or cut off within milliseconds.
  package var candidateStrikeChance = 0.0
  /// The number of clients that wait for a silent node for ``patience`` milliseconds: long enough
  /// for a new leader with new entries. They are the first ones.
  package var patientClients = 0
  package var patience = 3_000
  /// Whether the clocks of leaders are as slow as allowed, and all others as fast as allowed.
  package var slowsLeaders = false
  /// The mean pause of a second administrator, in milliseconds: between two changes, and between
  /// reading a configuration and changing it.
  package var rivalPause = 0

  /// Whether operators send two careless commands at once.
  package var doublesBlunders = false

  /// Whether replicas are added, removed and replaced, and leaders transferred. Folders then have
  /// ids.
  package var changesMembers = false
  /// The number of operators for these changes, and the mean pause of each in milliseconds.
  package var operators = 0
  package var memberPause = 0
  /// The probability that a change of replicas is abandoned. Another operator may continue it.
  package var interruption = 0.0
  /// The probability that a leader is crashed or cut off when it has just begun a change.
  package var memberStrikeChance = 0.0
  /// The most entries that a learner may lack when it is promoted.
  package var promotionLagMax: UInt64 = 4_096
  /// The time between two processes that are asked to stop, as by SIGTERM.
  package var drainPause = 0
  /// The time between two lost folders.
  package var wipePause = 0
  /// Whether new replicas take the places of those that lost their folders, without an operator.
  package var replacesItself = false
  /// The time between two synced writes that are found at a wrong place.
  package var misdirectPause = 0

  /// The time between two copies of a group's folders. Some of them are restored later.
  package var copyPause = 0
  /// Whether so many folders of a group are restored at the end that writes may be lost.
  package var putsBackCopies = false

  /// Whether a thread writes and syncs the journal.
  package var syncsInThread = false
  /// The duration of one step of the background thread, in nanoseconds.
  package var background = 20_000...1_000_000
  /// The share of power cuts during a background step, among those during a sync or such a step.
  package var backgroundCutShare = 0.0
  /// Whether two snapshots are kept even if the folder is large.
  package var keepsTwoSnapshots = false
  /// The time between two checks of a process's files, in milliseconds. 0: never.
  package var scrubPause = 0
  package var receivedSectionsMax = NodeSettings().receivedSectionsMax

  /// The mean time between upgrades of two servers, in milliseconds. 0: all programs are new.
  package var upgradePause = 0
  /// The probability that a client sends an append as a transaction.
  package var transactionShare = 0.0
  /// The size of the parts of long commands, and the longest value that a copy of a shard does not
  /// divide; 0: as in real clusters.
  package var partBytes = 0
  /// The clients with transactions over any keys, their keys, and their mean pause in milliseconds.
  package var transactors = 0
  package var transactionKeys = 0
  package var transactionPause = 0
  /// The least time between two faults that are aimed at the steps of transactions.
  package var transactionStrikePause = 0
  /// Whether these faults mostly freeze leaders. Then some clients only read and wait long for a
  /// silent leader, while the others give up soon and continue with its successor.
  package var freezesCoordinators = false
  /// Whether the run ends with Redis clients: see ``SwarmRun/useRedisPorts()``.
  package var servesRedis = false
  /// Whether these only send pipelines and pops.
  var onlyPipelines = false
  /// The number of clients of the kind ``SwarmFieldClient``.
  package var fieldClients: Int = 0
  /// The numbers of clients of the kinds ``SwarmRedisReader`` and ``SwarmDatabaseClient``.
  var redisReaders = 0
  var databaseClients = 0
  /// The most bytes of a namespace's history; 0: no namespace is used.
  package var historyBytes: Int = 0

  package init(seed: UInt64, seconds: Int = 60, bugs: PlantedBugs = [], focus: Focus? = nil) {
    self.seed = seed
    self.seconds = seconds
    self.bugs = bugs
    var generator = SeededGenerator(seed: seed)
    drawCluster(&generator)
    drawNetwork(&generator)
    drawFaults(&generator)
    drawReads(&generator)
    drawMembers(&generator)
    drawExtremes(&generator)
    drawStrains(&generator)
    drawThreads(&generator)
    clockLeapPause = generator.chance(0.2) ? generator.next(in: 2_000...10_000) : 0
    copyPause = generator.chance(0.3) ? generator.next(in: 2_000...10_000) : 0
    putsBackCopies = !changesMembers && generator.chance(0.5)
    upgradePause = generator.chance(0.4) ? generator.next(in: 300...3_000) : 0
    transactionShare = generator.chance(0.5) ? 0.5 : 0
    replacesItself = changesMembers && generator.chance(0.5)
    if replacesItself, wipePause == 0 { wipePause = 5_000 }
    if generator.chance(0.3) || focus == .parts {
      partBytes = generator.next(in: 200...500)
      valueBytes = 1...max(valueBytes.upperBound, generator.next(in: 600...2_000))
    }
    if focus == .transactions {
      focusOnTransactions(&generator)
    } else if generator.chance(0.25) {
      (transactors, transactionKeys) = (generator.next(in: 2...5), generator.next(in: 3...12))
      transactionPause = generator.next(in: 10...150)
    }
    storedLog = StoredLogOptions(seed: seed)
    memoryPause = Self.drawMemoryPause(seed: seed, isCertain: focus == .memory)
    if focus == .storedLog { focusOnStoredLog() }
    if focus == .pipelines { focusOnPipelines() }
    if focus == .fields { focusOnFields() }
    if focus == .namespaces { focusOnNamespaces() }
    if focus == .followerReads { focusOnFollowerReads() }
    if focus == .databases { focusOnDatabases() }
    slowsFollower = Self.drawSlowFollower(seed: seed) && hasSlowSnapshots && !putsBackCopies
  }

  private mutating func drawThreads(_ generator: inout SeededGenerator) {
    syncsInThread = generator.chance(0.5)
    background =
      [1_000...10_000, 20_000...1_000_000, 1_000_000...20_000_000][generator.next(in: 0..<3)]
    backgroundCutShare = generator.chance(0.5) ? 0.5 : 0
    keepsTwoSnapshots = generator.chance(0.5)
    if generator.chance(0.3) { receivedSectionsMax = 1 }
    scrubPause = generator.chance(0.5) ? [500, 2_000, 10_000][generator.next(in: 0..<3)] : 0
  }

  private mutating func drawStrains(_ generator: inout SeededGenerator) {
    candidateStrikeChance = generator.chance(0.3) ? 0.4 : 0
    patientClients = generator.chance(0.4) ? generator.next(in: 1...clients) : 0
    rivalPause =
      controlPause > 0 && generator.chance(0.5) ? generator.next(in: 100...1_000) : 0
    doublesBlunders = generator.chance(0.5)
    if generator.chance(0.1) {
      // Snapshots have many sections and take so long to send that the log moves on in the
      // meantime.
      (pieceBytes, sectionBytes, retainedEntries) = (512, 1_100, 4)
      (snapshotBytes, clients, keys, valueBytes) = (1 << 10, 5, 12, 1...2_000)
      thinkTime = 2...6
      conditions.latency = 1_000_000...4_000_000
      sync = 1_000_000...20_000_000
      crashPause = generator.next(in: 1_000...3_000)
    } else if generator.chance(0.1) {
      // Leases end just in time, if they are correct.
      (driftPPM, slowsLeaders) = (200_000, true)
      clockDriftPercentMax = driftPercent
      (leaseReads, splitsMail) = (true, true)
      partitionPause = generator.next(in: 1_000...2_000)
      partitionTime = 600...2_000
      stopPause = generator.next(in: 500...2_000)
      stopTime = 400...900
    }
  }

  private mutating func drawExtremes(_ generator: inout SeededGenerator) {
    if generator.chance(0.3) {
      pieceBytes = 512
      (sectionBytes, retainedEntries) = [(1_100, 4), (2 << 10, 16)][generator.next(in: 0..<2)]
    }
    if generator.chance(0.3) {
      sessionsMax = generator.next(in: 1...4)
      if generator.chance(0.5) {
        sessionsMax = SessionLimits().sessionsMax
        sessionIdleMilliseconds = UInt64(generator.next(in: 300...3_000))
      }
    }
    movesOneShard = controlPause > 0 && generator.chance(0.3)
    losesGroup = groups.count > 2 && generator.chance(0.7)
  }

  private mutating func drawCluster(_ generator: inout SeededGenerator) {
    controllers = generator.chance(0.15) ? 1 : 3
    groups = (0..<generator.next(in: 1...3)).map { _ in
      [3, 3, 3, 3, 1, 5][generator.next(in: 0..<6)]
    }
    shardCount = [1, 2, 4, 10, 16][generator.next(in: 0..<5)]
    mapping = generator.chance(0.3) ? .firstByte : .slots
    clients = generator.next(in: 2...5)
    keys = generator.next(in: 2...8)
    let pause = [2, 10, 30, 100][generator.next(in: 0..<4)]
    appendBytesMax = [1, 200, 1 << 20][generator.next(in: 0..<3)]
    thinkTime = pause...(3 * pause)
    valueBytes = generator.chance(0.2) ? 1...2_000 : 1...20
    snapshotBytes = [1 << 10, 4 << 10, 16 << 10, 256 << 10][generator.next(in: 0..<4)]
    segmentBytes = [4 << 10, 16 << 10, 64 << 10, 256 << 10][generator.next(in: 0..<4)]
    if groups.count > 1, generator.chance(0.8) {
      controlPause = [300, 1_000, 3_000, 8_000][generator.next(in: 0..<4)]
    }
  }

  private mutating func drawNetwork(_ generator: inout SeededGenerator) {
    conditions.latency =
      [
        50_000...200_000, 100_000...1_000_000, 500_000...5_000_000, 100_000...30_000_000,
      ][generator.next(in: 0..<4)]
    func rate(_ generator: inout SeededGenerator, _ most: Double) -> Double {
      guard generator.chance(0.5) else { return 0 }
      return most * Double(generator.next(in: 1...100)) / 100
    }
    conditions.loss = rate(&generator, 0.3)
    conditions.duplication = rate(&generator, 0.5)
    conditions.holding = rate(&generator, 0.3)
    conditions.holdTime = 1_000_000...[20, 200, 2_000][generator.next(in: 0..<3)] * 1_000_000
    conditions.breaking = rate(&generator, 0.01)
    conditions.corruption = generator.chance(0.3) ? rate(&generator, 0.003) : 0
    conditions.splitting = [0, 0.02, 0.3][generator.next(in: 0..<3)]
    conditions.cutStyle = NetworkConditions.CutStyle.allCases[generator.next(in: 0..<3)]
  }

  private mutating func drawMembers(_ generator: inout SeededGenerator) {
    func pause(_ generator: inout SeededGenerator, _ chance: Double, _ range: ClosedRange<Int>)
      -> Int
    {
      generator.chance(chance) ? generator.next(in: range) : 0
    }
    misdirectPause = pause(&generator, 0.2, 5_000...20_000)
    changesMembers = generator.chance(0.5)
    guard changesMembers else { return }
    operators = generator.next(in: 1...3)
    memberPause = [500, 2_000, 5_000][generator.next(in: 0..<3)]
    interruption = generator.chance(0.6) ? 0.4 : 0
    memberStrikeChance = generator.chance(0.4) ? 0.4 : 0
    promotionLagMax = [4, 50, 4_096][generator.next(in: 0..<3)]
    drainPause = pause(&generator, 0.4, 2_000...10_000)
    wipePause = pause(&generator, 0.5, 3_000...15_000)
  }

  private mutating func drawFaults(_ generator: inout SeededGenerator) {
    func pause(_ generator: inout SeededGenerator, _ chance: Double, _ range: ClosedRange<Int>)
      -> Int
    {
      generator.chance(chance) ? generator.next(in: range) : 0
    }
    crashPause = pause(&generator, 0.6, 500...10_000)
    powerCutShare = [0, 0.5, 1][generator.next(in: 0..<3)]
    massCrashPause = pause(&generator, 0.3, 5_000...20_000)
    strikeChance = generator.chance(0.3) ? 0.6 : 0
    partitionPause = pause(&generator, 0.6, 1_000...10_000)
    oneWayShare = [0, 0.3, 1][generator.next(in: 0..<3)]
    stopPause = pause(&generator, 0.4, 1_000...10_000)
    clockStepPause = pause(&generator, 0.3, 1_000...10_000)
    clockStep = [200, 5_000, 3_600_000][generator.next(in: 0..<3)]
    driftPPM = generator.chance(0.4) ? [100, 50_000, 200_000][generator.next(in: 0..<3)] : 0
    syncStallPause = pause(&generator, 0.3, 1_000...10_000)
    syncFailurePause = pause(&generator, 0.2, 5_000...20_000)
    fullDiskPause = pause(&generator, 0.25, 3_000...15_000)
    backgroundStallPause = pause(&generator, 0.25, 500...5_000)
    damagePause = pause(&generator, 0.2, generator.chance(0.5) ? 500...3_000 : 5_000...30_000)
    graphPause = pause(&generator, 0.3, 1_000...10_000)
    flapPause = pause(&generator, 0.3, 1_000...10_000)
    healsCore = generator.chance(0.7)
    sync =
      [20_000...100_000, 100_000...1_000_000, 1_000_000...20_000_000][
        generator.next(in: 0..<3)]
  }
}

extension SwarmOptions {
  /// By how many percent the fastest clock can be faster than the slowest one, rounded up.
  private var driftPercent: Int {
    let (slowest, spread) = (1_000_000 - driftPPM, 2 * driftPPM)
    return (100 * spread + slowest - 1) / slowest
  }

  private mutating func drawReads(_ generator: inout SeededGenerator) {
    // A bound that the clocks barely respect is the best test.
    clockDriftPercentMax =
      generator.chance(0.8) ? driftPercent + generator.next(in: 0...5) : 25
    leaseReads = generator.chance(0.5) && driftPercent <= clockDriftPercentMax
    anywhereClients = generator.chance(0.5) ? generator.next(in: 1...clients) : 0
    impatientClients = generator.chance(0.6) ? generator.next(in: 1..<clients) : 0
    impatience = [30, 100, 300][generator.next(in: 0..<3)]
    splitsMail = generator.chance(0.5)
  }
}
