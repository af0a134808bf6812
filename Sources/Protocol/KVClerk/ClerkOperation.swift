import KVLinks
import KVShardMap
import KVWire

/// Identifies an unfinished operation of a ``Clerk``.
package struct OperationID: RawRepresentable, Hashable, Comparable, Sendable {
  package let rawValue: UInt64
  package init(rawValue: UInt64) { self.rawValue = rawValue }
  // Explicit, because other modules would otherwise call the generic comparison.
  package static func == (left: Self, right: Self) -> Bool { left.rawValue == right.rawValue }
  package static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }

  /// Used by dictionaries instead of the standard hash, which takes several times as long.
  package func _rawHashValue(seed: Int) -> Int {
    let mixed = (rawValue ^ UInt64(truncatingIfNeeded: seed)) &* 0x9E37_79B9_7F4A_7C15
    return Int(truncatingIfNeeded: mixed ^ mixed &>> 32)
  }
}

/// The guarantees for a read, and which replicas may answer it.
package enum ReadConsistency: Hashable, Sendable {
  /// Sees all writes that were acknowledged before the read began.
  case linearizable
  /// The same guarantee, but any replica of the owner may answer. It asks its leader for the commit
  /// index, so that the reads of many clients are spread over the replicas.
  case linearizableAnywhere
  /// The state of any replica of the owner. The answer is ``Reply/Body/stale(_:)``, which contains
  /// its maximum age.
  case stale
}

/// Large and rare cases are `indirect`, because every operation has space for the largest other.
package enum ClerkOperation: Hashable, Sendable {
  case get(key: [UInt8], ReadConsistency = .linearizable)
  /// A write, applied at most once.
  case write(key: [UInt8], WriteOperation)
  /// A transaction, applied at most once. The reply is `redis` with a ``TransactAnswer``. The
  /// session of this shard numbers it; `nil`: that of ``TransactRequest/home(in:)``.
  indirect case transact(ShardID?, TransactRequest)
  /// A consistent read of several keys. The reply is `redis`, for ``ValuesRequest/answer(_:)``.
  case values(ValuesRequest)
  /// A request for the namespace of etcd's API that has this key. The reply is `redis`. The work
  /// of a numbered one gets its number appended, and is applied at most once; any other may be
  /// carried out several times.
  case namespace(key: [UInt8], work: [UInt8], isNumbered: Bool)
  /// A configuration by number, or the newest.
  case query(ConfigNumber?)
  /// A change of the configuration, applied at most once. With `expected`, it fails as `invalid`
  /// unless that configuration is the newest. This prevents conflicts between administrators, and
  /// late effects of an interrupted command.
  indirect case control(ControlCommand, expected: ConfigNumber? = nil)
  /// Computes the result of a change without applying it. The reply is `planned` with the new
  /// configuration, or `done` if nothing would change. A change that would be refused fails as
  /// `invalid` with the reason.
  indirect case plan(ControlCommand)
  /// Registers a group's replicas at the controllers. Sent by its leader.
  indirect case register(GroupID, GroupRecord)
  /// Reports a group's state to the controllers, and requests a configuration by number, or the
  /// newest. Sent by its leader.
  indirect case report(ConfigNumber?, GroupReport)
  /// A request to the leader of a group at the given addresses. Refusals are returned as replies,
  /// except for redirects and requests to wait.
  indirect case toGroup(GroupID, GroupRecord, Request.Body)
  /// A Redis client's request to the owner of the shard. A write is repeated only while it was
  /// certainly not applied, because it has no number that would identify a repetition.
  case redis(ShardID, work: [UInt8], isWrite: Bool)
  /// A Redis client's read, sent once to the replica at this address. Refusals are returned as
  /// replies.
  case redisAt(address: String, ShardID, work: [UInt8])
  /// A membership change for the group's leader at these addresses, or the controllers' leader for
  /// ``GroupID/none``. `done` means that the change has started. A refusal fails as `invalid` with
  /// the reason and advice.
  indirect case membership(GroupID, GroupRecord?, MembershipCommand)
  /// A JSON document about machines for the controllers' leader. It may be carried out several
  /// times. The reply is `machines`, or `done` for a command.
  case machines([UInt8])
  /// Requests the status of one node, once.
  case status(address: String)
  /// Asks one node, once, which replicas of another group it can reach. Requires feature level 5.
  indirect case reach(address: String, GroupID, GroupRecord)
}

package enum ClerkOutcome: Hashable, Sendable {
  case reply(Reply.Body)
  indirect case failed(ClerkError)
}

/// Why an operation failed.
package struct ClerkError: Error, Hashable, Sendable, CustomStringConvertible {
  package enum Code: String, Sendable {
    /// Not executed in time, and certainly not applied.
    case unavailable
    /// Sent without an answer: it may have been applied, or may still be.
    case outcomeUnknown
    /// It can never succeed.
    case invalid
    /// The group has no free disk space or memory. Certainly not applied.
    case noRoom
  }

  /// How a request for one address has failed before its time was over.
  package enum Cause: Sendable {
    /// The connection failed, or the node did not accept it.
    case connection
    /// The node has answered with a refusal.
    case refusal
  }

  package var code: Code
  package var cause: Cause?
  /// The reason, with advice if possible.
  package var message: String
  /// The last address that was asked.
  package var endpoint: String?
  /// The number of requests that were sent.
  package var attempts: Int
  package var mayHaveBeenApplied: Bool
  package var reason: Reason.Code?
  /// The number of a request at ``endpoint`` that has no answer, and must not be repeated.
  package var openRequest: UInt64?
  /// The node to ask instead, if a request for one address was refused there.
  package var hint: String?

  /// Together with `invalid`: possible after the group's upgrade is confirmed.
  package var needsUpgrade: Bool { reason == .upgradeNeeded }
  /// Whether a node refused the user or requires a login.
  package var isDenied: Bool { reason?.isDenial ?? false }

  package init(
    code: Code, message: String, endpoint: String? = nil, attempts: Int = 0,
    mayHaveBeenApplied: Bool = false, reason: Reason.Code? = nil
  ) {
    self.code = code
    self.message = message
    self.endpoint = endpoint
    self.attempts = attempts
    self.mayHaveBeenApplied = mayHaveBeenApplied
    self.reason = reason
  }

  /// The end of an error message.
  package var lastAsked: String { endpoint.map { ", last asked: \($0)" } ?? "" }

  package var description: String {
    "\(code.rawValue): \(message) (attempts: \(attempts)\(lastAsked))"
  }
}

/// The results of a turn, and commands for the network.
package struct ClerkEffects: Sendable {
  package var links: [LinkEffect] = []
  package var finished: [(OperationID, ClerkOutcome, tag: UInt8)] = []

  package init() {}
}
