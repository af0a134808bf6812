import KVBasics
import KVLinks
import KVSessions
import KVShardMap
import KVWire

/// Executes operations in the cluster: finds the shard, group and leader, numbers writes so that
/// repetitions apply once, and handles retries and timeouts.
///
/// A value without I/O: it takes the time and network events, and returns outcomes and network
/// commands. Each address has one connection for many parallel requests.
package struct Clerk: Sendable {
  private let anchor = Anchor()
  var settings: ClerkSettings
  /// The given controller addresses.
  let seeds: [String]
  var controllers: [String]
  /// `nil`: not given and not connected yet.
  var cluster: ClusterID?
  var random: SeededGenerator
  var now = Moment(monotonic: 0, wall: 0)
  var effects = ClerkEffects()

  package internal(set) var configuration: Configuration? {
    didSet {
      knowsConfiguration = configuration != nil
      routes.removeAll()
    }
  }
  /// Whether there is a ``configuration``, because copying that is slow.
  package private(set) var knowsConfiguration = false
  var hearsay = Hearsay()
  var refreshing = Refresh()
  var routes = LeaderRoutes()
  var operations = Slab(vacant: Pending(.refresh, deadline: 0))
  /// Callers' operations. Without any, the clerk's own requests pause, too.
  var userCount = 0
  var ready = Queue<Ticket>()
  /// See ``offerToNode(_:)``.
  package var takesOwnReads = false
  var ownReads = Queue<Ticket>()

  /// Open requests by id.
  var attempts = Slab(
    vacant: Attempt(
      operation: OperationID(rawValue: 0), connection: ConnectionID(.node, 0), endpoint: 0,
      party: .controllers, sentAt: 0))
  /// Requests by time. All have the same timeout.
  var timeouts = Queue<(request: UInt64, at: UInt64)>()
  var timers = TimerHeap<ClerkTimer>()

  var endpoints: [ServerLink] = []
  var endpointIndex: [String: Int] = [:]
  var connections: [ConnectionID: Int] = [:]
  /// Connections that only test the direct way, each with the relayed one.
  var directAttempts: [ConnectionID: ConnectionID] = [:]
  var numbering: Numbering
  /// The last refusal of a node to communicate with this clerk, unless another has accepted it
  /// since.
  package internal(set) var turnedAway: Reason?
  /// Endpoints with data to send, or with a connection that may have to be closed.
  var touched: [Int] = []
  var parties: [Party: PartyState] = [:]
  var sessions = ClerkSessions()
  var slowness = Slowness()

  /// The latest time for the next ``turn(_:_:)``, in monotonic nanoseconds.
  package internal(set) var nextDeadline: UInt64?

  /// The latest deadline that ``waitForBusyNodes(_:)`` has led to, in monotonic nanoseconds.
  package internal(set) var extendedUntil: UInt64 = 0

  /// Information that may be newer than the configuration.
  struct Hearsay: Sendable {
    /// Groups of older configurations. A caller that asks for one of these gets the newest
    /// addresses, also for groups that have left since.
    var records: [GroupID: GroupRecord] = [:]
    /// Shard owners that groups reported.
    var owners: [ShardID: ShardOverride] = [:]
  }

  /// Requests for the newest configuration.
  struct Refresh: Sendable {
    /// The open request.
    var operation: OperationID?
    var isScheduled = false
    /// Requests since the last one that returned something newer.
    var fruitless = 0
    /// Operations that wait for a newer configuration.
    var waiting: [Ticket] = []
    /// All controllers as one of them reported; empty: none has.
    var named: [String] = []
    /// See ``Clerk/controllersOweSince``.
    var owedSince: UInt64?
    /// The configuration came from another node, so requests to the controllers continue.
    var isUnconfirmed = false
    var search = Search()
  }

  /// The ids for connections of this clerk.
  struct Numbering: Sendable {
    let portKind: PortKind
    var next: UInt64 = 1

    mutating func take() -> ConnectionID {
      defer { next += 1 }
      return ConnectionID(portKind, next)
    }
  }

  /// - Parameters:
  ///   - controllers: addresses of some controllers, which name the others.
  ///   - cluster: `nil`: accepts the cluster of the first node.
  ///   - portKind: identifies this clerk's connections.
  package init(
    settings: ClerkSettings, controllers: [String], cluster: ClusterID?, portKind: PortKind,
    seed: UInt64
  ) {
    self.settings = settings
    seeds = controllers
    self.controllers = controllers
    self.cluster = cluster
    numbering = Numbering(portKind: portKind)
    random = SeededGenerator(seed: seed)
  }

  /// After this time without a reply, another replica is asked. Nodes keep to the usual one: they
  /// are few, and leaders tell them when they are busy.
  var attemptTimeout: UInt64 {
    settings.takesParts
      ? settings.attemptTimeout
      : slowness.timeout(usual: settings.attemptTimeout, now: now.monotonic)
  }

  /// Unfinished operations.
  package var pendingCount: Int { userCount }

  /// The number of requests for an unfinished operation, and its last problem.
  package func attempts(of id: OperationID) -> (count: Int, problem: String) {
    operations[id].map { ($0.attempts, $0.lastProblem.text) } ?? (0, "")
  }

  /// Accepts an operation for the next turn. It finishes exactly once, at the latest at `deadline`
  /// (monotonic nanoseconds). Its outcome comes with `tag`, which means nothing to the clerk.
  package mutating func submit(
    _ operation: ClerkOperation, tag: UInt8 = 0, deadline: UInt64, now: Moment
  ) -> OperationID {
    self.now.monotonic = max(self.now.monotonic, now.monotonic)
    nextDeadline = self.now.monotonic
    if let error = refusal(of: operation) {
      let key = operations.insert(Pending(.user(operation), deadline: deadline))
      _ = operations.remove(key)
      effects.finished.append((OperationID(rawValue: key), .failed(error), tag))
      return OperationID(rawValue: key)
    }
    userCount += 1
    let id = start(Pending(.user(operation), deadline: deadline, tag: tag))
    if settings.awaitsLongReads, case .redisAt = operation { waitForBusyNodes(id) }
    return id
  }

  /// Drops an operation without a result. It may still be applied.
  package mutating func cancel(_ id: OperationID) {
    if operations[id]?.work.isUser == true { forget(id) }
  }

  /// Sends an operation however many others are open, and does not count it towards
  /// ``ClerkSettings/requestsPerLinkMax``. For requests that are no load, and for those that open
  /// requests may be waiting for. The caller must limit their number.
  package mutating func exemptFromLimit(_ id: OperationID) {
    if let slot = operations.slot(of: id) { operations.items[slot].isExempt = true }
  }

  /// Sends the operation of a Redis client no more. It fails as `unavailable`, unless a request for
  /// it is open: then the reply to that one still counts.
  /// - Returns: that request; `nil`: there is none.
  package mutating func withdraw(_ id: OperationID) -> (address: String, request: UInt64)? {
    guard let pending = operations[id], pending.work.isUser else { return nil }
    operations[id]?.sendBy = 0
    guard case .inFlight(let request) = pending.state, let attempt = attempts[request] else {
      enter(.ready, id)
      nextDeadline = now.monotonic
      return nil
    }
    return (endpoints[attempt.endpoint].address, request)
  }

  /// Processes events and does everything that is possible now.
  package mutating func turn(_ now: Moment, _ inputs: [LinkInput]) -> ClerkEffects {
    self.now = Moment(
      monotonic: max(self.now.monotonic, now.monotonic), wall: now.wall)
    if userCount > 1, !inputs.isEmpty { effects.finished.reserveCapacity(min(userCount, 64)) }
    for input in inputs {
      switch input {
      case .accepted, .finished, .congested, .name, .certified: break
      case .connected(let connection):
        if let endpoint = connections[connection] { endpoints[endpoint].isAccepted = true }
        directAttemptEnded(connection, isOpen: true)
      case .received(let connection, let bytes): receive(bytes, on: connection)
      case .closed(let connection, let reason, _):
        directAttemptEnded(connection, isOpen: false)
        if let endpoint = connections[connection] {
          failLink(endpoint, Reason(reason), isClosed: true)
        }
      }
    }
    fireTimers()
    // This ends, because each operation is either sent or waits.
    repeat {
      while let ticket = ready.popFirst() { if isCurrent(ticket) { advance(ticket.operation) } }
      serveWaiting()
      sendQueued()
    } while !ready.isEmpty || !sessions.freed.isEmpty
    flushLinks()
    dropSpentTimers()
    var result = ClerkEffects()
    swap(&result, &effects)
    return result
  }

  mutating func start(_ pending: consuming Pending) -> OperationID {
    let deadline = pending.deadline
    let id = OperationID(rawValue: operations.insert(pending))
    if deadline < .max { timers.push(.deadline(id), at: deadline) }
    ready.append(Ticket(operation: id, token: 0))
    return id
  }

  /// Changes the state of an operation, which invalidates the tickets of the previous one.
  @discardableResult
  mutating func enter(_ state: Pending.State, _ id: OperationID) -> Ticket {
    let token = operations.slot(of: id).map { operations.items[$0].enter(state) } ?? 0
    let ticket = Ticket(operation: id, token: token)
    if case .ready = state { ready.append(ticket) }
    return ticket
  }

  func isCurrent(_ ticket: Ticket) -> Bool {
    operations.slot(of: ticket.operation).map { operations.items[$0].token } == ticket.token
  }

  private mutating func fireTimers() {
    while let timeout = timeouts.first, timeout.at <= now.monotonic {
      _ = timeouts.popFirst()
      timeOut(timeout.request)
    }
    while let timer = timers.first, timer.at <= now.monotonic {
      _ = timers.popFirst()
      switch timer.kind {
      case .deadline(let id): expireOrExtend(id)
      case .wake(let ticket):
        if isCurrent(ticket) { enter(.ready, ticket.operation) }
      case .greeting(let connection):
        if let endpoint = connections[connection], endpoints[endpoint].welcome == nil {
          failLink(endpoint, "no answer to the hello", isClosed: false, isSilent: true)
        }
      case .directAttempt(let connection): attemptDirectly(besides: connection)
      case .refresh:
        refreshing.isScheduled = false
        refresh()
      case .search: if matters(timer) { search() }
      }
    }
  }

  /// Avoids needless wake-ups, and frees memory.
  private mutating func dropSpentTimers() {
    while let timeout = timeouts.first,
      attempts.slot(of: timeout.request).map({ attempts.items[$0].isLate }) ?? true
    {
      _ = timeouts.popFirst()
    }
    while let timer = timers.first, !matters(timer) { _ = timers.popFirst() }
    if timers.count > 1_024 + 4 * operations.count {
      // Moved out of the clerk during the filter, to avoid a copy.
      var heap = TimerHeap<ClerkTimer>()
      swap(&heap, &timers)
      heap.keep { matters($0) }
      swap(&heap, &timers)
    }
    nextDeadline = timers.first?.at
    if let timeout = timeouts.first?.at, timeout < nextDeadline ?? .max { nextDeadline = timeout }
  }

  private func matters(_ timer: TimerHeap<ClerkTimer>.Timer) -> Bool {
    switch timer.kind {
    case .deadline(let id): operations.slot(of: id) != nil
    case .wake(let ticket): isCurrent(ticket)
    case .greeting(let connection):
      connections[connection].map { endpoints[$0].welcome == nil } ?? false
    case .directAttempt(let connection): connections[connection] != nil
    case .refresh: refreshing.isScheduled
    case .search: refreshing.search.nextAt == timer.at
    }
  }

  mutating func jitter(_ range: ClosedRange<UInt64>) -> UInt64 {
    let width = range.upperBound - range.lowerBound
    return range.lowerBound + random.next().multipliedFullWidth(by: width + 1).high
  }
}
