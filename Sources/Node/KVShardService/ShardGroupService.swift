import KVBasics
import KVClerk
import KVDiscovery
import KVEtcdService
import KVJournal
import KVLinks
import KVMetrics
import KVMigration
import KVPorts
import KVRedisPort
import KVScripts
import KVServices
import KVStoreRequests
import KVTransactions
import ShardKV

/// A shard group as a node replicates it: the state machine, and one part for each feature. A part
/// is a value that knows neither the node nor other parts. This type only connects them:
/// ``handle(_:)`` passes facts in, ``next(_:_:)`` collects actions, and ``complete(_:_:)`` ends
/// every request.
package struct ShardGroupService: NodeService {
  private let anchor = Anchor()
  let identity: ReplicaIdentity
  var settings: NodeSettings
  var level = FeatureLevel.zero
  var now = Moment(monotonic: 0, wall: 0)
  var random: SeededGenerator
  package var machine: ShardGroupMachine
  var traffic: ShardTraffic
  var isLeading = false
  var memory = MemoryAllowance()

  // Redis clients.
  var redis: RedisPort
  var sentinel: SentinelPort
  var directory: ClusterDirectory
  var writes = WriteBatches()
  var clockReads = ClockReads()
  var keyspace = KeyspaceReader()
  var reads = StateReader()
  var forwarding = Forwarding()
  var batches: ForwardedBatches
  var pipelines: PipelineCoordinator
  var pipelineReplies = PipelineReplies()
  var remoteStreams = RemoteStreams()
  var remoteWaits = RemoteWaits()
  var heldAnswers = HeldAnswers()
  var waitReporter = WaitReporter()
  /// Empty unless this replica leads.
  var lines = WaitingLines()
  var tracking = RemoteTracking()
  var census = KeyCensus()
  var transfer: ClientTransfer = ClientTransfer()
  var messages = MessageRelay(for: .messages)
  var notifier: KeyspaceNotifier

  // Other features.
  var nativeWrites = NativeWriteBatch()
  var scripts = ScriptScheduler()
  var transactions: TransactionManager
  var migration: Migration
  var backups: BackupSource
  var evictor = Evictor()
  var shortage = FollowerShortage()
  var mixedKeys = MixedKeys()
  var namespaces: NamespaceKeeper = NamespaceKeeper()

  /// Actions that arose outside ``next(_:_:)``.
  var outbox = Queue<ServiceAction>()
  var warnings: [String] = []
  /// Whether ``next(_:_:)`` was called in this turn.
  var hasActed = false

  package init(identity: ReplicaIdentity, settings: NodeSettings) {
    self.identity = identity
    self.settings = settings
    random = SeededGenerator(seed: identity.replica.rawValue)
    machine = ShardGroupMachine(
      group: identity.group, identity: identity.groupIdentity, layout: identity.layout,
      limits: settings.machineLimits, bugs: settings.bugs)
    traffic = ShardTraffic(
      layout: identity.layout, measures: ShardMeasures(shardCount: identity.layout.shardCount),
      now: 0, seed: identity.replica.rawValue)
    directory = ClusterDirectory(
      identity, pause: settings.redis.leaderQuestionMilliseconds * nanosecondsPerMillisecond)
    redis = RedisPort(
      settings.redis, address: directory.ownAddress, replica: identity.replica,
      group: identity.group, identity: identity.groupIdentity, layout: identity.layout)
    sentinel = SentinelPort(settings.redis, address: directory.ownAddress)
    batches = ForwardedBatches(bugs: settings.bugs)
    pipelines = PipelineCoordinator(
      group: identity.group, jobsMax: settings.requestsMax, bugs: settings.bugs)
    notifier = KeyspaceNotifier(settings.redis.notifications)
    transactions = TransactionManager(
      requestsMax: settings.requestsMax, optimisticReadsMax: settings.optimisticReadsMax,
      bugs: settings.bugs)
    migration = Migration(identity, Migration.Settings(settings))
    backups = BackupSource(identity, pieceBytesMax: settings.backupPieceBytes, bugs: settings.bugs)
    keyspace.cursors.keyedHash = settings.cursorHash
  }

  package mutating func beginTurn(_ now: Moment) {
    self.now = now
    hasActed = false
    machine.salt &+= now.monotonic
    machine.rules = level
    transactions.beginTurn()
    if backups.isActive { backups.expire(now: now.monotonic) }
    if namespaces.needsReview { reviewNamespaces() }
    traffic.advance(to: now.monotonic)
    redis.beginTurn(now)
    if !reads.streams.isEmpty { for part in reads.takeParts(redis, now) { redis.take(part) } }
  }

  // Facts.

  package mutating func handle(_ event: ServiceEvent) -> ServiceAction? {
    switch event {
    case .link(let link):
      // The IDs of clients depend on the other nodes.
      if case .accepted = link { refreshMap() }
      redis.handle(link)
    case .sentinelLink(let link): sentinel.handle(link, now: now.monotonic)
    case .levelChanged(let new):
      // Leaders of released versions may have mixed up more keys until now.
      if new > level { mixedKeys = MixedKeys() }
      (level, migration.level, reads.level) = (new, new, new)
    case .settingsChanged(let new):
      settings = new
      keyspace.cursors.keyedHash = new.cursorHash
      migration.settings = Migration.Settings(new)
      redis.change(new.redis)
      sentinel.change(new.redis)
    case .denied(let denial, let from): redis.record(denial, from: from)
    case .beganLeading(let seed): beginLeading(seed: seed)
    case .endedLeading: endLeading()
    case .mustCatchUp(let isCertain): migration.catchUp(isCertain: isCertain, now: now.monotonic)
    case .replacesLostControllers: break
    case .membersChanged(let replicas, let learners):
      (namespaces.members.replicas, namespaces.members.learners) = (replicas, learners)
    case .greeted(let replica, let url): namespaces.members.note(url, of: replica)
    case .memoryMeasured(let allowance): measured(allowance)
    case .memoryDecided(let verdicts): take(verdicts)
    case .memoryChanged(let isShort): memoryChanged(isShort: isShort)
    case .withdrawn(let request, let connection):
      if request == nil { lines.forget(connection) }
      withdraw(request, on: connection)
    case .refused(let requester, let refusal): complete(requester, .reply(refusal))
    case .answered(let owner, let operation, let outcome): answered(owner, operation, outcome)
    case .siblingsChanged(let addresses): redis.siblingAddresses = addresses
    case .reported(let sibling?, let report, let replica) where sibling.origin == .native:
      let counters = redis.counters(besides: information(report, replica))
      return .reply(sibling, .redis(MessageAnswer.documents([counters]).encoded()))
    case .reported(let script?, let report, let replica) where script.origin == .scripts:
      inform(script: script, information(report, replica))
    case .reported(let requester?, let report, let replica):
      redis.informed(requester, information(report, replica))
    case .reported(nil, let report, let replica): directory.learn(report, replica)
    case .replicasCounted(let requester, let count):
      redis.counted(requester, replicas: count, isFinal: false)
    case .clockRead(let time): transactions.noteClock(time, now: now.monotonic)
    case .scriptsMayRun(let proposed, let time, let refusesGrowth, let room):
      return beginScripts(after: proposed, time: time, refusesGrowth: refusesGrowth, room: room)
    case .scriptsFinished(let results): return finishScripts(results)
    case .inputLeft: redis.noteUnreadInput()
    case .idleTimeChanged(let isLeft):
      (migration.hasIdleTime, backups.hasIdleTime) = (isLeft, isLeft)
      scripts.commitWait.hasIdleTime = isLeft
    case .scriptWrites(let areInParts): scripts.isInParts = areInParts
    case .outageEnded(let duration): namespaces.noteOutage(of: duration, now: now.monotonic)
    case .wasBusy(let begin, let duration):
      scripts.wasBusy(since: begin, for: duration)
      namespaces.writesWaited(for: duration, now: now.monotonic)
    case .writeTimedOut(let requester, .peer(.store(let request), _, _), let level):
      return .reply(
        requester, scripts.answer(toDelayed: request, from: level, now: now.monotonic).reply)
    case .writeTimedOut(let requester, _, _): return .reply(requester, .refused(.notReady))
    }
    return nil
  }

  /// Passes the outcome of an operation of the clerk to the part that has submitted it.
  private mutating func answered(
    _ owner: OperationOwner, _ operation: OperationID, _ outcome: ClerkOutcome
  ) {
    switch owner {
    case .forwarding:
      if let (requester, answer) = forwarding.answered(operation, outcome) {
        take(answer, for: requester)
      }
    case .batches:
      for result in batches.answered(operation, outcome, machine.configuration) {
        redis.finished(result)
      }
    case .pipelines: pipelines.answered(operation, outcome)
    case .directory: directory.answered(operation, outcome, now: now.monotonic)
    case .messages:
      answer(messages.answered(operation, outcome, bytesMax: settings.redis.keysBytesMax))
    case .notifications: notifier.answered(operation, outcome)
    case .remoteStreams: redis.take(remoteStreams.answered(operation, outcome, now: now.monotonic))
    case .remoteWaits: redis.continueWait(after: remoteWaits.answered(operation, outcome))
    case .waitReports:
      waitReporter.answered(operation, outcome, now: now.monotonic)
      redis.learn(groupsWithOrder: waitReporter.groupsWithOrder)
    case .remoteChanges:
      redis.invalidate(remote: tracking.feeds.answered(operation, outcome, now: now.monotonic))
    case .census:
      if let client = census.answered(operation, outcome) { outbox.append(.report(client)) }
    case .transfer: transfer.answered(operation, outcome)
    case .scriptSearch:
      scripts.answered(operation, outcome, expectsRepeats: settings.redis.routing == .redirect)
    case .transactions: transactions.answered(operation, outcome)
    case .departures: transactions.answeredDeparture(operation, outcome)
    case .nobody, .backgroundRequests, .copyCheck, .reachability, .groupSearch, .http, .etcd:
      invariant(false, "an answer for \(owner) has reached the service")
    }
  }

  /// Ends a request, wherever it came from.
  mutating func complete(_ requester: Requester, _ completion: Completion) {
    switch requester.origin {
    case .redis:
      switch completion {
      case .result(let result): redis.finished(requester, result)
      case .reply(let refusal): redis.refused(requester, ActionRefusal(refusal))
      }
    case .native where redis.hasOutgoingMessages || messages.hasUnsentOfScripts:
      heldAnswers.add(completion.reply, for: requester)
    case .native, .http, .clerk: outbox.append(.reply(requester, completion.reply))
    case .scripts:
      scripts.complete(requester, completion, now: now.monotonic)
      takeScriptEffects()
    case .coordinator, .participant, .reader:
      redis.publish(transactions.messages(of: requester, completion))
      transactions.complete(requester, completion)
    }
  }

  // What the node must know.

  package var demand: ServiceDemand {
    var demand = ServiceDemand()
    if awaitsMemory { demand.reservations = reservations }
    (demand.nextWork, demand.awaitsClock) = (nextWork, !clockReads.isEmpty)
    demand.pausesCommits = backups.isActive && backups.pausesCommits
    demand.hasListeners =
      !isLeading
      && (redis.hasBlocked || redis.tracksKeys || redis.hasSubscribers && notifier.inForce.areSent)
    return demand
  }

  /// When any part has work: see ``ServiceDemand/nextWork``.
  private var nextWork: UInt64 {
    if !outbox.isEmpty || !nativeWrites.isEmpty || !writes.isEmpty { return 0 }
    if batches.isWaiting || pipelines.deadline == 0 { return 0 }
    if redis.wantsTurn || !reads.streams.isEmpty && reads.streams.goOn(redis) { return 0 }
    var time = nextWaitWork
    if time == 0 { return 0 }
    if transactions.isActive {
      if isLeading { time = min(time, transactions.deadline(machine.locks, now: now.monotonic)) }
      if time == 0 || transactions.hasActions { return 0 }
    }
    if sentinel.isActive {
      time = min(time, sentinel.deadline)
      if time == 0 { return 0 }
    }
    // With the next tick.
    if transfer.isActive { return transfer.hasAnswers ? 0 : 1 }
    if redis.hasStalled || !remoteStreams.isEmpty { return 1 }
    time = min(min(time, redis.deadline), min(remoteWaits.deadline, messages.nextProbe))
    if tracking.isActive { time = min(time, tracking.deadline) }
    if backups.isActive { time = min(time, backups.deadline) }
    return max(1, min(time, min(scripts.deadline, pipelines.deadline)))
  }

  package var clockDemand: ClockDemand {
    var demand = ClockDemand()
    (demand.isAwaited, demand.expiryWork) = (!clockReads.isEmpty, machine.expiryWork)
    // A key that expires now would change a shard that a running script uses.
    if machine.nextDeadline < .max, !scripts.isRunning { demand.nextExpiry = machine.nextDeadline }
    return demand
  }

  package mutating func takeFindings() -> [GroupFinding] {
    if warnings.isEmpty, migration.findings.isEmpty { return [] }
    defer { (warnings, migration.findings) = ([], []) }
    return migration.findings + warnings.map { .warning($0) }
  }

  package mutating func flush(into links: inout [LinkEffect], _ events: inout [LogEvent]) {
    redis.flush(into: &links, &events)
    if sentinel.isActive { sentinel.flush(into: &links, &events) }
  }
}
