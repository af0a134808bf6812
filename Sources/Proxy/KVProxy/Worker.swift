import KVBalancing
import KVBasics
import KVLinks
import KVPorts

extension PortKind {
  /// Client connections of a proxy. If a worker has several listening sockets, each has its own
  /// port: this one and the numbers after it, up to 1,999.
  package static let proxyClients = PortKind(rawValue: 1_000)
  /// Connections to backends, which the loop relays.
  package static let proxyBackends = PortKind(rawValue: 2_000)
  /// Connections for health checks.
  package static let proxyChecks = PortKind(rawValue: 2_001)
  /// TLS connections to backends, and TLS connections for health checks.
  package static let secureProxyBackends = PortKind(rawValue: 2_002)
  package static let secureProxyChecks = PortKind(rawValue: 2_003)

  /// Whether connections at this port carry requests of clients to backends.
  package var isForBackends: Bool { self == .proxyBackends || self == .secureProxyBackends }
  /// Whether connections at this port carry the proxy's own questions to backends.
  package var isForChecks: Bool { self == .proxyChecks || self == .secureProxyChecks }
}

/// One worker of the proxy, in one of its modes, as a value: everything that one thread decides.
/// Each worker has its own clients and its own connections to backends.
package protocol ProxyWorker: Sendable {
  /// The settings of this mode, checked and complete.
  associatedtype Settings: Sendable

  /// Takes events in their order, and returns what must be done.
  mutating func turn(_ now: Moment, _ inputs: [WorkerInput<Settings>]) -> WorkerEffects
  /// When a turn is needed even without an event, in monotonic nanoseconds; `.max`: never.
  var deadline: UInt64 { get }
  /// A backend's name has resolved for the first time, or to new addresses. Call ``turn(_:_:)``
  /// afterwards.
  ///
  /// - Parameter outdated: connections to addresses that the name no longer has.
  mutating func resolved(_ name: ResolvedName, outdated: [ConnectionID])
}

extension ProxyWorker {
  /// Does nothing, because new connections use the new addresses anyway.
  package mutating func resolved(_ name: ResolvedName, outdated: [ConnectionID]) {}
}

/// An input of a worker.
package enum WorkerInput<Settings: Sendable>: Sendable {
  case link(LinkInput)
  /// New settings. Active requests finish under the old ones.
  ///
  /// Indirect, because otherwise each link would be copied with as many bytes as settings have.
  indirect case settings(Settings)
  /// A change of one backend by an operator or a health check, for all pools that contain it.
  indirect case order(BackendOrder)
  /// Requests a report of all counters, in ``WorkerEffects/report``.
  case report
  /// Finish active requests and accept nothing new. ``WorkerEffects/isDrained`` reports the end.
  case drain
  /// After ``drain``: the process ends very soon, so do not wait for clients without an active
  /// request.
  case hurry
}

/// A change of one backend that all workers apply.
package enum BackendOrder: Hashable, Sendable {
  /// Health checks found the backend healthy or not.
  case healthy(BackendAddress, Bool)
  /// Another worker suspended the backend after failed requests.
  case failed(BackendAddress)
  /// `false`: the backend is drained, so it gets no new requests and finishes its active ones.
  case enabled(BackendAddress, Bool)
  /// A new weight, until the settings are read again.
  case weight(BackendAddress, UInt16)
  /// The weight that the backend reports in its answers to this check; `nil`: it reports none any
  /// more. It applies only to the pools with that check.
  case reportedWeight(BackendAddress, UInt16?, CheckSettings)
  /// A backend has room, and requests of other workers wait in a queue.
  case room
  /// A client of another worker has opened a connection to its backend, which its next connections
  /// must also use.
  case joined(ClientSession)
  /// A client of another worker has closed such a connection.
  case left(ClientSession)
  /// The question where a client of another worker is blocked, or the answer.
  case blocked(BlockedClient)
}

/// A client of a Redis proxy whose command blocks, such as BLPOP. One worker asks where the client
/// is blocked, and the worker that has the client answers.
package struct BlockedClient: Hashable, Sendable {
  package struct Place: Hashable, Sendable {
    package var node: BackendAddress
    /// The number that the node's CLIENT ID returns for the connection.
    package var connection: Int64

    package init(node: BackendAddress, connection: Int64) {
      self.node = node
      self.connection = connection
    }
  }

  /// The number that the client got from CLIENT ID.
  package var id: Int64
  /// Identifies the question; the answer has the same number.
  package var question: UInt64
  /// The nodes at which the client is blocked; empty: none. `nil`: this is the question.
  package var places: [Place]?

  package init(id: Int64, question: UInt64) {
    self.id = id
    self.question = question
  }
}

