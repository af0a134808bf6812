import KVBasics
import KVPorts
import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVStoreRequests
import KVWire
import ShardKV

/// A leader's part in the transactions of all coordinators: it locks keys for them, and makes sure
/// that no lock stays because a coordinator has failed.
struct Participant: Sendable {
  /// What the leader can take on now.
  struct Capacity {
    let room: ReplicaState.Room
    /// Whether scripts have run for so long that waiting for their end does not help.
    let areScriptsOverdue: Bool
  }

  /// Why a lock is overdue.
  enum Delay: Equatable, Sendable {
    case coordinatorIsSilent
    case coordinatorSays(TransactionState)
  }

  private struct Waiter: Sendable {
    let requester: Requester
    let preparation: Preparation
    /// When it arrived, in monotonic nanoseconds.
    let since: UInt64
  }

  private enum Call: Sendable {
    case lock(Waiter)
    case question(TransactionID)
    case unlock(TransactionID)
    /// Deletes the next keys of a committed flush.
    case delete
  }

  /// How long a transaction waits for younger ones. All times are in nanoseconds.
  private static let timeout = 200 * nanosecondsPerMillisecond
  /// The same for a transaction that began ``starvingMilliseconds`` ago. It reserves its keys.
  private static let starvingTimeout = 700 * nanosecondsPerMillisecond
  private static let starvingMilliseconds: UInt64 = 500
  /// The time of a coordinator is taken over if it differs by no more milliseconds from this
  /// group's. Otherwise its wrong clock would let keys expire here.
  private static let clockToleranceMilliseconds: UInt64 = 5_000
  /// After this time a lock is overdue, and its coordinator is asked about it.
  private static let overdueAfter = 300 * nanosecondsPerMillisecond
  private static let pause = 100 * nanosecondsPerMillisecond
  /// How long no new transaction gets locks, so that a command on whole shards finds none.
  private static let sweepTime = 60 * nanosecondsPerMillisecond

  private var waiters: [Waiter] = []
  private var reservations = KeyReservations()
  private var calls = OpenCalls<Call>(.participant)
  /// When this leader has first seen each lock.
  private var seen: [TransactionID: UInt64] = [:]
  private var asked: Set<TransactionID> = []
  /// What is known about overdue locks.
  private(set) var delays: [TransactionID: Delay] = [:]
  private(set) var memory = TransactionMemory()
  /// The transactions whose writes have arrived, and are being carried out.
  private var resolving: Set<TransactionID> = []
  /// The shards with overdue locks.
  private(set) var overdueShards: Set<ShardID> = []
  private var nextLook: UInt64 = 0
  private var pausedUntil: UInt64 = 0
  /// Until when pipelines get no new locks, because a backup needs a state without them.
  var refusesPipelinesUntil: UInt64 = 0
  /// When a committed flush may delete its next keys.
  private var nextDeletion: UInt64 = 0
  /// The flush that is next, and waits until there are no locks.
  private var nextFlush: TransactionID?
  private var pacing = FlushPacing()
  /// Whether a waiter may be able to continue.
  private var hasNews = false
  var actions = Queue<TransactionAction>()

  var isBusy: Bool { !waiters.isEmpty || !calls.isEmpty || !actions.isEmpty || !seen.isEmpty }
  var waitingCount: Int { waiters.count }

  /// Whether the lock of a pipeline is on its way through the log.
  var isLockingPipeline: Bool {
    calls.contains {
      if case .lock(let waiter) = $0 { waiter.preparation.owner.isPipeline } else { false }
    }
  }

  /// When ``advance(_:_:_:)`` has something to do, in monotonic nanoseconds.
  func deadline(_ locks: borrowing LockTable, now: UInt64) -> UInt64 {
    if hasNews { return 0 }
    var next = locks.isEmpty && seen.isEmpty ? .max : nextLook
    if locks.flush?.isCommitted == true { next = min(next, nextDeletion) }
    return waiters.isEmpty ? next : min(next, now + 1)
  }

