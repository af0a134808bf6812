import KVBasics

/// Measures whether a node's loop has time left, for ``NodeInput/idleTime(isLeft:)``. Syncs in the
/// loop and waits for a processor count as work. Times are monotonic nanoseconds.
package struct IdleTime: Sendable {
  private static let window = 50 * nanosecondsPerMillisecond
  /// With less, requests would queue behind each other.
  private static let idlePercentMin: UInt64 = 25

  private var began: UInt64 = 0
  private var worked: UInt64 = 0
  private var isLeft = false

  package init() {}

  /// Notes a turn, and returns the input for the node if anything has changed.
  package mutating func note(from start: UInt64, to end: UInt64) -> NodeInput? {
    worked += end - min(start, end)
    guard end >= began + Self.window else { return nil }
    let before = isLeft
    isLeft = worked <= (end - began) / 100 * (100 - Self.idlePercentMin)
    (began, worked) = (end, 0)
    return isLeft == before ? nil : .idleTime(isLeft: isLeft)
  }
}
