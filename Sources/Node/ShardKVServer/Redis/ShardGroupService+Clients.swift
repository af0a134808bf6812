import Basics
import Clerk
import Fronts
import Links
import Raft
import RedisCommands
import RedisFront
import ShardKV
import ShardMap
import StoreRequests
import Wire

/// Redis clients. Their front says what they need from the store, and this service gets it from its
/// own state machine, the log, or the group that owns the shard.
extension ShardGroupService {
  package mutating func beginTurn(_ now: Moment) {
    self.now = now
    machine.salt &+= now.monotonic
    machine.rules = level
    if orders.transactions.isActive { orders.transactions.participant.noteChange() }
    reading.held.expire(now: now.monotonic)
    traffic?.advance(to: now.monotonic)
    redis.beginTurn(now)
    if !orders.longAnswers.isEmpty { orders.longAnswers.send(&redis, now: now.monotonic) }
    orders.decoded = nil
  }

  package mutating func handle(_ link: LinkInput) {
    // The IDs of clients depend on the other nodes.
    if case .accepted = link { refreshMap() }
    redis.handle(link)
  }

  package var blockedCount: Int { redis.blockedCount }

  package func address(of connection: ConnectionID) -> String? { redis.address(of: connection) }

  package mutating func next(_ replica: ReplicaState, _ clerk: inout Clerk) -> ServiceOrder? {
    if !aftermath.mixedKeys.search.isDone { searchMixedKeys(replica) }
    if let order = orders.served.take(level), !waitsForScripts(order) { return order }
    if let order = serveClockReaders(replica) { return order }
    if let requester = orders.ownReads.popLast() { return .read(requester) }
    sendEvents(&clerk, replica)
    if orders.uses.areWaiting { sendUses(&clerk, replica.now) }
    if !orders.fetched.isEmpty { orders.fetched.ask(redis, &clerk, replica.now) }
    if redis.hasKeysToCheck { checkAwaited() }
    if redis.hasForeignWaits { askForSupply(&clerk, replica) }
    if now.monotonic >= orders.supply.held.deadline { endSupplyQuestions() }
    if redis.tracksKeys { machine.listsEvents = true }
    if orders.scripts.isBusy || !orders.replies.isEmpty {
      askForScripts(&clerk, replica)
      if let order = nextScriptOrder(replica) { return order }
    }
    let hasClients = redis.clientCount > 0
    if hasClients || isWatchDue, directory.note(replica) { return .report(nil) }
    directory.ask(&clerk, machine.configuration, replica.now, onlyOthers: !hasClients)
    if hasClients {
      noteArrivals()
      refreshMap()
    }
    while let order = redis.next(replica) {
      if let order = carryOut(order, replica, &clerk), !waitsForScripts(order) { return order }
    }
    if redis.hasWithdrawn { withdrawAttempts(&clerk) }
    if orders.relay.isWaiting {
      let nodes = directory.otherNodes(machine.configuration)
      answer(orders.relay.send(to: nodes, &clerk, replica.now))
    }
    if let order = orders.writes.take(level), !waitsForScripts(order) { return order }
    if let order = orders.takes.take(level), !waitsForScripts(order) { return order }
    // After the plain writes that have waited for locks, which new locks would keep out again.
    if orders.transactions.isActive, let order = nextTransactionOrder(replica, &clerk) {
      return order
    }
    return orders.scripts.isReady && !replica.holdsRequests ? .runScripts : nil
  }

  /// Whether to ask other groups for their state although this node has no client. The first
  /// request of the next one must be answered correctly and at once.
  private var isWatchDue: Bool {
    directory.isWatchDue(now.monotonic) && machine.configuration.groups.count > 1
      && !directory.ownAddress.isEmpty
  }