  mutating func add(_ preparation: Preparation, of requester: Requester, now: UInt64) {
    waiters.append(
      Waiter(requester: requester, preparation: preparation, since: now))
    hasNews = true
  }

  mutating func take(_ verdicts: MemoryVerdicts) {
    memory.verdicts = verdicts
    if !memory.wanted.isEmpty { hasNews = true }
  }

  /// The state or the time has changed.
  mutating func noteChange() { if !waiters.isEmpty || reservations.hasCommands { hasNews = true } }

  /// A command has waited for the locks on these keys for long.
  /// - Returns: whether waiting helps.
  @discardableResult
  mutating func reserve(_ keys: [[UInt8]], _ machine: ShardGroupMachine, now: UInt64) -> Bool {
    guard isOnlyBusy(keys, machine) else { return false }
    reservations.add(commandOn: keys, now: now)
    return true
  }

  mutating func makeRoomForSweep(now: UInt64) { pausedUntil = now + Self.sweepTime }

  mutating func take(_ answer: TransactionAnswer, for requester: Requester) {
    switch (calls.take(requester), answer) {
    // An earlier entry may have locked a key, so the state decides.
    case (.lock(let waiter)?, .result):
      waiters.append(waiter)
      hasNews = true
    case (.lock(let waiter)?, _): finish(waiter, .refused(.notReady))
    case (.question(let id)?, .result(.outcome(.over))): unlock(id)
    case (.question(let id)?, .result(.outcome(let state))):
      delays[id] = .coordinatorSays(state)
      asked.remove(id)
    case (.question(let id)?, _):
      delays[id] = .coordinatorIsSilent
      asked.remove(id)
    case (.unlock(let id)?, _): asked.remove(id)
    case (.delete?, .result): nextDeletion = 0
    case (.delete?, _): nextDeletion = nextLook
    case (nil, _): break
    }
  }

  /// Carries out a coordinator's decision. Unlike other writes it waits neither for scripts nor for
  /// room: keys are locked until then.
  mutating func resolve(
    _ id: TransactionID, serial: UInt64, _ commands: KeyedCommands, for requester: Requester
  ) {
    resolving.insert(id)
    actions.append(.propose(requester, .resolve(id, serial: serial, commands)))
  }

  /// Unlocks the keys of a transaction that has no writes for this group any more.
  mutating func unlock(_ id: TransactionID) {
    delays[id] = nil
    actions.append(.propose(calls.add(.unlock(id)), .resolve(id, serial: 0, [])))
  }

  /// Whether a coordinator may be trying in vain to send committed writes.
  var awaitsWrites: Bool {
    delays.values.contains {
      $0 == .coordinatorSays(.committed) || $0 == .coordinatorSays(.notOver)
    }
  }

  /// Whether there are overdue locks, and all of their transactions advance.
  var areOverdueLocksAdvancing: Bool { !delays.isEmpty && !delays.keys.contains(where: isStuck) }

  /// Whether the lock is overdue because something has failed.
  private func isStuck(_ holder: TransactionID?) -> Bool {
    guard let holder, let delay = delays[holder] else { return false }
    return delay != .coordinatorSays(.open) && !resolving.contains(holder)
  }

  var hasSilentCoordinator: Bool { !delays.isEmpty && delays.values.contains(.coordinatorIsSilent) }

  /// The locks whose coordinators may have left.
  func leftovers(in locks: LockTable) -> [DepartureCheck.Leftover] {
    delays.filter { $0.value == .coordinatorIsSilent }.keys.sorted().compactMap { id in
      locks.locks[id].map {
        DepartureCheck.Leftover(kind: .lock(id), group: $0.owner.record.identity)
      }
    }
  }

