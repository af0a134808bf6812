import KVBasics
import KVShardMap

/// The part of a node that gets the outcome of an operation of the node's clerk.
package enum OperationOwner: UInt8, Sendable {
  /// Nobody waits for the outcome.
  case nobody

  // Parts of every node.
  case backgroundRequests, copyCheck, reachability, groupSearch, http, etcd

  // Parts of a shard group's service.
  case forwarding, directory, messages, notifications, remoteStreams, remoteWaits, scriptSearch
  case transactions, departures, remoteChanges, census, transfer, batches, pipelines, waitReports
}

extension Clerk {
  /// Accepts an operation whose outcome goes to `owner`, at the latest at `deadline` (monotonic
  /// nanoseconds).
  @discardableResult
  package mutating func submit(
    _ operation: ClerkOperation, for owner: OperationOwner, deadline: UInt64, now: Moment
  ) -> OperationID {
    submit(operation, tag: owner.rawValue, deadline: deadline, now: now)
  }

  /// Asks the leader of a group for work of clients.
  /// - Parameters:
  ///   - timeout: in nanoseconds. It is extended for a large request, and while the leader is busy.
  ///   - isExempt: see ``exemptFromLimit(_:)``.
  package mutating func askGroup(
    _ operation: ClerkOperation, for owner: OperationOwner, timeout: UInt64, isExempt: Bool,
    now: Moment
  ) -> OperationID {
    let extra = extraTimeout(forBytes: Pending.Work.user(operation).byteCount)
    let id = submit(operation, for: owner, deadline: now.monotonic + timeout + extra, now: now)
    waitForBusyNodes(id)
    if isExempt { exemptFromLimit(id) }
    return id
  }

  /// Sends an encoded `PeerRequest` to nodes, whose answers are ignored. A node that cannot be
  /// reached within a second misses it.
  package mutating func tell(_ addresses: [String], _ work: [UInt8], now: Moment) {
    for address in addresses {
      let operation = submit(
        .redisAt(address: address, ShardID(0), work: work), for: .nobody,
        deadline: now.monotonic + 1_000 * nanosecondsPerMillisecond, now: now)
      exemptFromLimit(operation)
    }
  }
}
