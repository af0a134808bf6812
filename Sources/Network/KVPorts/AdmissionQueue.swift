import KVBasics
import KVLinks

/// Limits the memory of many requests at one port, from their first bytes until they are answered.
/// What a request has above ``LargeRequests/bytesMin`` is the business of ``LargeRequests``.
///
/// While all fit into the budget, every client is read. Beyond it, clients wait and are admitted in
/// order, as many as a second budget of that size lets finish. Requests that make no progress are
/// *stalled*: nobody waits for their memory, unless the process is full. Times are monotonic
/// nanoseconds.
package struct AdmissionQueue: Sendable {
  /// A client with no more bytes never waits. The first short read of the loop, or one record of
  /// TLS, is enough to exceed it.
  package static let bytesMin: Int = 15 << 10

  /// What a request waits for.
  package enum Stage: Sendable {
    /// The client must send more, or read its answers.
    case client
    /// This node has all of it.
    case node
    /// It waits for other clients, perhaps for ever.
    case blocked
  }

  private enum State: Equatable, Sendable {
    case unlimited, admitted, stalled
    case waiting(ticket: UInt64)
  }

  private struct Request: Sendable {
    var bytes: Int = 0
    var stage: Stage = .client
    var state: State = .unlimited
    /// The checks since it was admitted, and since it last changed.
    var checks: Int = 0
    var quietChecks: Int = 0

    /// What may stay for long. What this node has to answer comes back in any case.
    var stalledBytes: Int { state == .stalled && stage != .node ? bytes : 0 }
  }

  /// The time between two checks for stalled requests. Timeouts are counted in checks, so that a
  /// slow turn of the node does not make its clients look slow.
  private static let checkPause: UInt64 = 25 * nanosecondsPerMillisecond

  package var allowance: RequestAllowance = RequestAllowance()
  /// The bytes of all requests that count here, and of the stalled ones among them.
  package private(set) var total: Int = 0
  private var stalledBytes: Int = 0
  private var requests: [ConnectionID: Request] = [:]
  /// Includes tickets of requests that have ended.
  private var waiting: Queue<(connection: ConnectionID, ticket: UInt64)> = Queue()
  private var admitted: [ConnectionID] = []
  private var lastTicket: UInt64 = 0
  private var nextCheck: UInt64 = 0

  package init() {}

  /// Whether ``admit(besides:now:)`` has work, and when to call it at the latest.
  package var hasWaiters: Bool { !waiting.isEmpty }
  package var deadline: UInt64 { hasWaiters ? nextCheck : .max }

  private var fitsAll: Bool { total - (allowance.isFull ? 0 : stalledBytes) <= allowance.budget }

  /// Notes how many bytes a client has in memory; 0 if it has left.
  /// - Parameter isLarge: such a request does not wait here, since other large ones wait for it.
  /// - Returns: whether the client must not be read until it is admitted or answered.
  @discardableResult
  package mutating func note(
    _ bytes: Int, of connection: ConnectionID, at stage: Stage = .client, isLarge: Bool = false
  ) -> Bool {
    let old: Request = requests[connection] ?? Request()
    var new: Request = old
    new.bytes = bytes > Self.bytesMin ? min(bytes, LargeRequests.bytesMin) : 0
    new.stage = stage
    if new.bytes != old.bytes || stage != old.stage {
      new.quietChecks = 0
      if old.state == .stalled { new.state = .unlimited }
    }
    if stage == .blocked, old.stage != .blocked {
      new.state = .stalled
    } else if new.bytes == 0 || old.state == .admitted && old.stage == .node && stage == .client {
      // The next request of a pipeline goes to the end of the queue.
      new.state = .unlimited
    } else if isLarge, case .waiting = old.state {
      new.state = .unlimited
    }
    replace(old, by: new, of: connection)
    if new.state == .unlimited, new.bytes > 0, !isLarge, !fitsAll {
      lastTicket += 1
      requests[connection]?.state = .waiting(ticket: lastTicket)
      waiting.append((connection, lastTicket))
      return true
    }
    // Only the bytes of a complete request are reserved, not those that follow it.
    return if case .waiting = new.state { true } else { new.state == .admitted && stage == .node }
  }

  private mutating func replace(_ old: Request, by new: Request, of connection: ConnectionID) {
    total += new.bytes - old.bytes
    stalledBytes += new.stalledBytes - old.stalledBytes
    if old.state == .admitted, new.state != .admitted || new.bytes == 0 {
      admitted.removeAll { $0 == connection }
    }
    requests[connection] = new.bytes > 0 ? new : nil
  }

  /// Returns the waiting clients that are read again from now on.
  package mutating func admit(besides large: LargeRequests, now: UInt64) -> [ConnectionID] {
    if now >= nextCheck {
      nextCheck = now + Self.checkPause
      findStalled(besides: large)
    }
    var reserved: Int = admitted.compactMap { requests[$0] }.reduce(0) {
      $0 + ($1.stage == .node ? $1.bytes : LargeRequests.bytesMin)
    }
    // One at a time always, because the requests that free memory may be among them.
    let budget: Int = allowance.isFull ? 1 : max(1, allowance.budget)
    var resumed: [ConnectionID] = []
    while reserved < budget || fitsAll, let (connection, ticket) = waiting.popFirst() {
      guard var request = requests[connection], request.state == .waiting(ticket: ticket) else {
        continue
      }
      (request.checks, request.quietChecks) = (0, 0)
      request.state = fitsAll ? .unlimited : .admitted
      requests[connection] = request
      resumed.append(connection)
      if fitsAll { continue }
      admitted.append(connection)
      reserved += LargeRequests.bytesMin
    }
    return resumed
  }

  private mutating func findStalled(besides large: LargeRequests) {
    // In a full process requests get more time, because the next ones would add to them.
    for connection in requests.keys.sorted() {
      guard let old = requests[connection], old.state == .unlimited || old.state == .admitted else {
        continue
      }
      var new: Request = old
      new.quietChecks += 1
      if old.state == .admitted { new.checks += 1 }
      let isStalled: Bool =
        switch (old.stage, allowance.isFull) {
        case (.node, false): new.quietChecks > 40
        case (.node, true): new.quietChecks > 160
        case (_, false): new.quietChecks > 2 || new.checks > 20
        case (_, true): max(new.quietChecks, new.checks) > 40
        }
      if isStalled, !large.awaitsMemory(connection) { (new.state, new.checks) = (.stalled, 0) }
      replace(old, by: new, of: connection)
    }
  }
}
