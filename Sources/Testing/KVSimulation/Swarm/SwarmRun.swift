import KVBasics
import KVClerk
import KVNode
import KVServices
import KVShardMap

/// One run with one seed: clients use a cluster during faults, and then all faults end. After that
/// the cluster must become quiet, all acknowledged writes must be readable, and every history must
/// be linearizable.
package final class SwarmRun {
  let options: SwarmOptions
  let cluster: SimulatedCluster
  private let nemesis: Nemesis
  let administrator: SwarmAdministrator
  private let notes = SwarmClient.Notes()
  var clients: [SwarmClient] = []
  let transactions = SwarmTransactor.Notes()
  private(set) var transactors: [SwarmTransactor] = []
  private var fieldClients: [SwarmFieldClient] = []
  private var redisUsers: [SwarmRedisUser] = []
  private(set) var namespace: SwarmNamespace?
  private let desk = SwarmOperator.Desk()
  private var operators: [SwarmOperator] = []
  private var rival: SwarmRival?
  private var upgrader: SwarmUpgrader?
  private var backups: SwarmBackups?
  var pipelineBackups: SwarmBackups?
  /// What the run counts itself.
  var counters = SwarmTotals()
  var simulator: Simulator { cluster.simulator }
  private var users: [SwarmUser] {
    let others: [SwarmUser?] = [administrator, rival, upgrader, backups, pipelineBackups]
    let kinds: [[SwarmUser]] = [clients, transactors, fieldClients, redisUsers, operators]
    return kinds.flatMap { $0 } + others.compactMap { $0 }
  }

  /// The time limit after the faults in virtual nanoseconds: for the active operations, and again
  /// until the cluster is quiet.
  package static let recoveryTime: UInt64 = 30_000_000_000
  /// The additional time limit for each configuration that a group has to process: the next move of
  /// a shard waits until the whole shard has arrived, and the chunks of these runs are tiny.
  private static let migrationTime: UInt64 = 5_000_000_000

  package init(_ options: SwarmOptions, tracer: ((String) -> Void)? = nil) {
    self.options = options
    var generator = SeededGenerator(seed: options.seed ^ 0x5EED_0F57_A271_1E55)
    cluster = SimulatedCluster(
      plan: Self.plan(options), settings: Self.settings(options), seed: generator.next())
    cluster.simulator.tracer = tracer
    cluster.simulator.syncsInThread = options.syncsInThread
    nemesis = Nemesis(cluster, options, seed: generator.next())
    administrator = SwarmAdministrator(cluster, options, generator: generator.fork())
    for number in 1...options.clients {
      clients.append(
        SwarmClient(
          number: number, cluster: cluster, options: options, notes: notes,
          generator: generator.fork()))
    }
    for _ in 0..<options.operators {
      operators.append(SwarmOperator(cluster, options, desk, generator: generator.fork()))
    }
    if options.rivalPause > 0 {
      rival = SwarmRival(cluster, options, generator: generator.fork())
    }
    if options.upgradePause > 0 {
      upgrader = SwarmUpgrader(cluster, options, generator: generator.fork()) {
        [unowned nemesis] in nemesis.crash($0, losesPower: false)
      }
    }
    for number in 0..<options.transactors {
      transactors.append(
        SwarmTransactor(
          number: number + 1, cluster: cluster, options: options, notes: transactions,
          generator: generator.fork()))
    }
    for _ in 0..<options.fieldClients {
      fieldClients.append(SwarmFieldClient(cluster, options, generator: generator.fork()))
    }
    for number in 0..<options.redisReaders {
      redisUsers.append(
        SwarmRedisReader(number, cluster, options, notes, generator: generator.fork()))
    }
    // The transactors flush database 2.
    for number in 0..<options.databaseClients {
      redisUsers.append(
        SwarmDatabaseClient(2 * number + 1, cluster, options, generator: generator.fork()))
    }
    if options.historyBytes > 0 {
      namespace = SwarmNamespace(cluster, options, generator: generator.fork())
    }
    if options.transactors > 0, !options.freezesCoordinators {
      backups = SwarmBackups(cluster, options, notes: transactions, generator: generator.fork())
    }
  }

  private static func plan(_ options: SwarmOptions) -> ClusterPlan {
    guard let layout = ShardLayout(mapping: options.mapping, shardCount: options.shardCount) else {
      fatalError("the options ask for \(options.shardCount) shards")
    }
    var plan = ClusterPlan(
      layout: layout, controllers: options.controllers,
      groups: options.groups.enumerated().map { (GroupID(UInt32($0 + 1)), $1) },
      servesRedis: options.servesRedis || options.redisReaders + options.databaseClients > 0)
    plan.bindsFolders = options.changesMembers
    plan.spareControllers = options.changesMembers ? SwarmOperator.replicasMax : 0
    return plan
  }

  private static func settings(_ options: SwarmOptions) -> NodeSettings {
    var settings = NodeSettings()
    settings.journal.segmentBytes = options.segmentBytes
    settings.snapshotBytes = options.snapshotBytes
    settings.raft.retainedEntries = options.retainedEntries
    // With rarer snapshots, the writer for a slow follower would have to be faster than its link.
    settings.snapshotFactor = options.slowsFollower ? 0.2 : options.storedLog.snapshotFactor
    settings.raft.absenceTicksMax = options.storedLog.absenceTicksMax
    settings.raft.neededBytesMax = options.storedLog.neededBytesMax
    settings.journal.recoveredBytesMax = options.storedLog.neededBytesMax
    settings.raft.appendBytesMax = options.appendBytesMax
    settings.raft.leaseReads = options.leaseReads
    settings.raft.clockDriftPercentMax = UInt64(options.clockDriftPercentMax)
    settings.raft.promotionLagMax = options.promotionLagMax
    settings.shardChunkBytes = 512
    settings.shardGroup.sectionBytesMax = options.sectionBytes
    settings.shardGroup.pieceBytesMin = options.pieceBytes
    settings.shardGroup.sessions.sessionsMax = options.sessionsMax
    settings.shardGroup.sessions.idleMilliseconds = options.sessionIdleMilliseconds
    if options.partBytes > 0 {
      (settings.entryBytesMax, settings.partBytes) = (options.partBytes, options.partBytes)
      // Such values do not move to groups whose upgrade is not confirmed, and a run may end so.
      if options.upgradePause == 0 {
        settings.shardGroup.undividedBytesMax = options.partBytes
        settings.copyChunkBytes = 2 * options.partBytes
      }
    }
    settings.receivedSectionsMax = options.receivedSectionsMax
    (settings.comparisonMilliseconds, settings.shortLogMilliseconds) = (10_000, 0)
    settings.scrubBytesPerSecond = options.scrubPause > 0 ? 4 << 20 : 0
    settings.scrubMilliseconds = UInt64(options.scrubPause)
    if options.keepsTwoSnapshots { settings.folderFactor = .infinity }
    settings.redis.routing = .proxy
    settings.redis.pipelineOrder = options.pipelineOrder
    // Otherwise few reads would meet faults while they have locks.
    settings.optimisticReadsMax = options.freezesCoordinators ? 0 : Int(options.seed % 4)
    (settings.bugs, settings.historyBytesMax) = (options.bugs, options.historyBytes)
    return settings
  }

  package func run() -> SwarmResult {
    cluster.startAll()
    let all = cluster.plan.groups.dropFirst().map(\.id)
    // Otherwise transactions would often have only one group until the faults are over.
    let least = transactors.isEmpty ? 1 : 2
    administrator.begin(joining: Array(all.prefix(max(least, all.count - 1))))
    simulator.after(1_000_000_000) { [unowned self] in
      nemesis.begin()
      for client in clients { client.begin() }
      for client in transactors { client.begin() }
      for client in fieldClients { client.begin() }
      for client in redisUsers { client.begin() }
      for person in operators { person.begin() }
      rival?.begin()
      upgrader?.begin()
      backups?.begin()
      namespace?.begin()
    }
    let end = UInt64(options.seconds) * 1_000_000_000
    simulator.run(until: end * 3 / 4)
    rest()
    if simulator.failure == nil, let failure = notes.history.check() {
      simulator.fail(.wrongResult, failure.description)
    }
    if simulator.failure == nil, options.putsBackCopies, counters[.groupsLeftInDoubt] == 0 {
      putBackCopies()
    }
    // Even a quiet cluster continues to send heartbeats until the end of the run.
    simulator.run(until: end)
    return result()
  }

  /// Ends all faults, perhaps first in a core only, and checks what a healthy cluster must be able
  /// to do.
  private func rest() {
    let isChanging = options.healsCore && !operatorsRest()
    let positions = cluster.plan.groups.indices
    if positions.contains(where: { cluster.isStuck($0) || cluster.hasOnlyDamagedCandidate($0) }) {
      simulator.trace("a group lacks a voter or its data for good, and another voter is in doubt")
      counters[.groupsLeftInDoubt] += 1
      for client in clients { client.giveUp() }
      return
    }
    if options.healsCore {
      let core = nemesis.healCore(isChanging: isChanging)
      converge("a core", core)
      if simulator.failure != nil { return }
      counters[.healedCores] += 1
    }
    nemesis.heal()
    converge("a healthy cluster", nil)
    if simulator.failure == nil { workEverywhere("a healthy cluster") }
    if simulator.failure == nil { checkTransactions() }
    checkNamespace()
    if simulator.failure == nil, options.changesMembers { finishChanges() }
    if simulator.failure == nil, options.redisReaders > 0 { FrozenLeader(self).run() }
    if simulator.failure == nil, options.losesGroup { loseGroup() }
    if simulator.failure == nil, options.servesRedis { useRedisPorts() }
    if simulator.failure == nil, options.slowsFollower { slowFollower() }
  }

  /// Stops the operators, and waits until their last requests have arrived or cannot arrive any
  /// more.
  /// - Returns: false if some are still active. They may still add replicas to a quorum.
  private func operatorsRest() -> Bool {
    guard !operators.isEmpty else { return true }
    for person in operators { person.isStopping = true }
    let deadline = simulator.now + 3_000_000_000
    while operators.contains(where: \.isBusy) {
      guard simulator.failure == nil, simulator.now < deadline else { return false }
      simulator.run(until: simulator.now + 50_000_000)
    }
    simulator.run(until: simulator.now + 1_000_000_000)
    return true
  }

  /// Checks that folders that were created again are refused, and that lost replicas can be
  /// replaced and all changes finished. After that, no replica may disturb the cluster.
  private func finishChanges() {
    wait("replicas with new folders to be dismissed", nil) { [self] in
      !cluster.replicas.contains { replica in
        replica.host.isWiped && replica.host.isUp
          && cluster.watches[replica.group].memberships.current.includes(replica.member.id)
      }
    }
    guard let person = operators.first, simulator.failure == nil else { return }
    var isDone = false
    person.finish { isDone = true }
    wait("changes of replicas to be finished", nil, patience: .max / 2) { isDone }
    cluster.updateSuccessors()
    wait("new replicas to replace lost ones by themselves", nil) { [self] in
      !cluster.replicas.contains {
        $0.host.isWiped && cluster.successors.values.contains($0.member.id)
      }
    }
    wait("rest after all changes", nil) { [self] in
      cluster.disagreement(among: cluster.plan.groups.dropFirst().map(\.id)) == nil
    }
    if simulator.failure == nil { workEverywhere("a cluster that has changed") }
    // A leader whose disk still hangs from an earlier fault transfers its leadership.
    let stall = simulator.hosts.map(\.stallEnds).max() ?? 0
    if stall > simulator.now { simulator.run(until: stall + 1_000_000_000) }
    let before = cluster.leaderships
    simulator.run(until: simulator.now + 4_000_000_000)
    if simulator.failure == nil, cluster.leaderships != before {
      simulator.fail(
        .noProgress, "elections disturb a quiet cluster: \(before), then \(cluster.leaderships)")
    }
  }

  /// Checks that active operations end, that all groups can join, that all keys can be written and
  /// read, and that the cluster becomes quiet.
  private func converge(_ place: String, _ core: [Bool]?) {
    for user in users { user.isStopping = true }
    namespace?.stop()
    wait("operations that were under way when all was well with \(place)", core) { [self] in
      !users.contains(where: \.isBusy)
    }
    var haveJoined = false
    administrator.joinAll { haveJoined = true }
    wait("all groups to join \(place)", core) { haveJoined }
    workEverywhere(place)
    wait("rest in \(place)", core, whileGroupsCatchUp: true) { [self] in
      cluster.disagreement(among: cluster.plan.groups.dropFirst().map(\.id), core: core) == nil
    }
  }

  /// Lets each client write once and then read every key, all clients at the same time. Every
  /// acknowledged write must be readable.
  func workEverywhere(_ place: String) {
    var left = clients.count
    for client in clients {
      write(by: client, place) { [unowned self] in read(0, by: client, place) { left -= 1 } }
    }
    wait("a write and reads of every key in \(place)", nil, whileGroupsCatchUp: true) {
      left == 0
    }
  }

  /// Writes once. If sessions may be forgotten, the outcome of a write may be unknown, and it is
  /// repeated.
  private func write(by client: SwarmClient, _ place: String, then: @escaping () -> Void) {
    client.write(timeout: patienceWithGroups) { [unowned self] outcome in
      if case .failed(let error) = outcome, error.code == .outcomeUnknown, options.forgetsSessions {
        return write(by: client, place, then: then)
      }
      // A late reply may still report that a disk was full.
      if case .failed(let error) = outcome, error.code == .noRoom {
        return simulator.after(100 * nanosecondsPerMillisecond) { [unowned self] in
          write(by: client, place, then: then)
        }
      }
      require(outcome, "a write", place)
      then()
    }
  }

  private func read(
    _ number: Int, by client: SwarmClient, _ place: String, then: @escaping () -> Void
  ) {
    guard number < options.keys else { return then() }
    client.run(.get, key: SwarmClient.key(number), timeout: patienceWithGroups) {
      [unowned self] outcome in
      require(outcome, "a read of key \(number)", place)
      read(number + 1, by: client, place, then: then)
    }
  }

  func require(_ outcome: ClerkOutcome, _ what: String, _ place: String) {
    if case .failed(let error) = outcome {
      simulator.trace(cluster.summary)
      simulator.fail(.noProgress, "\(what) failed in \(place): \(error)")
    }
  }

  /// The number of configurations that the slowest group still has to process.
  private var lag: UInt64 {
    let newest = cluster.configuration.rawValue
    return cluster.watches.dropFirst().map { watch in
      newest - min(newest, watch.configuration.rawValue)
    }.max() ?? 0
  }

  private var patienceWithGroups: UInt64 { Self.recoveryTime + lag * Self.migrationTime }

  /// Waits until `isDone` is true, and fails the run if this takes too long.
  /// - Parameter whileGroupsCatchUp: whether the time limit begins again when the slowest group has
  ///   processed a configuration, up to ``migrationTime`` for each one that it lacks now. A shard
  ///   that
  ///   moves faster than the groups can follow leaves them work for a long time.
  func wait(
    _ what: String, _ core: [Bool]?, patience: UInt64 = SwarmRun.recoveryTime,
    whileGroupsCatchUp: Bool = false, until isDone: () -> Bool
  ) {
    var deadline = simulator.now + patience
    let end = whileGroupsCatchUp ? simulator.now + patienceWithGroups : deadline
    var least = lag
    while simulator.failure == nil, !isDone() {
      if end > deadline, lag < least {
        least = lag
        deadline = min(end, simulator.now + patience)
      }
      guard simulator.now < deadline else {
        let missing =
          cluster.disagreement(among: cluster.plan.groups.map(\.id), core: core) ?? "nothing else"
        simulator.trace(cluster.summary)
        simulator.fail(.noProgress, "waited too long for \(what): \(missing)")
        return
      }
      simulator.run(until: simulator.now + 50_000_000)
    }
  }

  private func result() -> SwarmResult {
    var totals = counters
    let parts = [nemesis.counters, simulator.network.counters, simulator.counters]
    for part in parts + users.map(\.counters) { totals.add(part) }
    if let namespace { totals.add(namespace.counters) }
    totals[.events] = simulator.eventCount
    totals[.turns] = simulator.turnCount
    totals[.configurations] = Int(clamping: cluster.configuration.rawValue)
    totals[.shardMoves] = cluster.migrations
    totals[.quorumChecks] = cluster.quorumChecks
    for watch in cluster.watches {
      totals.add(watch.memberships.counters)
      totals[.leaderChanges] += watch.leaderChanges
      totals[.commands] += watch.commandCount
      totals[.repeatedChunks] += watch.repeatedChunks
      totals[.evictedKeys] += watch.evictedKeys
      totals[.copies] += watch.copies.begun
      totals[.copiesGivenUp] += watch.copies.givenUp
    }
    for host in simulator.hosts {
      totals[.tornWrites] += host.disk.tornWrites
      totals[.lostWrites] += host.disk.lostWrites
    }
    totals.add(rarePaths: cluster.rarePaths)
    return SwarmResult(
      seed: options.seed, failure: simulator.failure, traceHash: simulator.traceHash,
      totals: totals)
  }
}
