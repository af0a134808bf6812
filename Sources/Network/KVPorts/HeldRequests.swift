import KVBasics

/// The longest that a leader holds a request without answering it, in nanoseconds. This is shorter
/// than the time after which the sender considers the answer lost.
package let holdNanoseconds: UInt64 = 500 * nanosecondsPerMillisecond

/// Requests that wait for an event, each for at most ``holdNanoseconds``, the oldest first. Times
/// are monotonic nanoseconds.
package struct HeldRequests<Request: Sendable>: RandomAccessCollection, Sendable {
  private var held: [(request: Request, until: UInt64)] = []

  package init() {}

  package var startIndex: Int { 0 }
  package var endIndex: Int { held.count }
  /// When the oldest request must be answered.
  package var deadline: UInt64 { held.first?.until ?? .max }

  package subscript(position: Int) -> Request {
    get { held[position].request }
    set { held[position].request = newValue }
  }

  package mutating func add(_ request: Request, now: UInt64) {
    held.append((request, now + holdNanoseconds))
  }

  /// Removes and returns the requests whose time is over at `now`, and those that are ready.
  package mutating func take(
    dueAt now: UInt64 = 0, orReady isReady: (Request) -> Bool = { _ in false }
  )
    -> [Request]
  {
    var taken: [Request] = []
    held.removeAll { request, until in
      guard until <= now || isReady(request) else { return false }
      taken.append(request)
      return true
    }
    return taken
  }
}
