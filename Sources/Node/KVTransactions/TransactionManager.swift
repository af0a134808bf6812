import KVBasics
import KVClerk
import KVLinks
import KVMetrics
import KVPorts
import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVStoreRequests
import KVWire
import ShardKV

/// The transactions over several groups that a leader takes part in: connects its ``Coordinator``,
/// its ``Participant`` and its ``OptimisticReads`` to the other groups. Times are monotonic
/// nanoseconds.
package struct TransactionManager: Sendable {
  /// What transactions need from their service. Results for their own requesters go to
  /// ``complete(_:_:)``.
  package enum Action: Sendable {
    case propose(ProposedWrite)
    /// Confirm that this replica leads, and that its state is not outdated. Then answer
    /// ``question(of:)``, if there is one.
    case confirm(Requester)
    /// Run ``script(of:)``, which needs these scripts, and pass it to ``resume(_:of:)``.
    case run(Requester, KeyedCommands)
    /// A message for this group itself: treat it as one from another.
    case deliver(Requester, TransactionMessage)
    case complete(Requester, Completion)
    /// Pass the group's clock to ``noteClock(_:now:)``.
    case readClock
  }

  /// The facts that do not come from the replica or the state.
  package struct Facts: Sendable {
    package var level = FeatureLevel.zero
    package var areScriptsRunning = false
    /// Whether they have run for so long that writes are refused.
    package var areScriptsOverdue = false
    /// The groups that will never answer again.
    package var givenUp: Set<GroupIdentity> = []

    package init() {}
  }

  private let anchor = Anchor()
  /// The most requests that wait at the coordinator, and at the participant.
  private let requestsMax: Int
  private let bugs: PlantedBugs
  private var coordinator = Coordinator()
  private var participant = Participant()
  private var isFlushLocked = false
  private var reads: OptimisticReads
  private var fence = MessageFence()
  private var departures = DepartureCheck()
  /// The group's clock in milliseconds since 1970, and the turn in which it was read.
  private var clock = (time: UInt64(0), readAt: UInt64.max)
  private var requests = GroupRequests()
  /// Whether there may be something to do. Every turn checks this.
  package private(set) var isActive = false

  /// - Parameter optimisticReadsMax: how often a read is tried without locks.
  package init(requestsMax: Int, optimisticReadsMax: Int, bugs: PlantedBugs) {
    reads = OptimisticReads(triesMax: optimisticReadsMax)
    self.requestsMax = requestsMax
    self.bugs = bugs
  }

  // Facts.

  /// Whether a client waits for an answer, or keys are still to be unlocked.
  package var isBusy: Bool { coordinator.isBusy || reads.isBusy }
  /// Whether transactions wait for locks in this group.
  package var hasWaitingLocks: Bool { participant.waitingCount > 0 }
  /// The memory that transactions wait for.
  package var reservations: [Reservation] { participant.memory.wanted }
  package mutating func take(_ verdicts: MemoryVerdicts) { participant.take(verdicts) }
  /// Takes a measurement of the memory.
  package mutating func measured(_ memory: MemoryAllowance) {
    reads.window.room = memory.lacksAnswerRoom ? 0 : max(1, memory.answerRoom)
  }

  /// Whether keys stay locked until a committed transaction's writes have arrived.
  package var awaitsCommittedWrites: Bool { participant.awaitsWrites }
  /// Whether ``next(_:_:_:_:)`` has an action even without a deadline.
  package var hasActions: Bool {
    !coordinator.actions.isEmpty || !participant.actions.isEmpty || !reads.actions.isEmpty
      || !fence.released.isEmpty
  }

  /// Whether keys have been locked for some time although nothing has failed.
  package func isSlow(_ locks: borrowing LockTable) -> Bool {
    locks.flush?.isCommitted == true || participant.areOverdueLocksAdvancing
  }

  package func hasOverdueLock(in shard: ShardID) -> Bool {
    participant.overdueShards.contains(shard)
  }

  /// When a leader has the next step; 0: at once.
  package func deadline(_ locks: borrowing LockTable, now: UInt64) -> UInt64 {
    guard isActive else { return .max }
    return min(
      min(coordinator.deadline(locks), participant.deadline(locks, now: now)),
      min(reads.deadline, departureDeadline))
  }

  private var departureDeadline: UInt64 {
    let hasLeftovers = participant.hasSilentCoordinator || coordinator.delivery.hasUnanswered
    return departures.deadline(hasLeftovers: hasLeftovers && !bugs.contains(.departuresUnnoticed))
  }

  /// The figures for the metrics.
  package func reading(_ locks: LockReport) -> TransactionReading {
    var reading = locks.reading
    (reading.committed, reading.conflicts, reading.failed) = coordinator.counts
    return reading
  }

  /// For a leader's status, if a lock is older than a failover takes.
  package func notice(_ locks: LockReport) -> String? { locks.notice(participant.delays) }

  /// Whether pipelines have locks here, or are about to get them.
  package func hasPipelines(_ locks: LockTable) -> Bool {
    locks.hasPipelines || participant.isLockingPipeline
  }

  /// Whether one of these keys may stay locked for long.
  package func isOverdue(_ keys: @autoclosure () -> [[UInt8]], _ machine: ShardGroupMachine) -> Bool
  {
    !participant.overdueShards.isEmpty
      && keys().contains {
        machine.isLocked([$0]) && hasOverdueLock(in: machine.layout.shard(of: $0))
      }
  }

  // Requests.

  /// Gives pipelines no new locks until this time.
  package mutating func refusePipelines(until time: UInt64) {
    participant.refusesPipelinesUntil = time
  }

  /// Takes a request with keys of several groups.
  /// - Returns: `false` if too many wait.
  package mutating func coordinate(
    _ request: StoreRequest, of requester: Requester, _ layout: ShardLayout, now: Moment
  )
    -> Bool
  {
    guard coordinator.waitingCount + reads.count < requestsMax else { return false }
    let job = TransactionJob(request, of: requester, layout, now: now)
    if coordinator.hasRivals(ofPop: job) || !reads.add(job) { coordinator.add(job) }
    isActive = true
    return true
  }

  /// Takes the request of a coordinator or participant, of this group or another.
  /// - Returns: `false` if too many wait.
  package mutating func take(_ message: TransactionMessage, of requester: Requester, now: UInt64)
    -> Bool
  {
    isActive = true
    switch message {
    case .prepare(let preparation):
      guard participant.waitingCount < requestsMax else { return false }
      participant.add(preparation, of: requester, now: now)
    case .resolve(let id, let serial, let commands):
      participant.resolve(id, serial: serial, commands, for: requester)
    case .outcome(let id, let group): coordinator.ask(id, for: group, by: requester, bugs)
    }
    return true
  }

  /// The client of a request has left, or with `nil` that of all requests on the connection.
  package mutating func withdraw(_ request: UInt64?, on connection: ConnectionID, now: UInt64) {
    if bugs.contains(.withdrawalsIgnored) { return }
    coordinator.withdrawals.add(request, on: connection, now: now)
  }

  /// The requests for which nobody waits any more.
  package var withdrawals: Withdrawals { coordinator.withdrawals }

  /// SCRIPT KILL, for a script that may be between two rounds.
  /// - Returns: whether there was one.
  package mutating func killScript() -> Bool { coordinator.killScript() }

  // Results.

  /// Takes the result of an action of the coordinator or the participant.
  package mutating func complete(_ requester: Requester, _ completion: Completion) {
    switch completion {
    case .result(let result): take(.result(result), for: requester)
    case .reply(.refused(let refusal)): take(.refused(refusal), for: requester)
    case .reply(let body): take(.of(.reply(body)), for: requester)
    }
  }

  /// The messages that this completion makes due. Ask before ``complete(_:_:)``, and send them at
  /// once, so that they keep their order with those of the scripts in later entries.
  package func messages(of requester: Requester, _ completion: Completion) -> [ChannelMessage] {
    guard requester.origin == .coordinator, case .result(.nativeTransaction) = completion else {
      return []
    }
    return coordinator.messages(of: requester)
  }

  /// What the thread for scripts must continue for the coordinator; `nil`: nothing any more.
  package func script(of requester: Requester) -> ScriptContinuation? {
    coordinator.script(of: requester)
  }

  /// What this group must answer to a confirmed read of its own; `nil`: only that it is confirmed.
  package func question(of requester: Requester) -> StoreRequest? {
    requester.origin == .reader ? reads.question(of: requester).map { .observe($0) } : nil
  }

  package mutating func resume(_ script: ScriptContinuation, of requester: Requester) {
    take(.resumed(script), for: requester)
  }

  /// Takes the answer of another group.
  package mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome) {
    guard let requester = requests.finish(operation) else { return }
    take(.of(outcome), for: requester)
  }

  /// Takes an answer to the question whether a silent group has left.
  package mutating func answeredDeparture(_ operation: OperationID, _ outcome: ClerkOutcome) {
    if departures.answered(operation, outcome) { isActive = true }
  }

  private mutating func take(_ answer: TransactionAnswer, for requester: Requester) {
    isActive = true
    switch requester.origin {
    case .coordinator: coordinator.take(answer, for: requester)
    case .reader: reads.take(answer, for: requester)
    default: participant.take(answer, for: requester)
    }
  }

  // Events.

  package mutating func beginTurn() { if isActive { participant.noteChange() } }

  /// Takes the group's clock, in milliseconds since 1970.
  package mutating func noteClock(_ time: UInt64, now: UInt64) { clock = (time, now) }

  /// Takes the numbers of the oldest and newest batch of scripts' messages that some node has not
  /// confirmed yet; `nil`: none.
  package mutating func noteMessages(unconfirmed batches: ClosedRange<UInt64>?) {
    fence.note(unconfirmed: batches)
    if !fence.released.isEmpty { isActive = true }
  }

  /// An entry has changed the locks.
  package mutating func noteLocks() {
    isActive = true
    participant.noteChange()
  }

  /// Takes whether a flush has its lock, and returns whether it has just released it.
  package mutating func noteFlush(isLocked: Bool) -> Bool {
    defer { isFlushLocked = isLocked }
    return isFlushLocked && !isLocked
  }

  /// A command on keys of this group has waited for their locks for long.
  /// - Returns: whether they are locked, and only by transactions that advance.
  package mutating func reserve(_ keys: [[UInt8]], _ machine: ShardGroupMachine, now: UInt64)
    -> Bool
  {
    machine.isLocked(keys) && participant.reserve(keys, machine, now: now)
  }

  /// A command on whole shards has found locks.
  package mutating func makeRoomForSweep(now: UInt64) { participant.makeRoomForSweep(now: now) }

  /// `seed` numbers the attempts. Each leadership needs another one, because locks outlive it.
  package mutating func beginLeading(seed: UInt64) {
    coordinator.random = SeededGenerator(seed: seed)
    endLeading()
  }

  package mutating func endLeading() {
    // What was to be proposed in the last term must not be proposed in the next.
    func dropEntries(_ actions: inout Queue<TransactionAction>) {
      for action in actions.removeAll() {
        switch action {
        case .answer: actions.append(action)
        case .propose(let requester, _): actions.append(.answer(requester, .refused(.notReady)))
        case .send, .confirm, .run, .observe: break
        }
      }
    }
    fence.note(unconfirmed: nil)
    dropEntries(&fence.released)
    dropEntries(&coordinator.actions)
    dropEntries(&participant.actions)
    dropEntries(&reads.actions)
    reads.abandon()
    coordinator.abandon(bugs)
    participant.abandon()
    departures = DepartureCheck()
    isActive = true
  }

  // Actions.

  /// The next action; `nil`: none now.
  package mutating func next(
    _ machine: ShardGroupMachine, _ replica: ReplicaState, _ facts: Facts, _ clerk: inout Clerk
  ) -> Action? {
    let now = replica.now.monotonic
    while true {
      while let action = fence.released.popFirst() ?? nextOfParts() {
        if let action = execute(action, machine, replica, facts.level, &clerk) { return action }
      }
      guard replica.isLeader, deadline(machine.locks, now: now) <= now else { break }
      guard clock.readAt == now else { return .readClock }
      advance(machine, replica, facts, &clerk)
    }
    isActive =
      isBusy || participant.isBusy || coordinator.hasSilentGroups
      || replica.isLeader && !(machine.locks.isEmpty && machine.locks.decisions.isEmpty)
    return nil
  }

  private mutating func nextOfParts() -> TransactionAction? {
    while let action = coordinator.actions.popFirst() ?? participant.actions.popFirst() {
      if !fence.holds(action) { return action }
    }
    return reads.actions.popFirst()
  }

  private mutating func advance(
    _ machine: ShardGroupMachine, _ replica: ReplicaState, _ facts: Facts, _ clerk: inout Clerk
  ) {
    let context = TransactionContext(
      now: replica.now, clock: clock.time, level: facts.level,
      holdsRequests: replica.holdsRequests, isStopping: replica.isDraining,
      refusesLocks: replica.refusesLocks,
      areScriptsRunning: facts.areScriptsRunning, givenUp: facts.givenUp, bugs: bugs)
    reads.advance(machine, context, coordinator.withdrawals)
    while let job = reads.handedOn.popFirst() { coordinator.add(job) }
    coordinator.advance(machine, context)
    let capacity = Participant.Capacity(
      room: replica.room, areScriptsOverdue: facts.areScriptsOverdue)
    participant.advance(machine, context, capacity)
    guard departureDeadline <= replica.now.monotonic else { return }
    let present =
      participant.leftovers(in: machine.locks) + coordinator.delivery.leftovers(in: machine.locks)
    for leftover in departures.advance(&clerk, now: replica.now, leftovers: present) {
      switch leftover.kind {
      case .lock(let id): participant.unlock(id)
      case .decision(let part): coordinator.delivery.confirm(part)
      }
    }
  }

  /// Sends a message to another group, or returns what the service must do.
  private mutating func execute(
    _ action: TransactionAction, _ machine: ShardGroupMachine, _ replica: ReplicaState,
    _ level: FeatureLevel, _ clerk: inout Clerk
  ) -> Action? {
    switch action {
    case .send(let requester, let group, let record, let message):
      if group == machine.group, record.identity == machine.identity {
        return replica.isLeader ? .deliver(requester, message) : nil
      }
      requests.ask(
        group, record, ShardID(0), message.encoded(), for: requester, &clerk, replica.now)
      return nil
    case .observe(let requester, let group, let record, let question):
      if group == machine.group, record.identity == machine.identity {
        return replica.isLeader ? .confirm(requester) : nil
      }
      let shard = machine.layout.shard(of: question.keys.first ?? [])
      requests.ask(
        group, record, shard, StoreRequest.observe(question).encoded(), for: requester, &clerk,
        replica.now)
      return nil
    case .propose(let requester, let step):
      return .propose(ProposedWrite(step.entry(level), for: requester))
    case .confirm(let requester): return .confirm(requester)
    case .run(let requester, let scripts): return .run(requester, scripts)
    case .answer(let requester, .result(let result)): return .complete(requester, .result(result))
    case .answer(let requester, .refused(let refusal)):
      return .complete(requester, .refused(refusal))
    case .answer(_, .resumed), .answer(_, .unanswered): return nil
    }
  }
}
