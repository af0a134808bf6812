import KVBalancing
import KVBasics
import KVLinks
import KVSessions
import KVShardMap
import KVWire

/// Refers to an operation in one state. Invalid after the next change.
struct Ticket: Hashable {
  var operation: OperationID
  var token: UInt32
}

/// Nodes that can execute an operation through their leader.
enum Party: Hashable {
  case controllers
  case group(GroupID, GroupIdentity)
  case node(String)

  /// Used by dictionaries instead of the standard hash, since each request looks its group up.
  func _rawHashValue(seed: Int) -> Int {
    switch self {
    case .controllers: seed
    case .group(let group, _): Int(group.rawValue) &+ seed
    case .node(let address): address.utf8.reduce(seed) { $0 &* 31 &+ Int($1) }
    }
  }
}

/// An unfinished operation.
struct Pending {
  enum Work {
    case user(ClerkOperation)
    case openSession(ShardID?)
    case refresh
    /// Asks one node; see ``Search``.
    case look(String)
  }

  enum State: Hashable {
    /// To be processed in this turn.
    case ready
    /// Waits for a session or the first configuration.
    case waiting
    /// Waits for a timer or a newer configuration.
    case paused
    /// Waits for a connection or for room on it.
    case queued
    /// Contains the id of the request.
    case inFlight(UInt64)
  }

  /// See ``Clerk/waitForBusyNodes(_:)``. Times are monotonic nanoseconds.
  struct Patience {
    let submittedAt: UInt64
    let until: UInt64
    /// The endpoint at which it has last waited to be sent.
    var endpoint: Int?
  }

  let work: Work
  var deadline: UInt64
  var patience: Patience?
  var state = State.ready
  /// See ``Clerk/exemptFromLimit(_:)``.
  var isExempt = false
  /// See ``Clerk/allowOlderNodes(_:until:)``.
  var olderNodesDeadline: UInt64 = 0
  /// Until when it may wait for a leader that is too busy to take a connection.
  var excusedUntil: UInt64 = 0
  /// Incremented with each change of `state`.
  var token: UInt32 = 0
  var write: WriteID?
  /// The key's shard; `nil`: the layout is not known yet.
  var shard: ShardID?
  /// Requests that timed out but may still be answered.
  var late: [UInt64] = []
  var attempts = 0
  /// An attempt ended without confirmation that it was not applied.
  var mayHaveBeenApplied = false
  /// From this time on, in monotonic nanoseconds, the work of a Redis client is not sent any more.
  var sendBy = UInt64.max
  /// The caller's mark, which comes back with the outcome.
  let tag: UInt8
  /// Consecutive hints without a pause.
  var hops = 0
  var pauses = 0
  /// Replicas that could not answer a read for any replica.
  var tried: [BackendAddress] = []
  var renewals = 0
  var lastProblem: Reason = "not sent yet"
  var lastEndpoint: String?

  init(_ work: Work, deadline: UInt64, tag: UInt8 = 0) {
    self.work = work
    self.deadline = deadline
    self.tag = tag
  }

  /// Changes the state and returns the new token.
  mutating func enter(_ state: State) -> UInt32 {
    self.state = state
    token &+= 1
    return token
  }

  /// The session for the operation; `.some(nil)`: the controllers' session.
  @inline(__always)
  var sessionKey: ShardID?? { work.sessionKey(at: shard) }
}

extension Pending.Work {
  /// See ``Pending/sessionKey``.
  func sessionKey(at shard: ShardID?) -> ShardID?? {
    switch self {
    case .user(.write), .user(.transact), .user(.namespace(_, _, isNumbered: true)):
      shard.map { .some($0) } ?? nil
    case .user(.control): .some(nil)
    default: nil
    }
  }

  var isUser: Bool { if case .user = self { true } else { false } }

  /// Whether any replica may answer.
  var isForAnyReplica: Bool {
    switch self {
    case .user(.get(_, .stale)), .user(.get(_, .linearizableAnywhere)): true
    default: false
    }
  }

  /// Whether it is sent once to one node.
  var isForOneNode: Bool {
    switch self {
    case .user(.status), .user(.redisAt), .user(.reach), .look: true
    default: false
    }
  }

  var isMutation: Bool {
    switch self {
    case .user(.write), .user(.transact), .user(.control), .user(.register), .user(.membership),
      .user(.machines),
      .user(.toGroup(_, _, .deleteShard)), .user(.redis(_, _, isWrite: true)),
      .user(.namespace(_, _, isNumbered: true)):
      true
    default: false
    }
  }

