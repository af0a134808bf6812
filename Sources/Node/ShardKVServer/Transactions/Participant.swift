import Basics
import Fronts
import Links
import ShardKV
import ShardMap
import StoreRequests
import Wire

/// A leader's part in the transactions of all coordinators: it locks keys for them, and makes sure
/// that no lock stays because a coordinator has failed.
struct Participant: Sendable {
  static let connection = ConnectionID(.redis, .max - 1)

  /// Whether the leader has room for a transaction now.
  enum Room { case enough, soon, none }

  private struct Waiter: Sendable {
    let requester: Requester
    let preparation: Preparation
    /// When it is refused, in monotonic nanoseconds.
    let until: UInt64
  }

  private enum Call: Sendable {
    case lock(Waiter)
    case question(TransactionID)
    case unlock(TransactionID)
  }

  /// How long a transaction waits for younger ones. All times are in nanoseconds.
  private static let patience = 200 * nanosecondsPerMillisecond
  /// After this time a lock is overdue, and its coordinator is asked about it.
  private static let overdueAfter = 300 * nanosecondsPerMillisecond
  private static let pause = 100 * nanosecondsPerMillisecond
  /// How long no new transaction gets locks, so that a command on whole shards finds none.
  private static let sweepTime = 60 * nanosecondsPerMillisecond

  private var waiters: [Waiter] = []
  private var calls = OpenCalls<Call>(connection)
  /// When this leader has first seen each lock.
  private var seen: [TransactionID: UInt64] = [:]
  private var asked: Set<TransactionID> = []
  /// The shards with overdue locks.
  private(set) var overdueShards: Set<ShardID> = []
  private var nextLook: UInt64 = 0
  private var pausedUntil: UInt64 = 0
  /// Whether a waiter may be able to continue.
  private var hasNews = false
  var orders = Queue<TransactionOrder>()

  var isBusy: Bool { !waiters.isEmpty || !calls.isEmpty || !orders.isEmpty || !seen.isEmpty }
  var waitingCount: Int { waiters.count }

  /// When ``advance(_:_:room:)`` has something to do, in monotonic nanoseconds.
  func deadline(_ locks: borrowing LockTable, now: UInt64) -> UInt64 {
    if hasNews { return 0 }
    let next = locks.isEmpty && seen.isEmpty ? .max : nextLook
    return waiters.isEmpty ? next : min(next, now + 1)
  }

  mutating func add(_ preparation: Preparation, of requester: Requester, now: UInt64) {
    waiters.append(
      Waiter(requester: requester, preparation: preparation, until: now + Self.patience))
    hasNews = true
  }

  /// The state or the time has changed.
  mutating func noteChange() { if !waiters.isEmpty { hasNews = true } }

  mutating func makeRoomForSweep(now: UInt64) { pausedUntil = now + Self.sweepTime }

  mutating func take(_ answer: TransactionAnswer, for requester: Requester) {
    switch (calls.take(requester), answer) {
    // An earlier entry may have locked a key, so the state decides.
    case (.lock(let waiter)?, .result):
      waiters.append(waiter)
      hasNews = true
    case (.lock(let waiter)?, _): orders.append(.answer(waiter.requester, .refused(.notReady)))
    case (.question(let id)?, .result(.outcome(mayUnlock: true))): unlock(id)
    case (.question(let id)?, _), (.unlock(let id)?, _): asked.remove(id)
    case (nil, _): break
    }
  }

  private mutating func unlock(_ id: TransactionID) {
    orders.append(.propose(calls.add(.unlock(id)), .resolve(id, serial: 0, [])))
  }

  /// Does everything that is possible now.
  /// - Parameter room: whether there is room for a transaction that may make the data grow, or not.
  mutating func advance(
    _ machine: ShardGroupMachine, _ context: TransactionContext, room: (_ grows: Bool) -> Room
  ) {
    let now = context.now.monotonic
    if now >= nextLook { watchLocks(machine, context) }
    guard hasNews else { return }
    hasNews = false
    let all = waiters
    waiters = []
    for waiter in all {
      let (owner, keys) = (waiter.preparation.owner, waiter.preparation.keys)
      let isPaused = now < pausedUntil && machine.locks.locks[owner.id] == nil
      var answer: TransactionAnswer?
      switch (machine.standing(of: keys, for: owner), room(waiter.preparation.commands.growsData)) {
      case (_, .none): answer = .refused(.noRoom)
      case (.held, _): answer = .result(.prepared(machine.tryOut(waiter.preparation)))
      case (.free, .enough) where !isPaused && !context.holdsRequests:
        orders.append(.propose(calls.add(.lock(waiter)), .lock(owner, keys: keys)))
      case (.free, _) where now < waiter.until, (.awaited, _) where now < waiter.until:
        waiters.append(waiter)
      case (.free, _), (.awaited, _), (.refused, _): answer = .result(.prepared(.refused))
      }
      if let answer { orders.append(.answer(waiter.requester, answer)) }
    }
  }

  private mutating func watchLocks(_ machine: ShardGroupMachine, _ context: TransactionContext) {
    let now = context.now.monotonic
    nextLook = now + Self.pause
    let before = seen
    (seen, overdueShards) = ([:], [])
    for lock in machine.locks.locks.values.sorted(by: { $0.serial < $1.serial }) {
      let (id, since) = (lock.owner.id, before[lock.owner.id] ?? now)
      seen[id] = since
      guard now >= since + Self.overdueAfter else { continue }
      overdueShards.formUnion(lock.keys.map { machine.layout.shard(of: $0) })
      guard asked.insert(id).inserted else { continue }
      if context.givenUp.contains(lock.owner.record.identity) {
        unlock(id)
      } else {
        let question = TransactionMessage.outcome(id, for: machine.group)
        orders.append(.send(calls.add(.question(id)), id.coordinator, lock.owner.record, question))
      }
    }
  }

  /// This replica no longer leads. Its locks stay, and the next leader watches them.
  mutating func abandon() {
    for case .lock(let waiter) in calls.removeAll() { waiters.append(waiter) }
    for waiter in waiters { orders.append(.answer(waiter.requester, .refused(.notReady))) }
    (waiters, seen, asked, overdueShards, hasNews) = ([], [:], [], [], false)
  }
}
