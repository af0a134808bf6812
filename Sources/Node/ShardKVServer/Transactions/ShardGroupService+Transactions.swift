import Basics
import Clerk
import Fronts
import Links
import RedisCommands
import RedisFront
import ShardKV
import ShardMap
import StoreRequests
import Wire

/// The transactions over several groups that a leader takes part in.
struct Transactions: Sendable {
  var coordinator = Coordinator()
  var participant = Participant()
  var departures = DepartureCheck()
  /// The group's clock in milliseconds since 1970, and the turn in which it was read.
  var clock = (time: UInt64(0), readAt: UInt64.max)
  /// See ``Participant/Capacity/spareBytes``.
  var spareBytes = Int.max / 2
  /// Requests to other groups, with who waits for them.
  var asked: [OperationID: Requester] = [:]
  /// Whether one of the two may have something to do. Every turn checks this.
  var isActive = false

  /// Whether the requester is one of the two, and no client.
  @inline(__always)
  static func owns(_ requester: Requester) -> Bool {
    requester.connection.number >= Participant.connection.number
      && requester.connection.door == .redis
  }

  /// Whether a lock or a decision waits for a group that does not answer.
  var hasLeftovers: Bool { participant.hasSilentCoordinator || coordinator.delivery.hasUnanswered }

  mutating func take(_ answer: TransactionAnswer, for requester: Requester) {
    isActive = true
    if requester.connection == Coordinator.connection {
      coordinator.take(answer, for: requester)
    } else {
      participant.take(answer, for: requester)
    }
  }
}

/// Connects the coordinator and the participant to the log, the scripts and the other groups.
extension ShardGroupService {
  /// How long the answer of another group may take, which is enough for an election there.
  private static let answerNanoseconds = 1_500 * nanosecondsPerMillisecond

  /// Whether this group must coordinate the request, because it has only some of the keys. It
  /// changes nothing, but without `mutating` each call would copy the whole service.
  mutating func spansGroups(_ request: StoreRequest) -> Bool {
    guard !machine.ownsAll, level.allowsCrossGroupTransactions else { return false }
    guard case .commands(let commands) = request else { return machine.isShared(request.keys) }
    return commands.facts.contains { $0.keyPlaces.count > 1 }
      && commands.contains { $0.keys.count > 1 && machine.isShared(Array($0.keys)) }
  }

  mutating func coordinate(_ request: StoreRequest, of requester: Requester) {
    guard orders.transactions.coordinator.waitingCount < settings.requestsMax else {
      return refuse(requester, .refused(.overloaded))
    }
    orders.transactions.coordinator.add(TransactionJob(request, of: requester, now: now))
    orders.transactions.isActive = true
  }

  /// Takes the request of a coordinator or participant, of this group or another.
  mutating func take(_ message: TransactionMessage, of requester: Requester) {
    orders.transactions.isActive = true
    switch message {
    case .prepare where orders.transactions.participant.waitingCount >= settings.requestsMax:
      refuse(requester, .refused(.overloaded))
    case .prepare(let preparation):
      traffic?.countWrites(.commands(KeyedCommands(preparation.commands.filter(\.isWrite))))
      orders.transactions.participant.add(preparation, of: requester, now: now.monotonic)
    case .resolve(let id, let serial, let commands):
      // Unlike other writes it waits neither for scripts nor for room: keys are locked until then.
      orders.transactions.participant.orders.append(
        .propose(requester, .resolve(id, serial: serial, commands)))
    case .outcome(let id, let group):
      orders.transactions.coordinator.ask(id, for: group, by: requester, settings.bugs)
    }
  }

  /// The next step of transactions; `nil`: none now.
  mutating func nextTransactionOrder(_ replica: ReplicaState, _ clerk: inout Clerk) -> ServiceOrder?
  {
    while true {
      while let order = orders.transactions.coordinator.orders.popFirst()
        ?? orders.transactions.participant.orders.popFirst()
      {
        if let order = carryOut(order, replica, &clerk) { return order }
      }
      guard replica.isLeader, transactionDeadline <= now.monotonic else { break }
      guard orders.transactions.clock.readAt == now.monotonic else { return .readClock }
      advanceTransactions(replica, &clerk)
    }
    orders.transactions.isActive =
      orders.transactions.coordinator.isBusy || orders.transactions.participant.isBusy
      || replica.isLeader && !(machine.locks.isEmpty && machine.locks.decisions.isEmpty)
    return orders.replies.popFirst()
  }

  /// Whether transactions can continue at once.
  var hasTransactionOrders: Bool {
    !orders.transactions.coordinator.orders.isEmpty
      || !orders.transactions.participant.orders.isEmpty || transactionDeadline == 0
  }

  /// When transactions need the next turn, in monotonic nanoseconds.
  var transactionDeadline: UInt64 {
    // Only a leader measures its traffic.
    guard orders.transactions.isActive, traffic != nil else { return .max }
    return min(
      orders.transactions.coordinator.deadline(machine.locks),
      orders.transactions.participant.deadline(machine.locks, now: now.monotonic),
      departureDeadline)
  }

  private var departureDeadline: UInt64 {
    orders.transactions.departures.deadline(
      hasLeftovers: orders.transactions.hasLeftovers
        && !settings.bugs.contains(.departuresUnnoticed))
  }

