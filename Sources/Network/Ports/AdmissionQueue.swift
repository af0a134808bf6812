import Basics
import Links

/// Limits the memory of many requests at one port, from their first bytes until they are answered.
/// What a request has above ``LargeRequests/bytesMin`` is the business of ``LargeRequests``.
///
/// While all fit into the ``budget``, every client is read. Beyond it, clients wait and are
/// admitted in order, as many as a second budget of that size lets finish. Times are monotonic
/// nanoseconds.
package struct AdmissionQueue: Sendable {
  /// A client with no more bytes never waits. The first short read of the loop, or one record of
  /// TLS, is enough to exceed it.
  package static let bytesMin: Int = 15 << 10
  /// How long an admitted client can keep the next one waiting while it sends its request.
  private static let sendingTime: UInt64 = 250 * nanosecondsPerMillisecond

  private enum State: Equatable, Sendable {
    case unlimited
    case waiting(ticket: UInt64)
    case admitted(at: UInt64)
  }

  private struct Request: Sendable {
    var bytes: Int = 0
    var isComplete: Bool = false
    var state: State = .unlimited
  }

  /// In bytes.
  package var budget: Int = .max
  /// The bytes of all requests that count here.
  package private(set) var total: Int = 0
  private var requests: [ConnectionID: Request] = [:]
  /// Includes tickets of requests that have ended.
  private var waiting: Queue<(connection: ConnectionID, ticket: UInt64)> = Queue()
  private var admitted: [ConnectionID] = []
  private var lastTicket: UInt64 = 0

  package init() {}

  /// Whether ``admit(besides:now:)`` has work.
  package var hasWaiters: Bool { !waiting.isEmpty }

  /// Notes how many bytes a client has in memory; 0 if it has left.
  /// - Parameters:
  ///   - isComplete: whether the client waits for this node's answer.
  ///   - isLarge: such a request does not wait here, since other large ones may wait for it.
  /// - Returns: whether the client must not be read until it is admitted.
  @discardableResult
  package mutating func note(
    _ bytes: Int, of connection: ConnectionID, isComplete: Bool = false, isLarge: Bool = false
  ) -> Bool {
    var request: Request = requests[connection] ?? Request()
    let counted: Int = bytes > Self.bytesMin ? min(bytes, LargeRequests.bytesMin) : 0
    total += counted - request.bytes
    // The next request of a pipeline goes to the end of the queue.
    if case .admitted = request.state, counted == 0 || request.isComplete && !isComplete {
      admitted.removeAll { $0 == connection }
      request.state = .unlimited
    }
    (request.bytes, request.isComplete) = (counted, isComplete)
    defer { requests[connection] = counted > 0 ? request : nil }
    if case .admitted = request.state { return false }
    if isLarge || counted == 0 {
      request.state = .unlimited
    } else if request.state == .unlimited, total > budget {
      lastTicket += 1
      request.state = .waiting(ticket: lastTicket)
      waiting.append((connection, lastTicket))
    }
    return request.state != .unlimited
  }

  /// Returns the waiting clients that are read again from now on.
  package mutating func admit(besides large: LargeRequests, now: UInt64) -> [ConnectionID] {
    var reserved: Int = 0
    // Clients that are slow, or blocked by their own commands, must not stop all others.
    var isAdvancing: Bool = false
    for connection in admitted {
      guard let request = requests[connection], case .admitted(let since) = request.state else {
        continue
      }
      let time: UInt64 = request.isComplete ? LargeRequests.timeout : Self.sendingTime
      let isInTime: Bool = now < since + time || large.awaitsMemory(connection)
      reserved += isInTime && !request.isComplete ? LargeRequests.bytesMin : request.bytes
      if isInTime { isAdvancing = true }
    }
    var resumed: [ConnectionID] = []
    while reserved < budget || total <= budget || !isAdvancing,
      let (connection, ticket) = waiting.popFirst()
    {
      guard requests[connection]?.state == .waiting(ticket: ticket) else { continue }
      resumed.append(connection)
      requests[connection]?.state = total <= budget ? .unlimited : .admitted(at: now)
      if total <= budget { continue }
      admitted.append(connection)
      reserved += LargeRequests.bytesMin
      isAdvancing = true
    }
    return resumed
  }
}
