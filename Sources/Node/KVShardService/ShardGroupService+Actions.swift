import KVBasics
import KVClerk
import KVPorts
import KVRaftMessages
import KVRedisPort
import KVScripts
import KVServices
import KVStoreRequests
import KVTransactions

/// Collects the actions of the parts. Some are for other parts, and the rest for the node.
extension ShardGroupService {
  package mutating func next(_ replica: ReplicaState, _ clerk: inout Clerk) -> ServiceAction? {
    if !hasActed {
      hasActed = true
      // This node's own knowledge, in case the controllers do not answer.
      if !clerk.knowsConfiguration, machine.configuration.number > clerk.suggestedNumber, isBusy {
        clerk.suggest(machine.configuration)
      }
    }
    if !mixedKeys.isDone, replica.isCaughtUp,
      let notice = mixedKeys.advance(machine, now: now.monotonic)
    {
      warnings.append(notice)
    }
    // These were admitted while no script ran, and none has begun since.
    if !nativeWrites.isEmpty, let write = nativeWrites.take(level) { return .propose(write) }
    if !writes.isEmpty, let action = propose(writes.takeServed(level)) { return action }
    if !clockReads.isEmpty, let action = serveClockReads(replica) { return action }
    if let requester = forwarding.takeLocalRead() { return .read(requester) }
    if nextWaitWork <= now.monotonic || isViewOfWaitsOld(replica) { continueWaits(replica, &clerk) }
    if hasWorkForOtherNodes { sendToOtherNodes(&clerk) }
    if scripts.isBusy || !outbox.isEmpty, let action = nextOfScripts(replica, &clerk) {
      return action
    }
    let hasClients = redis.clientCount > 0 || sentinel.isActive
    if directory.note(replica, isUsed: hasClients || isWatchDue) {
      if redis.hasSubscribers { messages.noteUse(now: now.monotonic) }
      return .report(nil)
    }
    directory.ask(&clerk, machine.configuration, now, onlyOthers: !hasClients)
    if hasClients {
      redis.learn(awaitedShards: machine.awaitedCount)
      if redis.hasPause { redis.learn(machine.scripts) }
      refreshMap()
      if sentinel.isActive { sentinel.serve(now) }
    }
    while let wanted = redis.next(replica) {
      if let action = execute(wanted, replica, &clerk) { return action }
    }
    if batches.isWaiting { batches.send(&clerk, now, timeout: settings.remoteTimeout) }
    if now.monotonic >= pipelines.deadline { continuePipelines(replica, &clerk) }
    if transfer.isActive { continueTransfer(&clerk) }
    if redis.awaitsRemoteChanges { continueTracking(&clerk) }
    if redis.hasWithdrawn || !forwarding.expired.isEmpty { withdrawAttempts(&clerk) }
    if messages.isWaiting || now.monotonic >= messages.nextProbe { relayMessages(&clerk) }
    if !writes.isEmpty {
      if let action = propose(writes.takeBrief(level)) { return action }
      let others = writes.takeReturningValues(level, now: now.monotonic)
      if let action = propose(others) { return action }
    }
    // After the plain writes that have waited for locks, which new locks would keep out again.
    if transactions.isActive, let action = nextOfTransactions(replica, &clerk) { return action }
    // Scripts must see all entries after the applied state.
    return scripts.isReady && !replica.holdsRequests && !replica.isReplaying ? .prepareScripts : nil
  }

  /// Whether a client waits for an answer.
  package var isBusy: Bool {
    redis.isBusy || scripts.isBusy || transactions.isBusy || pipelines.isBusy
  }

  /// The action for a write of Redis clients; `nil` if it must wait for the running scripts.
  private mutating func propose(_ write: ProposedWrite?) -> ServiceAction? {
    guard let write else { return nil }
    guard scripts.isRunning else { return .propose(write) }
    scripts.hold(write, now: now.monotonic)
    takeScriptEffects()
    return nil
  }