  /// Carries out what the front needs, as far as it does not depend on the replica.
  private mutating func carryOut(
    _ order: RedisFront.Order, _ replica: ReplicaState, _ clerk: inout Clerk
  ) -> ServiceOrder? {
    switch order {
    case .write(let requester, let request) where spansGroups(request):
      coordinate(request, of: requester)
    case .write(let requester, let request):
      guard !machine.mustWait(for: request.keys) else {
        redis.refused(requester, .notNow)
        return nil
      }
      traffic?.countWrites(request)
      if findsNothing(request) { return .read(requester) }
      if mustTry(request) {
        addScripts(request, of: requester)
        return nil
      }
      if let order = serveBlocked(by: request, of: requester) { return order }
      if orders.writes.add(request, of: requester) {
        return orders.writes.isFull ? orders.writes.take(level) : nil
      }
      guard now.monotonic >= orders.takesAloneUntil,
        orders.takes.add(request, of: requester, returningValues: true)
      else {
        return .propose(requester, request.entry(level))
      }
      if orders.takes.isFull { return orders.takes.take(level) }
    case .read(let requester):
      if !machine.ownsAll, let request = redis.requestOfSeveralKeys(requester), spansGroups(request)
      {
        coordinate(request, of: requester)
        return nil
      }
      guard !mustWait(requester) else {
        redis.refused(requester, .notNow)
        return nil
      }
      return .read(requester)
    case .readApplied(let requester):
      if let reader = redis.takeReader(requester) { answer(reader, now: machine.clock) }
    case .ask(let requester, let shard, let request, let isWrite, let isLong):
      let usual =
        replica.now.monotonic + settings.redis.remoteMilliseconds * nanosecondsPerMillisecond
        + clerk.patience(forBytes: request.count)
      let operation = clerk.submit(
        .redis(shard, work: request, isWrite: isWrite),
        deadline: isLong ? replica.now.monotonic + ScriptDesk.longestNanoseconds : usual,
        now: replica.now)
      // A script may run for long, but a group that is down must not keep its client as long.
      if isLong { clerk.send(operation, by: usual) }
      orders.asked[operation] = requester
    case .tellNodes(let requester, let request, let own):
      orders.relay.add(request, own, for: requester)
    case .report(let requester): return .report(requester)
    case .countReplicas(let requester, let index):
      if countsFollowers(replica) {
        return .countReplicas(requester, upTo: LogIndex(rawValue: index))
      }
      let count = directory.followersOfMajority(in: machine.configuration.groupIDs)
      redis.counted(requester, replicas: count ?? 0, isFinal: count != nil)
    }
    return nil
  }

  /// Whether a shard that the client reads has not arrived yet.
  private mutating func mustWait(_ requester: Requester) -> Bool {
    guard machine.awaitedCount > 0, let reader = redis.takeReader(requester) else { return false }
    defer { redis.putBack(reader) }
    return machine.mustWait(for: reader.question.keys)
  }

  /// Whether this node leads all groups that its clients write to, and so knows which replicas have
  /// their writes. For other groups only a majority is certain.
  func countsFollowers(_ replica: ReplicaState) -> Bool {
    replica.isLeader
      && (settings.redis.routing == .redirect
        || machine.configuration.groupIDs == [identity.group])
  }

  package mutating func counted(_ requester: Requester, replicas: Int) {
    redis.counted(requester, replicas: replicas, isFinal: false)
  }

  mutating func refreshMap() {
    if machine.configuration.number != redis.configuration.number {
      redis.learn(machine.configuration)
    }
    if let map = directory.refresh(machine.configuration) {
      redis.learn(map, address: directory.ownAddress)
    }
    redis.knowsOlderGroup = directory.knowsOlderGroup(in: machine.configuration)
  }

  /// Clients whose shards have arrived need not wait for the next tick.
  private mutating func noteArrivals() {
    let awaited = machine.awaitedCount
    if awaited < awaitedShardsSeen { redis.retryNow() }
    awaitedShardsSeen = awaited
  }

  // Results.

  private static let aloneNanoseconds = 1_000 * nanosecondsPerMillisecond

