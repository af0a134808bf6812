import KVBasics
import KVRedisPort

extension SwarmOptions {
  /// What only some seeds use, unless it is asked for.
  package enum Focus: String, CaseIterable, Sendable {
    case parts, transactions, pipelines, memory, fields, namespaces
    case storedLog = "stored-log"
    case followerReads = "follower-reads"
    /// Databases that stay in one group, while shards move.
    case databases
    /// Backups, restores, exports and imports, which have a run of their own.
    case transfers
    /// Cut links and restarts, which have one, too.
    case links

    /// The focus with which to search for a planted bug; `nil`: it needs none.
    package init?(toFind bug: PlantedBug) {
      switch bug {
      case PlantedBug.backupTicketsRepeat...: self = .transfers
      case PlantedBug.oldEntriesSetClock...: self = .links
      case PlantedBug.slowWatchersSkip...: self = .namespaces
      case PlantedBug.readsReplacedEntries...: self = .storedLog
      case PlantedBug.readIndexWithoutQuorum...: self = .followerReads
      case PlantedBug.pipelineReadsUnchecked...: self = .pipelines
      case PlantedBug.readsIgnoreLocks...: self = .transactions
      case PlantedBug.snapshotWithoutParts...: self = .parts
      default: return nil
      }
    }
  }

  var pipelineOrder: RedisSettings.PipelineOrder { seed % 3 == 2 ? .key : .all }

  /// Keeps a long log in many segments, and hardly any of it in memory.
  mutating func focusOnStoredLog() {
    (storedLog.neededBytesMax, storedLog.absenceTicksMax) = (0, 60_000)
    (retainedEntries, snapshotBytes, segmentBytes) = (1, 64 << 10, 2 << 10)
  }

  /// Adds clients whose hashes have deadlines. These keep their absolute times when a shard moves,
  /// so the clocks of the groups must be close to each other. They do not move to groups whose
  /// upgrade is not confirmed, and a run with upgrades may end so.
  mutating func focusOnFields() {
    (fieldClients, clockLeapPause, clockStepPause, clockStep) = (3, 0, 0, min(clockStep, 50))
    upgradePause = 0
  }

  /// Adds the clients of etcd's API, which needs the newest feature level. With the longer history,
  /// watchers that are behind can catch up.
  mutating func focusOnNamespaces() {
    (historyBytes, upgradePause) = (seed % 4 == 0 ? 32 << 10 : 1 << 10, 0)
    if controlPause == 0 { controlPause = 1_500 }
  }

  /// Adds Redis clients that read at any replica, and lets all native clients do so.
  mutating func focusOnFollowerReads() {
    (redisReaders, anywhereClients, upgradePause, memoryPause) = (3, clients, 0, 0)
    groups = groups.map { max(3, $0) }
    if seed % 3 == 0 { groups[0] = 5 }
    if seed % 2 == 0 { (groups, controlPause, rivalPause, losesGroup) = ([groups[0]], 0, 0, false) }
  }

  /// Adds Redis clients that use whole databases, whose shards move.
  mutating func focusOnDatabases() {
    if groups.count == 1 { groups.append(3) }
    (mapping, databaseClients, upgradePause, memoryPause) = (.databases, 3, 0, 0)
    if controlPause == 0 { controlPause = 1_000 }
  }

  /// Spends the time of a run on the pipelines and pops of Redis clients.
  mutating func focusOnPipelines() {
    if groups.count == 1 { groups.append(3) }
    groups = groups.map { min(3, $0) }
    (shardCount, thinkTime, transactors) = (max(4, shardCount), 1_000...3_000, 0)
    (servesRedis, onlyPipelines, upgradePause) = (true, true, 0)
    reduceFaults()
  }

  /// With all kinds of faults, few transactions get as far as their commit.
  private mutating func reduceFaults() {
    (massCrashPause, partitionPause, graphPause, flapPause, stopPause) = (0, 0, 0, 0, 0)
    (syncStallPause, syncFailurePause, fullDiskPause, damagePause) = (0, 0, 0, 0)
    (misdirectPause, wipePause, drainPause, crashPause, operators) = (0, 0, 0, 0, 0)
    (changesMembers, replacesItself, losesGroup, putsBackCopies) = (false, false, false, false)
    controllers = 1
    (strikeChance, candidateStrikeChance, memberStrikeChance) = (strikeChance / 2, 0, 0)
    (conditions.loss, conditions.holding) = (conditions.loss / 10, conditions.holding / 10)
    (conditions.breaking, conditions.corruption) = (conditions.breaking / 10, 0)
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
    reduceFaults()
    guard generator.chance(0.2) else {
      servesRedis = upgradePause == 0
      return
    }
    (freezesCoordinators, transactionStrikePause) = (true, 3_500)
    (groups, transactionKeys, conditions.loss) = ([3, 3], 4, 0)
  }
}

/// How much of the log stays in memory, and on the disk.
struct StoredLogOptions: Hashable, Sendable {
  var neededBytesMax = 10 << 20
  var absenceTicksMax = 0
  var snapshotFactor = 0.2

  init() {}

  /// By a generator of its own, so that the seed's other choices do not depend on it.
  init(seed: UInt64) {
    var generator = SeededGenerator(seed: seed ^ 0x5702_ED10_6B17)
    if generator.chance(0.6) { neededBytesMax = [0, 500, 5_000][generator.next(in: 0..<3)] }
    if generator.chance(0.5) { absenceTicksMax = [200, 60_000][generator.next(in: 0..<2)] }
    if generator.chance(0.3) { snapshotFactor = 1 }
  }
}