  /// Checked before each action, where a call would cost more than all of this.
  @inline(__always)
  private var hasWorkForOtherNodes: Bool {
    tracking.isActive || redis.tracksKeys || notifier.isWaiting || reads.keyUses.areWaiting
      || memory.lacking > 0 || !remoteStreams.isEmpty || redis.hasKeysToCheck
      || redis.hasForeignWaits || now.monotonic >= remoteWaits.deadline
      || !isLeading && traffic.isReportOfFollowerDue(now: now.monotonic)
  }

  @inline(never)
  private mutating func sendToOtherNodes(_ clerk: inout Clerk) {
    if redis.tracksKeys { machine.listsEvents = true }
    if tracking.isActive || redis.tracksKeys { continueTracking(&clerk) }
    if notifier.isWaiting {
      notifier.send(to: directory.nodesOfOtherGroups(machine.configuration), &clerk, now)
    }
    reads.keyUses.isSample = isLeading
    if reads.keyUses.areWaiting { reads.keyUses.send(to: directory.otherMembers, &clerk, now) }
    if !isLeading, let reads = traffic.takeReport(ofFollower: identity.replica, now: now.monotonic)
    {
      clerk.tell(directory.otherMembers, MessageRequest.traffic(reads).encoded(), now: now)
    }
    if memory.lacking > 0, !isLeading, !machine.evictionPolicies.isEmpty {
      shortage.report(memory, to: directory.otherMembers, &clerk, now)
    }
    if !remoteStreams.isEmpty { remoteStreams.ask(redis, &clerk, now) }
    if redis.hasKeysToCheck {
      // These keys may have something although the node has seen no change.
      machine.listsEvents = true
      for key in redis.takeKeysToCheck() { wakeClients(waitingFor: key) }
    }
    for wait in redis.takeForeignWaits() {
      if remoteWaits.ask(for: wait, machine.configuration, &clerk, now) { continue }
      redis.continueUnasked(wait.subject)
    }
    guard now.monotonic >= remoteWaits.deadline else { return }
    for (node, reply) in remoteWaits.takeDue(machine, lines, now: now.monotonic) {
      complete(node, reply)
    }
  }

  // The Redis port.

  private mutating func execute(
    _ action: PortAction, _ replica: ReplicaState, _ clerk: inout Clerk
  ) -> ServiceAction? {
    switch action {
    case .write(let requester, let request): return write(request, of: requester)
    case .read(let requester):
      if !machine.ownsAll, let request = redis.requestOfSeveralKeys(requester),
        machine.spansGroups(request, level)
      {
        coordinate(request, of: requester)
      } else if awaitsShard(requester) {
        redis.refused(requester, .notNow)
      } else {
        return .read(requester)
      }
    case .readAsFollower(let requester): return .readAsFollower(requester)
    case .readApplied(let requester):
      if let reader = redis.takeReader(requester) { answer(reader, now: machine.clock) }
    case .ask(let requester, let shard, let request, let isWrite, let isLong):
      forwarding.send(
        request, to: shard, isWrite: isWrite, for: requester, &clerk, now: now,
        timeout: settings.remoteTimeout,
        longTimeout: isLong ? ScriptScheduler.longestNanoseconds : 0)
    case .batch(let requester, let commands):
      batches.add(commands, of: requester, machine.configuration)
    case .tellNodes(let requester, let request, let own):
      if case .sibling = request {} else { messages.noteUse(now: now.monotonic) }
      messages.add(request, own, for: requester)
    case .transfer(let requester, let options):
      let seed = random.next() ^ now.monotonic
      redis.take(transfer.begin(options, for: requester, seed: seed, now: now.monotonic))
    case .report(let requester): return .report(requester)
    case .reportWithKeys(let requester):
      return askForKeyCounts(for: requester, &clerk) ? nil : .report(requester)
    case .countReplicas(let requester, let index):
      if countsFollowers(replica) {
        return .countReplicas(requester, upTo: LogIndex(rawValue: index))
      }
      let count = directory.followersOfMajority(in: machine.configuration.groupIDs)
      redis.counted(requester, replicas: count ?? 0, isFinal: count != nil)
    }
    return nil
  }