/// A client whose connections must all use the same backend.
package struct ClientSession: Hashable, Sendable {
  /// The key by which clients are distinguished.
  package var client: String
  package var backend: BackendAddress
  /// Grows whenever the client moves to another backend. Where workers disagree, the highest number
  /// counts.
  package var version: UInt64

  package init(client: String, backend: BackendAddress, version: UInt64) {
    self.client = client
    self.backend = backend
    self.version = version
  }
}

/// What a worker wants to have done.
package struct WorkerEffects: Sendable {
  package var links: [LinkEffect] = []
  package var events: [LogEvent] = []
  /// One record for each finished request or closed connection, if records are wanted.
  package var records: [AccessRecord] = []
  /// Changes for the other workers.
  package var orders: [BackendOrder] = []
  package var report: WorkerReport?
  /// After ``WorkerInput/drain``: whether all active requests are done.
  package var isDrained = false

  package init() {}
}

/// A finished request for the access log, or a closed connection in modes that forward whole
/// connections.
package struct AccessRecord: Hashable, Sendable {
  /// The client's address and port; only the address, if a trusted proxy reported it.
  package var client = ""
  /// The address and port of the trusted proxy that sent the client's request; empty: there is
  /// none.
  package var proxy = ""
  /// For Redis: the command in lower case, and its first key. Empty in other modes; the key may
  /// also be empty.
  package var command = ""
  package var key = ""
  /// Whether the request waits for other clients, so that its duration says nothing about the
  /// servers.
  package var isPatient = false
  /// The HTTP method. Empty for a connection, which has no target, host and status either.
  package var method = ""
  /// The target as the client sent it.
  package var target = ""
  package var host = ""
  /// The status that the client got; 0: it left before.
  package var status = 0
  /// The backend that answered, or the last one tried; `nil`: none was tried.
  package var backend: BackendAddress?
  /// The number of attempts, at all backends.
  package var attempts = 0
  /// Bytes of bodies.
  package var receivedBytes = 0
  package var sentBytes = 0
  /// When the head of the request was complete, in milliseconds since 1970.
  package var beganAt: UInt64 = 0
  /// Nanoseconds until the head of the response arrived, and until everything was done.
  package var firstByteTook: UInt64 = 0
  package var took: UInt64 = 0
  /// How many of these nanoseconds the request waited in a queue.
  package var queueTook: UInt64 = 0
  /// Why the proxy itself answered, as named in `Proxy-Status`; `nil`: a backend answered.
  package var problem: String?
  /// What the last failing backend did wrong, in words, even if another one answered afterwards;
  /// `nil`: none failed.
  package var detail: String?

  package init() {}
}

/// The counters of a worker since it started.
package struct WorkerReport: Sendable {
  /// Open client connections.
  package var clients = 0
  /// Active requests of clients.
  package var requests = 0
  /// How many of these wait in a queue.
  package var queued = 0
  /// Requests that the proxy answered itself, by status.
  package var refusals: [Int: Int] = [:]
  /// How often nodes of a Redis Cluster did not carry out a command, by the error that they sent
  /// instead; empty in other modes.
  package var redirects: [RedirectKind: UInt64] = [:]
  /// The backends, by pool, then by address.
  package var backends: [BackendReport] = []

  package init() {}
}

/// Errors with which a node of a Redis Cluster refuses a command that another node can carry out,
/// or the same node later.
package enum RedirectKind: String, CaseIterable, Comparable, Hashable, Sendable {
  case ask, clusterdown, loading, masterdown, moved, readonly, tryagain

  package static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
}

/// One backend of a pool, as one worker knows it.
package struct BackendReport: Sendable {
  package var pool: String
  package var peer: Peer
  package var isBackup: Bool
  /// Whether the backend can be chosen at the moment.
  package var isAvailable: Bool
  package var counts = BackendCounts()
  /// `false`: the backend's name has not resolved yet.
  package var isResolved = true
  /// The reason of the latest failed request, in words; `nil`: none failed, or it is unknown.
  package var problem: String?

  package init(pool: String, peer: Peer, isBackup: Bool, isAvailable: Bool) {
    self.pool = pool
    self.peer = peer
    self.isBackup = isBackup
    self.isAvailable = isAvailable
  }
}