  /// Whether a repetition would be applied again, so that it is forbidden if the first attempt may
  /// have succeeded.
  var isForOnce: Bool {
    if case .user(.redis(_, _, isWrite: true)) = self { true } else { false }
  }
}

/// An open request.
struct Attempt {
  var operation: OperationID
  var connection: ConnectionID
  var endpoint: Int
  var party: Party
  var sentAt: UInt64
  /// See ``Clerk/exemptFromLimit(_:)``.
  var isExempt = false
  /// When the server has last said that it has the request, in monotonic nanoseconds; 0: never.
  var confirmedAt: UInt64 = 0
  var isLate = false
}

/// An address with its connection.
struct ServerLink {
  private let anchor = Anchor()
  var address: String
  /// The form of ``address`` in pools.
  var backend: BackendAddress
  /// The party whose pool contains the address.
  var party: Party?
  /// `nil`: not connected.
  var connection: ConnectionID?
  /// When it was opened, in monotonic nanoseconds.
  var openedAt: UInt64 = 0
  /// The address of the node that passes the connection on; `nil`: it is direct.
  var relay: String?
  /// Since when it has accepted each direct connection without a greeting; `nil`: it has not.
  var ungreetedSince: UInt64?
  /// When the first and the latest of its connections have failed, since one has last worked.
  var failing: ClosedRange<UInt64>?
  /// Whether the present connection was accepted.
  var isAccepted = false
  /// A replica that has lately heard from it, and until when that counts.
  var witness: (address: String, until: UInt64)?
  /// Whether the last connection was relayed, so that the next one is direct.
  var hasRelayFailed = false
  /// The node's greeting; `nil`: not complete.
  var welcome: Welcome? { didSet { level = welcome?.level ?? .zero } }
  /// That of the ``welcome``. Reading it there would copy the whole link for each request.
  private(set) var level = FeatureLevel.zero
  /// Why the connection takes no more requests, and is about to be closed; `nil`: it stays.
  var retirement: Reason?
  var decoder = FrameDecoder(limits: .greeting)
  var output: [UInt8] = []
  /// The requests of this turn that follow ``output``.
  var batch = MessageBatch()
  var queue = Queue<(ticket: Ticket, party: Party)>()
  var large = LargeTraffic()
  /// Open requests without late ones.
  var inFlight = 0
  /// Those of them that do not count towards the limit.
  var exempt = 0
  var lastReceived: UInt64 = 0
  /// When the node last carried out a write, or said that it works on one; 0: never.
  var advancedAt: UInt64 = 0
  /// Failures since the last reply.
  var failures = 0
  /// It refused the last login.
  var rejectsLogin = false
  /// It has failed and not greeted since, so operations prefer others.
  var isSuspect = false
  /// No connection attempt before this time.
  var retryAt: UInt64 = 0
  /// No probe before this time while there are others.
  var restUntil: UInt64 = 0
  /// It has data to send at the end of the turn.
  var isTouched = false

  init(address: String) { self.init(address: address, backend: BackendAddress(address)) }

  init(address: String, backend: BackendAddress) {
    self.address = address
    self.backend = backend
  }

  var isIdle: Bool {
    queue.isEmpty && !large.hasQueued && inFlight == 0 && output.isEmpty && batch.isEmpty
  }
}

/// The session for exactly-once writes to a shard or the controllers.
struct ClerkSession {
  /// `nil`: not open.
  var id: SessionID?
  var opening: OperationID?
  /// Whether it has neither had an id nor asked for one.
  var isUnused = true
  private(set) var next: UInt64 = 1
  /// The lowest unanswered number.
  private(set) var first: UInt64 = 1
  private var answered: Set<UInt64> = []
  /// Operations that wait for the session or its window.
  var waiting = Queue<Ticket>()

  func hasRoom(window: UInt64) -> Bool { id != nil && next - first < window }

  /// The next number; `nil`: the window is full.
  mutating func take(window: UInt64) -> UInt64? {
    guard hasRoom(window: window) else { return nil }
    defer { next += 1 }
    return next
  }

  /// Marks a number as completed.
  /// - Returns: whether operations wait.
  mutating func release(_ number: UInt64) -> Bool {
    if number == first { first += 1 } else { answered.insert(number) }
    while !answered.isEmpty, answered.remove(first) != nil { first += 1 }
    return !waiting.isEmpty
  }

  /// Starts again. Waiting operations remain.
  mutating func reset(to id: SessionID?) {
    self.id = id
    opening = nil
    next = 1
    first = 1
    answered = []
  }
}