  /// - Returns: whether the report for INFO must wait for other groups.
  mutating func askForKeyCounts(for requester: Requester, _ clerk: inout Clerk) -> Bool {
    census.ask(
      for: requester, machine.configuration, besides: identity.groupIdentity,
      withFields: level.countsFieldDeadlines && !redis.knowsOlderGroup, &clerk, now)
  }

  @inline(never)
  private mutating func relayMessages(_ clerk: inout Clerk) {
    if now.monotonic >= messages.nextProbe { messages.probe(now: now.monotonic) }
    let nodes = directory.otherNodes(machine.configuration)
    let answers = messages.send(to: nodes, siblings: redis.siblingAddresses, &clerk, now)
    if !redis.hasOutgoingMessages { heldAnswers.noteSent(messages.unconfirmed) }
    answer(answers)
  }

  @inline(never)
  private mutating func continueTransfer(_ clerk: inout Clerk) {
    let (step, warning) = transfer.advance(machine.configuration, redis, &clerk, now)
    if let warning { redis.log(LogEvent(.warning, warning)) }
    redis.take(step)
  }

  @inline(never)
  private mutating func continuePipelines(_ replica: ReplicaState, _ clerk: inout Clerk) {
    if replica.isDraining { pipelines.endLeading() }
    let ended = pipelines.advance(machine.configuration, transactions.withdrawals, &clerk, now)
    for (requester, outcomes) in ended { complete(requester, .result(.commands(outcomes))) }
  }

  private mutating func continueTracking(_ clerk: inout Clerk) {
    let configuration = redis.tracksRemoteKeys ? machine.configuration : nil
    let answers = tracking.advance(configuration, besides: identity.groupIdentity, &clerk, now)
    if redis.awaitsRemoteChanges, tracking.feeds.hasBegun { redis.noteRemoteChanges() }
    for (node, changes) in answers { complete(node, .result(.changes(changes))) }
  }

  private mutating func write(_ request: StoreRequest, of requester: Requester) -> ServiceAction? {
    if machine.spansGroups(request, level) {
      coordinate(request, of: requester)
      return nil
    }
    guard !machine.mustWait(for: request.keys) else {
      if redis.hasWaitedLong(requester), noteTimeout(of: .keys(request.keys)) {
        redis.restartTimeLimit(of: requester)
      }
      redis.refused(requester, .notNow)
      return nil
    }
    if scripts.isRunning, redis.abandonShortcut(of: requester) { return nil }
    traffic.countWrites(request)
    if machine.findsNothing(request, level) { return .read(requester) }
    if lines.hasRemote, !takeTurn(request, of: requester) {
      turnAway(request, of: requester)
      return nil
    }
    if machine.needsDryRun(request, level) {
      addScripts(request, of: requester)
      return nil
    }
    let isAlone = redis.tracksKeys && redis.ignoresOwnWrites(requester)
    return propose(
      growingWrite(request, of: requester) ?? serveBlocked(by: request, of: requester)
        ?? (isAlone ? ProposedWrite(request, for: requester, level) : nil)
        ?? (lines.hasRemote
          ? writes.add(inLine: request, of: requester, level, now: now.monotonic)
          : writes.add(request, of: requester, level, now: now.monotonic)))
  }

  @inline(__always)
  mutating func growingWrite(_ request: StoreRequest, of requester: Requester) -> ProposedWrite? {
    if case .commands(let commands) = request, !commands.mayAllocateMuch { return nil }
    return estimateGrowth(of: request, for: requester)
  }