  package mutating func deliver(
    _ result: StoreResult, to requester: Requester, _ others: [CommandShare]
  ) -> Reply.Body? {
    if ScriptDesk.isBatch(requester) {
      finishScripts(requester, isApplied: result == .shardsChanged)
      return nil
    }
    if Transactions.owns(requester) {
      orders.transactions.take(.result(result), for: requester)
      return nil
    }
    guard !others.isEmpty, case .commands(let outcomes) = result else {
      guard requester.connection.door == .redis else { return .redis(result.encoded()) }
      refreshMap()
      redis.finished(requester, result)
      return nil
    }
    refreshMap()
    if case .later? = outcomes.last {
      orders.takesAloneUntil = now.monotonic + Self.aloneNanoseconds
    }
    var start = outcomes.count - others.reduce(0) { $0 + $1.commands }
    let own = outcomes[..<start]
    if requester.connection.door == .redis { redis.finished(requester, own) }
    for share in others {
      redis.finished(share.requester, outcomes[start..<start + share.commands])
      start += share.commands
    }
    if requester.connection.door == .redis { return nil }
    return .redis(StoreResult.commands(Array(own)).encoded())
  }

  package mutating func refused(_ requester: Requester, _ refusal: Reply.Body) {
    if ScriptDesk.isBatch(requester) { return refuseScripts(requester, refusal) }
    if Transactions.owns(requester), case .refused(let reason) = refusal {
      return orders.transactions.take(.refused(reason), for: requester)
    }
    switch refusal {
    case .refused(.outcomeUnknown): redis.refused(requester, .unknown)
    case .refused(.wrongLeader), .refused(.noLeader), .refused(.notReady):
      redis.refused(requester, .notNow)
    case .refused(.overloaded): redis.refused(requester, .overloaded)
    case .refused(.noRoom): redis.refused(requester, .noRoom)
    default:
      redis.refused(
        requester,
        .invalid(
          "this server could not carry out the request: \(refusal)"))
    }
  }

  package mutating func answered(_ question: OperationID, _ outcome: ClerkOutcome) {
    if let answers = orders.relay.answered(
      question, outcome, bytesMax: settings.redis.keysBytesMax)
    {
      return answer(answers)
    }
    if orders.events.answered(question, outcome, bytesMax: 0) != nil { return }
    if orders.fetched.answered(question, outcome, &redis, now: now.monotonic) { return }
    if let digest = orders.scripts.takeQuestion(question) { return learn(digest, outcome) }
    if let asked = orders.supply.asked.removeValue(forKey: question) {
      return learnSupply(asked, outcome)
    }
    if answeredTransaction(question, outcome) { return }
    guard let requester = orders.asked.removeValue(forKey: question) else {
      return directory.answered(question, outcome, now: now.monotonic)
    }
    switch outcome {
    case .reply(.redis(let bytes)):
      guard let result = try? StoreResult(encoded: bytes) else {
        return redis.refused(requester, .unknown)
      }
      refreshMap()
      if case .longAnswer(let ticket, let address) = result {
        orders.fetched.begin(ticket: ticket, at: address, for: requester, &redis)
      } else if result.isTooLong, machine.ownsAll, redis.onlyReads(requester) {
        orders.ownReads.append(requester)
      } else {
        redis.finished(requester, result.withAdviceToUpgrade)
      }
    case .reply(let other): refused(requester, other)
    case .failed(let error) where error.mayHaveBeenApplied: redis.refused(requester, .unknown)
    case .failed(let error):
      let text = error.message.split(whereSeparator: \.isNewline).joined(separator: " ")
      switch error.code {
      case .noRoom: redis.refused(requester, .noRoom)
      case .invalid: redis.refused(requester, .invalid(text))
      case .unavailable, .outcomeUnknown: redis.refused(requester, .failed(text))
      }
    }
  }

  private mutating func answer(_ answers: [(Requester, MessageAnswer)]) {
    for (requester, answer) in answers { redis.answered(requester, answer) }
    aftermath.findings += orders.relay.takeWarnings().map { .warning($0) }
  }