  package mutating func noteClock(_ time: UInt64) {
    orders.transactions.clock = (time, now.monotonic)
  }

  private mutating func advanceTransactions(_ replica: ReplicaState, _ clerk: inout Clerk) {
    let context = TransactionContext(
      now: now, clock: orders.transactions.clock.time, level: level,
      holdsRequests: replica.holdsRequests || replica.isDraining,
      givenUp: aftermath.orphans.givenUp, bugs: settings.bugs)
    orders.transactions.coordinator.advance(machine, context)
    let capacity = Participant.Capacity(
      room: replica.room, spareBytes: orders.transactions.spareBytes,
      areScriptsRunning: orders.scripts.isRunning)
    orders.transactions.participant.advance(machine, context, capacity)
    if departureDeadline <= now.monotonic { checkDepartures(&clerk) }
  }

  private mutating func checkDepartures(_ clerk: inout Clerk) {
    let present =
      orders.transactions.participant.leftovers(in: machine.locks)
      + orders.transactions.coordinator.delivery.leftovers(in: machine.locks)
    for leftover in orders.transactions.departures.advance(&clerk, now: now, leftovers: present) {
      switch leftover.kind {
      case .lock(let id): orders.transactions.participant.unlock(id)
      case .decision(let part): orders.transactions.coordinator.delivery.confirm(part)
      }
    }
  }

  /// The client of a request has left, or with `nil` that of all requests on the connection.
  package mutating func withdraw(_ request: UInt64?, on connection: ConnectionID) {
    // Only a leader measures its traffic.
    guard traffic != nil, !machine.ownsAll, !settings.bugs.contains(.withdrawalsIgnored) else {
      return
    }
    orders.transactions.coordinator.withdrawals.add(request, on: connection, now: now.monotonic)
  }

  private mutating func carryOut(
    _ order: TransactionOrder, _ replica: ReplicaState, _ clerk: inout Clerk
  ) -> ServiceOrder? {
    switch order {
    case .send(let requester, let group, let record, let message):
      if group == identity.group, record.identity == identity.groupIdentity {
        if replica.isLeader { take(message, of: requester) }
        return nil
      }
      let bytes = message.encoded()
      let deadline = now.monotonic + Self.answerNanoseconds + clerk.patience(forBytes: bytes.count)
      let operation = clerk.submit(
        .toGroup(group, record, .redis(ShardID(0), work: bytes)), deadline: deadline, now: now)
      orders.transactions.asked[operation] = requester
    case .propose(let requester, let step): return .propose(requester, step.entry(level))
    case .confirm(let requester): return .read(requester)
    case .run(let requester, let command): addScripts(.commands([command]), of: requester)
    case .answer(let requester, .result(let result)):
      refreshMap()
      finish(requester, result)
    case .answer(let requester, .refused(let refusal)): refuse(requester, .refused(refusal))
    case .answer(_, .resumed), .answer(_, .unanswered): break
    case .publish(let messages): redis.publish(messages)
    }
    return nil
  }

  /// Takes the result of a request to the clerk; `false`: it is not about a transaction.
  mutating func answeredTransaction(_ question: OperationID, _ outcome: ClerkOutcome) -> Bool {
    guard let requester = orders.transactions.asked.removeValue(forKey: question) else {
      guard orders.transactions.departures.answered(question, outcome) else { return false }
      orders.transactions.isActive = true
      return true
    }
    let answer: TransactionAnswer =
      switch outcome {
      case .reply(.redis(let bytes)):
        (try? StoreResult(encoded: bytes)).map { .result($0) } ?? .refused(.notReady)
      case .reply(.refused(let refusal)): .refused(refusal)
      case .failed(let error) where error.code == .noRoom: .refused(.noRoom)
      case .failed(let error) where error.needsUpgrade: .refused(.invalid(Reason(error.message)))
      case .reply: .refused(.notReady)
      case .failed: .unanswered
      }
    orders.transactions.take(answer, for: requester)
    return true
  }

  /// An entry has changed the locks.
  mutating func noteLocks(unlocked keys: [[UInt8]]) {
    orders.transactions.isActive = true
    orders.transactions.participant.noteChange()
    guard !keys.isEmpty else { return }
    redis.retryNow()
    // Their last attempts may have failed because of the lock.
    if redis.hasBlocked { for key in keys { wakeClients(waitingFor: key) } }
  }

  /// A term of this replica as the leader begins or ends.
  mutating func restartTransactions() {
    // What was to be proposed in the last term must not be proposed in the next.
    func withoutEntries(_ orders: inout Queue<TransactionOrder>) {
      for order in orders.removeAll() {
        switch order {
        case .answer, .publish: orders.append(order)
        case .propose(let requester, _): orders.append(.answer(requester, .refused(.notReady)))
        case .send, .confirm, .run: break
        }
      }
    }
    withoutEntries(&orders.transactions.coordinator.orders)
    withoutEntries(&orders.transactions.participant.orders)
    orders.transactions.coordinator.abandon(settings.bugs)
    orders.transactions.participant.abandon()
    orders.transactions.departures = DepartureCheck()
    orders.transactions.isActive = true
  }
}
