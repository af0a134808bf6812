import Basics
import Clerk

/// The part of a node that gets the outcome of an operation of the node's clerk.
package enum OperationOwner: UInt8, Sendable {
  /// Nobody waits for the outcome.
  case nobody

  // Parts of every node.
  case backgroundRequests, copyCheck, reachability, groupSearch, http

  // Parts of a shard group's service.
  case forwarding, directory, messages, notifications, remoteStreams, remoteWaits, scriptSearch
  case transactions, departures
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
}
