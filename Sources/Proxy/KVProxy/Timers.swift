import KVBasics
import KVLinks

/// The timers of connections. Moving a timer to a later time costs nothing: the connection is
/// checked once too early, and put back.
package struct Timers: Sendable {
  /// The timer of one connection.
  package struct Timer: Sendable {
    /// The deadline in monotonic nanoseconds; `.max`: none.
    package fileprivate(set) var at = UInt64.max
    /// The earliest time at which the heap contains this timer.
    fileprivate var queuedAt = UInt64.max

    package init() {}
  }

  private var heap = TimerHeap<ConnectionID>()
  /// When ``popDue(_:)`` must be called, in monotonic nanoseconds.
  package private(set) var first = UInt64.max

  package init() {}

  package mutating func set(_ timer: inout Timer, of connection: ConnectionID, at time: UInt64) {
    timer.at = time
    guard time < timer.queuedAt else { return }
    timer.queuedAt = time
    heap.push(connection, at: time)
    first = min(first, time)
  }

  /// The next connection whose timer may have expired. Ask ``isDue(_:of:now:)`` about it.
  package mutating func popDue(_ now: UInt64) -> ConnectionID? {
    guard first <= now, let due = heap.popFirst() else { return nil }
    first = heap.first?.at ?? .max
    return due.kind
  }

  /// Whether the timer of a connection from ``popDue(_:)`` has really expired. If not, it is put
  /// back.
  package mutating func isDue(
    _ timer: inout Timer, of connection: ConnectionID, now: UInt64
  ) -> Bool {
    timer.queuedAt = .max
    if timer.at <= now { return true }
    if timer.at < .max { set(&timer, of: connection, at: timer.at) }
    return false
  }
}
