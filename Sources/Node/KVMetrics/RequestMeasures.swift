import KVAdmin
import KVWire

/// The kind of a request to this node, from a client or another node.
package enum RequestOperation: Int, CaseIterable, Sendable {
  case get, put, append, delete
  case compareAndSet
  /// A read that any replica can answer.
  case getAnywhere
  /// A read of what a replica has applied, however old.
  case staleGet
  case openSession
  /// Requests for a configuration, from groups and clients.
  case query
  /// Changes of the configuration or of a group's replicas, and previews of such changes.
  case control
  /// Requests for a shard's data, or for its release by the owner.
  case migration
  case status
  /// Commands that a Redis client sent together, for keys of this group or another one.
  case redisRead, redisWrite
  /// Commands of a Redis client that another node forwarded.
  case redisForward

  package init(_ request: Request.Body) {
    switch request {
    case .get: self = .get
    case .write(_, _, .put): self = .put
    case .write(_, _, .append): self = .append
    case .write(_, _, .delete): self = .delete
    case .write(_, _, .compareAndSet): self = .compareAndSet
    case .getAnywhere: self = .getAnywhere
    case .staleGet: self = .staleGet
    case .openSession: self = .openSession
    case .query, .report: self = .query
    case .control, .plan, .register, .membership, .machines: self = .control
    case .shardData, .deleteShard, .copyShard: self = .migration
    case .status, .reach: self = .status
    case .redis: self = .redisForward
    }
  }

  /// The kind as it appears in the label.
  package var name: String {
    switch self {
    case .get: "get"
    case .put: "put"
    case .append: "append"
    case .delete: "delete"
    case .compareAndSet: "compare_and_set"
    case .getAnywhere: "get_anywhere"
    case .staleGet: "stale_get"
    case .openSession: "open_session"
    case .query: "query"
    case .control: "control"
    case .migration: "hand_over"
    case .status: "status"
    case .redisRead: "redis_read"
    case .redisWrite: "redis_write"
    case .redisForward: "redis_forward"
    }
  }
}

/// The result of a request.
package enum RequestResult: Int, CaseIterable, Sendable {
  /// The request was carried out, even if the key does not exist or has an unexpected value.
  case ok
  // The refusals.
  case wrongLeader, noLeader, wrongGroup, notReady, overloaded, noRoom, sessionExpired
  case outcomeUnknown, invalid

  package init(_ reply: Reply.Body) {
    guard case .refused(let refusal) = reply else {
      self = .ok
      return
    }
    switch refusal {
    case .wrongLeader: self = .wrongLeader
    case .noLeader: self = .noLeader
    case .wrongGroup: self = .wrongGroup
    case .notReady: self = .notReady
    case .overloaded: self = .overloaded
    case .noRoom: self = .noRoom
    case .sessionExpired: self = .sessionExpired
    case .outcomeUnknown: self = .outcomeUnknown
    case .invalid: self = .invalid
    }
  }

  /// The result as it appears in the label.
  package var name: String {
    switch self {
    case .ok: "ok"
    case .wrongLeader: "wrong_leader"
    case .noLeader: "no_leader"
    case .wrongGroup: "wrong_group"
    case .notReady: "not_ready"
    case .overloaded: "overloaded"
    case .noRoom: "no_room"
    case .sessionExpired: "session_expired"
    case .outcomeUnknown: "outcome_unknown"
    case .invalid: "invalid"
    }
  }
}

/// Counters of requests by kind and result. Each combination has its place from the start, so that
/// recording allocates no memory.
package struct RequestMeasures: Sendable {
  // Stored, because `allCases` creates a new array on each call.
  private static let resultCount = RequestResult.allCases.count

  private var counts = [UInt64](
    repeating: 0, count: RequestOperation.allCases.count * resultCount)
  private var latencies = [LatencyHistogram](
    repeating: LatencyHistogram(), count: RequestOperation.allCases.count)

  package init() {}

  /// - Parameter nanoseconds: the time from reading the request to writing its answer. It is not
  ///   recorded for refused requests, because quick refusals would make a slow node look fast.
  package mutating func record(
    _ operation: RequestOperation, _ result: RequestResult, nanoseconds: UInt64
  ) {
    counts[Self.place(operation, result)] &+= 1
    if result == .ok { latencies[operation.rawValue].record(nanoseconds: nanoseconds) }
  }

  package func count(_ operation: RequestOperation, _ result: RequestResult) -> UInt64 {
    counts[Self.place(operation, result)]
  }

  /// Times of the requests that were carried out.
  package func latencies(of operation: RequestOperation) -> LatencyHistogram {
    latencies[operation.rawValue]
  }

  /// The kinds that were requested at least once.
  package var operations: [RequestOperation] {
    RequestOperation.allCases.filter { operation in
      RequestResult.allCases.contains { count(operation, $0) > 0 }
    }
  }

  private static func place(_ operation: RequestOperation, _ result: RequestResult) -> Int {
    operation.rawValue * resultCount + result.rawValue
  }
}