  /// Mutating, because the caller would otherwise copy the whole service.
  @inline(never)
  private mutating func estimateGrowth(of request: StoreRequest, for requester: Requester)
    -> ProposedWrite?
  {
    ProposedWrite(
      growing: request, of: requester, machine, level, isRetaining: memory.isRetaining)
  }

  /// Whether a shard that the client reads has not arrived yet.
  private mutating func awaitsShard(_ requester: Requester) -> Bool {
    guard machine.awaitedCount > 0, let reader = redis.takeReader(requester) else { return false }
    defer { redis.putBack(reader) }
    return machine.mustWait(for: reader.question.keys)
  }

  /// Withdraws the requests of clients that have left, here or at another node.
  private mutating func withdrawAttempts(_ clerk: inout Clerk) {
    let clients = redis.takeWithdrawn()
    for client in clients { withdraw(nil, on: client) }
    forwarding.withdraw(clients, &clerk, now: now)
  }

  /// Takes another node's answer for a Redis client.
  mutating func take(_ answer: Forwarding.Answer, for requester: Requester) {
    switch answer {
    case .refused(let refusal): redis.refused(requester, refusal)
    case .result(.longAnswer(let ticket, let address)):
      let version = redis.version(for: requester)
      redis.take(remoteStreams.begin(ticket: ticket, at: address, for: requester, version))
    case .result(let result)
    where result.isTooLong && machine.ownsAll && redis.onlyReads(requester):
      forwarding.readLocally(requester)
    case .result(let result)
    where memory.lacksAnswerRoom && redis.postpones(result, for: requester): break
    case .result(let result): complete(requester, .result(result))
    }
  }

  mutating func answer(_ answers: [(Requester, MessageAnswer)]) {
    for (requester, answer) in answers {
      if requester.origin == .scripts {
        scripts.answered(requester, answer)
      } else {
        redis.answered(requester, answer)
      }
    }
    warnings += messages.takeWarnings()
    transactions.noteMessages(unconfirmed: messages.unconfirmed)
    while let (node, reply) = heldAnswers.next(messages.unconfirmed) {
      outbox.append(.reply(node, reply))
    }
  }

  // The directory.

  /// Whether to ask other groups for their state although this node has no client. The first
  /// request of the next one must be answered correctly and at once.
  private var isWatchDue: Bool {
    directory.isWatchDue(now.monotonic) && machine.configuration.groups.count > 1
      && !directory.ownAddress.isEmpty
  }

  @inline(__always)
  mutating func refreshMap() {
    if !directory.isCurrent(at: machine.configuration.number) { rebuildMap() }
  }

  @inline(never)
  private mutating func rebuildMap() {
    if machine.configuration.number != redis.configuration.number {
      redis.learn(machine.configuration)
    }
    let map = directory.refresh(machine.configuration)
    redis.learn(map, address: directory.ownAddress)
    sentinel.learn(map)
    redis.knowsOlderGroup = directory.knowsOlderGroup(in: machine.configuration)
  }

  // Transactions.

  private mutating func nextOfTransactions(_ replica: ReplicaState, _ clerk: inout Clerk)
    -> ServiceAction?
  {
    var facts = TransactionManager.Facts()
    (facts.level, facts.givenUp) = (level, migration.givenUp)
    facts.areScriptsRunning = scripts.isRunning
    if scripts.isRunning, transactions.hasWaitingLocks { scripts.noteWaiter() }
    facts.areScriptsOverdue = scripts.refusesWrites(now.monotonic)
    if replica.isLeader, transactions.isSlow(machine.locks) { redis.slowLocksAt = now.monotonic }
    while let action = transactions.next(machine, replica, facts, &clerk) {
      switch action {
      case .propose(let write): return .propose(write)
      case .confirm(let requester): return .read(requester)
      case .readClock: return .readClock
      case .run(let requester, let commands): addScripts(.commands(commands), of: requester)
      case .deliver(let requester, let message): take(message, of: requester)
      case .complete(let requester, let completion): complete(requester, completion)
      }
    }
    return outbox.popFirst()
  }
}
