/// Why a call has failed. Clients compare the texts that begin with `etcdserver:`, so these are
/// exactly etcd's.
package struct EtcdError: Error, Hashable, Sendable {
  /// The status codes of gRPC.
  package enum Code: UInt8, Sendable {
    case unknown = 2
    case invalidArgument = 3
    case notFound = 5
    case permissionDenied = 7
    case resourceExhausted = 8
    case failedPrecondition = 9
    case outOfRange = 11
    case unimplemented = 12
    case `internal` = 13
    case unavailable = 14
    case unauthenticated = 16
  }

  package let code: Code
  package let message: String

  package init(_ code: Code, _ message: String) { (self.code, self.message) = (code, message) }

  private static func etcd(_ code: Code, _ text: String) -> EtcdError {
    EtcdError(code, "etcdserver: " + text)
  }

  // Requests that can never succeed.
  package static let emptyKey: Self = etcd(.invalidArgument, "key is not provided")
  package static let valueProvided: Self = etcd(.invalidArgument, "value is provided")
  package static let leaseProvided: Self = etcd(.invalidArgument, "lease is provided")
  package static let duplicateKey: Self = etcd(
    .invalidArgument, "duplicate key given in txn request")
  package static let tooManyOperations: Self = etcd(
    .invalidArgument, "too many operations in txn request")
  package static let requestTooLarge: Self = etcd(.invalidArgument, "request is too large")
  package static let leaseTooLong: Self = etcd(.outOfRange, "too large lease TTL")
  package static let keyTooLong: Self = EtcdError(
    .invalidArgument, "shardkv: a key may have at most \(EtcdLimits.keyBytesMax) bytes")
  package static let notServed: Self = EtcdError(
    .unimplemented, "shardkv: this call of etcd's API is not served")
  package static let noSnapshots: Self = EtcdError(
    .unimplemented, "shardkv: there are no snapshots in etcd's format: use 'shardkv-cli backup'")

  package static func malformed(_ reason: String) -> EtcdError {
    EtcdError(.invalidArgument, "shardkv: the request is malformed: \(reason)")
  }

  // Requests that the state of the namespace refuses.
  package static let keyNotFound: Self = etcd(.invalidArgument, "key not found")
  package static let leaseNotFound: Self = etcd(.notFound, "requested lease not found")
  package static let leaseExists: Self = etcd(.failedPrecondition, "lease already exists")
  package static let compacted: Self = etcd(
    .outOfRange, "mvcc: required revision has been compacted")
  package static let futureRevision: Self = etcd(
    .outOfRange, "mvcc: required revision is a future revision")
  package static let lockLost: Self = EtcdError(
    .notFound,
    "shardkv: the key of the lock was deleted, has ended with its lease, or is from before a "
      + "restore or recovery")
  package static let beingRestored: Self = EtcdError(
    .unavailable,
    "shardkv: the namespace is not completely restored: if no restore is running, restore it again")

  package static func answerTooLarge(limit: Int) -> EtcdError {
    EtcdError(
      .resourceExhausted,
      "shardkv: the answer would have more than \(limit >> 20) MiB, so nothing was changed: "
        + "ask for fewer keys at a time")
  }

  // The state of the cluster.
  package static let noSpace: Self = etcd(.resourceExhausted, "mvcc: database space exceeded")
  package static let tooManyRequests: Self = etcd(.resourceExhausted, "too many requests")
  package static let noLeader: Self = etcd(.unavailable, "no leader")
  /// A write may have been applied.
  package static let timedOut: Self = etcd(.unavailable, "request timed out")
  package static let stopped: Self = etcd(.unavailable, "server stopped")

  package static let readsTooSlowly: Self = EtcdError(
    .resourceExhausted, "shardkv: the client has not read its long answer, and others are waiting")

  // Locks and elections, in etcd's words.
  package static let sessionExpired: Self = EtcdError(.unknown, "mutex: session is expired")
  package static let notElected: Self = EtcdError(.unknown, "election: not leader")
  package static let nobodyElected: Self = EtcdError(.unknown, "election: no leader")
  package static let leaderKeyMissing: Self = EtcdError(
    .unknown, #""leader" field must be provided"#)

  // Logins.
  package static let loginNeeded: Self = etcd(.invalidArgument, "user name is empty")
  package static let wrongPassword: Self = etcd(
    .invalidArgument, "authentication failed, invalid user ID or password")
  package static let invalidToken: Self = etcd(.unauthenticated, "invalid auth token")
  package static let permissionDenied: Self = etcd(.permissionDenied, "permission denied")
  package static let noLogins: Self = etcd(.failedPrecondition, "authentication is not enabled")
}

/// The limits of requests and answers. The state machine checks some of them, so they are constants
/// of feature level 6.
package enum EtcdLimits {
  /// A lease's time to live, as in etcd.
  package static let leaseSeconds: ClosedRange<Int64> = 2...9_000_000_000

  package static let keyBytesMax: Int = 16 << 10
  /// An answer that is made in one step: a transaction, a sorted range, the events of a revision.
  package static let answerBytesMax: Int = 32 << 20
  /// A range in the order of its keys, which is sent in pages: the longest message of gRPC.
  package static let rangeBytesMax = 1 << 31 - 1
}