  package mutating func confirmed(
    _ requester: Requester, _ body: Request.Body?, _ form: AnswerForm, at time: UInt64,
    applied: LogIndex
  ) -> Reply.Body? {
    if ScriptDesk.isBatch(requester) {
      finishScripts(requester, isApplied: true)
      return nil
    }
    if Transactions.owns(requester) {
      orders.transactions.take(.result(.shardsChanged), for: requester)
      return nil
    }
    // A key that has expired by the group's clock may still exist in the log.
    if case .redis(_, let bytes)? = body {
      guard let request = decode(bytes) else { return Self.unreadable }
      if case .backup(let question) = request, case .redis(let shard, _)? = body {
        return beginBackup(question, of: shard, applied: applied)
      }
      if machine.hasDeadline(of: request.keys, before: time) {
        orders.clockReaders.append(
          ClockReader(requester: requester, request: request, form: form, time: time))
        return nil
      }
      return answer(request, form, now: max(time, machine.clock))
    }
    guard let reader = redis.takeReader(requester) else { return nil }
    if machine.nextDeadline < time || hasLocks,
      machine.hasDeadline(of: reader.question.keys, before: time)
    {
      orders.clockReaders.append(
        ClockReader(requester: requester, request: nil, form: form, time: time))
      redis.putBack(reader)
    } else {
      answer(reader, now: max(time, machine.clock))
    }
    return nil
  }

  /// Answers reads that wait for the clock once it has reached their time. If this replica no
  /// longer leads, they start again.
  private mutating func serveClockReaders(_ replica: ReplicaState) -> ServiceOrder? {
    while let place = orders.clockReaders.firstIndex(where: {
      !replica.isLeader || machine.clock >= $0.time || replica.room == .noWrites
    }) {
      let reader = orders.clockReaders.remove(at: place)
      let isServed = replica.isLeader && machine.clock >= reader.time
      let isLocked =
        reader.request.map { machine.isLocked($0.keys) }
        ?? (hasLocks && lockWait(of: reader.requester, nil) != nil)
      switch reader.request {
      case .some where isServed && isLocked: return .reply(reader.requester, .refused(.notReady))
      case nil where isServed && isLocked: redis.refused(reader.requester, .notNow)
      case let request? where isServed:
        return .reply(reader.requester, answer(request, reader.form, now: machine.clock))
      case nil where isServed:
        if let reader = redis.takeReader(reader.requester) { answer(reader, now: machine.clock) }
      // The clock of another leader may be behind, and would show keys again that this answer
      // hides.
      case .some where replica.isLeader: return .reply(reader.requester, .refused(.noRoom))
      case nil where replica.isLeader: redis.refused(reader.requester, .noRoom)
      case .some: return .refer(reader.requester)
      case nil: redis.refused(reader.requester, .notNow)
      }
    }
    return nil
  }

  package mutating func flush(into links: inout [LinkEffect], _ events: inout [LogEvent]) {
    redis.flush(into: &links, &events)
  }

  package var isBusy: Bool {
    redis.isBusy || orders.scripts.isBusy || orders.transactions.coordinator.isBusy
  }
  package var wantsTurn: Bool {
    redis.wantsTurn || !orders.longAnswers.isEmpty && orders.longAnswers.goOn(redis)
      || orders.transactions.isActive && hasTransactionOrders
  }
  package var wantsTicks: Bool { redis.hasStalled || !orders.fetched.isEmpty }
  package var lackingBytes: Int {
    redis.large.lackingBytes + orders.transactions.participant.lackingBytes
  }
  package var awaitsClock: Bool { !orders.clockReaders.isEmpty }
  package var clientDeadline: UInt64 {
    let held = min(reading.held.deadline, orders.supply.held.deadline)
    return min(min(redis.deadline, held), min(orders.scripts.deadline, transactionDeadline))
  }
}