  /// Does everything that is possible now.
  mutating func advance(
    _ machine: ShardGroupMachine, _ context: TransactionContext, _ capacity: Capacity
  ) {
    if context.now.monotonic >= nextLook { watchLocks(machine, context) }
    if let flush = machine.locks.flush, flush.isCommitted, context.now.monotonic >= nextDeletion {
      nextDeletion = .max
      actions.append(.propose(calls.add(.delete), .resolve(flush.owner.id, serial: 0, [])))
    }
    pacing.note(isLocked: machine.locks.flush != nil, now: context.now.monotonic)
    guard hasNews else { return }
    hasNews = false
    if !memory.wanted.isEmpty { memory.wanted = [] }
    if reservations.hasCommands { endReservations(machine, now: context.now.monotonic) }
    memory.keep(machine.locks)
    let all = waiters
    waiters = []
    // All groups choose the oldest, so that flushes seldom abort each other.
    let flushes = all.lazy.map(\.preparation).filter { $0.scope != nil }.map(\.owner)
    let oldest = flushes.min { $0.isOlder(than: $1) }
    nextFlush = pacing.allowsFlush(now: context.now.monotonic) ? oldest?.id : nil
    for waiter in all {
      if let answer = serve(waiter, machine, context, capacity) { finish(waiter, answer) }
    }
  }

  /// A command that waits because something has failed must not keep healthy keys from others.
  private mutating func endReservations(_ machine: ShardGroupMachine, now: UInt64) {
    reservations.endCommands(now: now) { [self] in machine.isLocked($0) && isOnlyBusy($0, machine) }
  }

  private mutating func finish(_ waiter: Waiter, _ answer: TransactionAnswer) {
    reservations.remove(waiter.preparation.owner.id)
    memory.withdraw(waiter.preparation.owner.id)
    actions.append(.answer(waiter.requester, answer))
  }

  /// - Returns: `nil` if the request waits, here or for its lock.
  private mutating func serve(
    _ waiter: Waiter, _ machine: ShardGroupMachine, _ context: TransactionContext,
    _ capacity: Capacity
  ) -> TransactionAnswer? {
    let (preparation, now) = (waiter.preparation, context.now.monotonic)
    let (owner, grows) = (preparation.owner, preparation.growsData)
    if capacity.room == .noWrites || capacity.room == .noGrowth && grows {
      return .refused(.noRoom)
    }
    let bytes = TransactionMemory.bytes(of: preparation, machine)
    guard let verdict = memory.reserve(bytes, for: owner.id) else { return keep(waiter) }
    if verdict == .refused { return .refused(.noRoom) }
    let mayWait = now < waiter.since + Self.timeout
    if capacity.room == .sought || capacity.room == .awaited, grows {
      return mayWait ? keep(waiter) : refusal(of: preparation, machine, capacity)
    }
    let isNew = machine.locks.locks[owner.id] == nil
    let (isFlush, isDraining) = (preparation.scope != nil, nextFlush != nil)
    let isPaused = isNew && (now < pausedUntil || isFlush && nextFlush != owner.id)
    if isNew, !isFlush, isDraining || machine.locks.flush != nil { pacing.noteRefusal(now: now) }
    switch machine.standing(of: preparation) {
    case .held:
      memory.promise(bytes, to: owner.id)
      return .result(.prepared(machine.tryOut(preparation)))
    // It must not wait, because the flush may wait for its locks in another group.
    case _ where isDraining && isNew && !isFlush, _ where context.refusesLocks && isNew,
      _ where owner.isPipeline && now < refusesPipelinesUntil,
      _ where isNew && reservations.exclude(preparation):
      return refusal(of: preparation, machine, capacity)
    case .free where !isPaused && !context.holdsRequests && !context.areScriptsRunning:
      if preparation.isUnlocked { return .result(.prepared(machine.tryOutUnlocked(preparation))) }
      let lock: LockStep =
        preparation.scope.map { .lockShards(owner, $0) }
        ?? .lock(owner, keys: preparation.keys, time: time(of: preparation, context))
      actions.append(.propose(calls.add(.lock(waiter)), lock))
      return nil
    case .awaited where isStarving(preparation, machine, context):
      guard now < waiter.since + Self.starvingTimeout else { fallthrough }
      reservations.add(preparation, now: now)
      return keep(waiter)
    case .free, .awaited:
      return mayWait ? keep(waiter) : refusal(of: preparation, machine, capacity)
    case .refused: return refusal(of: preparation, machine, capacity)
    }
  }

