import KVAccess
import KVBalancing
import KVRESP
import KVRedisCommands

/// The settings of a proxy in front of a Redis Cluster, checked and complete.
package struct RedisProxySettings: Hashable, Sendable {
  /// One or more nodes, from which the proxy learns of all others. It can also be a single server
  /// without a cluster.
  package var nodes: [BackendAddress]
  /// Whether the proxy connects to all nodes by TLS.
  package var nodesUseTLS = false
  package var replicaReads = ReplicaReads.off
  /// The login for the nodes; `nil`: none.
  package var upstream: Credentials?
  /// The users and passwords of clients. Without any, clients need not log in.
  package var accounts = Accounts()
  /// Whether clients that are not logged in as one of the users may send commands that manage
  /// servers, such as CONFIG SET.
  package var allowsAdmin = false
  /// The time between two regular questions about the cluster, in nanoseconds.
  package var refreshInterval: UInt64 = 60_000_000_000
  /// Whether commands of a client for one slot are always sent one at a time, and not only after
  /// one was refused.
  package var hasStrictOrder = false
  /// How many MOVED and ASK redirections one command follows.
  package var redirectsMax = 3
  package var timeouts = RedisProxyTimeouts()
  package var limits = RedisProxyLimits()
  /// Requests that took at least so many nanoseconds are recorded; `nil`: none.
  package var recordedFrom: UInt64?
  /// The most clients of one address; 0: no limit of its own.
  package var connectionsPerAddressMax = 0
  /// The port that clients connect to, which INFO and CLUSTER report.
  package var port: UInt16 = 6379

  package init(nodes: [BackendAddress]) { self.nodes = nodes }
}

/// Which clients get their reads answered by replicas.
package enum ReplicaReads: String, CaseIterable, Sendable {
  case off
  /// Those that have sent READONLY.
  case onRequest = "on-request"
  case always
}

/// Timeouts in nanoseconds.
package struct RedisProxyTimeouts: Hashable, Sendable {
  /// How long a command waits while the cluster cannot serve it, because a slot moves or a master
  /// is being replaced.
  package var held: UInt64 = 5_000_000_000
  /// The time between two attempts to send such a command.
  package var retry: UInt64 = 50_000_000
  /// For a node to accept a connection and the login.
  package var connect: UInt64 = 2_000_000_000
  /// For any answer on a connection that owes one; then the connection is given up.
  package var answer: UInt64 = 60_000_000_000
  /// For a node to report the state of the cluster.
  package var question: UInt64 = 1_000_000_000
  /// How long an idle connection that served only one client is kept for the next.
  package var keptConnection: UInt64 = 55_000_000_000

  package init() {}
}

/// Limits for sizes and numbers.
package struct RedisProxyLimits: Hashable, Sendable {
  /// Limits of one request, for clients that are logged in.
  package var request = RequestLimits(
    argumentsMax: 1 << 20, argumentBytesMax: 512 << 20, lineBytesMax: 64 << 10,
    requestBytesMax: 512 << 20, isKnown: true)
  /// Limits of the commands between MULTI and EXEC.
  package var transaction: TransactionLimits = {
    var limits = TransactionLimits()
    limits.bytesMax = 4 << 20
    return limits
  }()
  /// The longest answer in bytes; a longer one becomes an error. A value in Redis has up to 512
  /// MiB.
  package var answerBytesMax = 520 << 20
  /// The most unanswered requests of one client. Above that, the proxy stops reading from it.
  package var pipelineMax = 1_024
  /// How many bytes of one client's answers may wait for an earlier one.
  package var parkedBytesMax = 64 << 20
  /// How many bytes of requests all clients of a worker may have unanswered. Above that, no request
  /// is started.
  package var pendingBytesMax = 64 << 20
  /// The most channels and patterns of one client.
  package var subscriptionsMax = 10_000

  package init() {}
}