  /// Whether it has tried for long, although nothing has failed.
  private func isStarving(
    _ preparation: Preparation, _ machine: ShardGroupMachine, _ context: TransactionContext
  ) -> Bool {
    preparation.scope == nil
      && context.now.wall > preparation.owner.began &+ Self.starvingMilliseconds
      && isOnlyBusy(preparation.keys, machine)
  }

  private func isOnlyBusy(_ keys: [[UInt8]], _ machine: ShardGroupMachine) -> Bool {
    machine.standing(of: keys) == .served
      && (delays.isEmpty || !keys.contains { isStuck(machine.locks.holderID(of: $0)) })
  }

  /// Tells the coordinator whether waiting helps.
  private func refusal(
    of preparation: Preparation, _ machine: ShardGroupMachine, _ capacity: Capacity
  ) -> TransactionAnswer {
    let isBusy =
      if let scope = preparation.scope {
        scope.shards.allSatisfy(machine.canServe) && !delays.keys.contains(where: isStuck)
      } else {
        preparation.terms != nil && capacity.room != .sought
          && isOnlyBusy(preparation.keys, machine)
      }
    return .result(.prepared(isBusy && !capacity.areScriptsOverdue ? .busy : .refused))
  }

  private mutating func keep(_ waiter: Waiter) -> TransactionAnswer? {
    waiters.append(waiter)
    return nil
  }

  private func time(of preparation: Preparation, _ context: TransactionContext) -> UInt64? {
    if preparation.owner.isPipeline { return nil }
    guard context.level.hasTransactionTime, let time = preparation.terms?.time else { return nil }
    let difference = max(time, context.clock) - min(time, context.clock)
    return difference <= Self.clockToleranceMilliseconds ? time : nil
  }

  private mutating func watchLocks(_ machine: ShardGroupMachine, _ context: TransactionContext) {
    let now = context.now.monotonic
    nextLook = now + Self.pause
    let before = seen
    (seen, overdueShards) = ([:], [])
    if !delays.isEmpty {
      delays = delays.filter { machine.locks.locks[$0.key]?.isCommitted == false }
    }
    if !resolving.isEmpty { resolving = resolving.filter { machine.locks.locks[$0] != nil } }
    for lock in machine.locks.locks.values.sorted(by: { $0.serial < $1.serial }) {
      let (id, since) = (lock.owner.id, before[lock.owner.id] ?? now)
      seen[id] = since
      guard now >= since + Self.overdueAfter else { continue }
      overdueShards.formUnion(lock.shards)
      guard !lock.isCommitted, asked.insert(id).inserted else { continue }
      let isOrphaned = lock.owner.isPipeline && delays[id] == .coordinatorIsSilent
      if isOrphaned || context.givenUp.contains(lock.owner.record.identity) {
        unlock(id)
      } else {
        let question = TransactionMessage.outcome(id, for: machine.group)
        actions.append(.send(calls.add(.question(id)), id.coordinator, lock.owner.record, question))
      }
    }
  }

  /// This replica no longer leads. Its locks stay, and the next leader watches them.
  mutating func abandon() {
    for case .lock(let waiter) in calls.removeAll() { waiters.append(waiter) }
    for waiter in waiters { finish(waiter, .refused(.notReady)) }
    (waiters, seen, asked, overdueShards, hasNews) = ([], [:], [], [], false)
    (delays, resolving, nextDeletion, memory) = ([:], [], 0, TransactionMemory())
    reservations = KeyReservations()
  }
}
