import KVBasics

/// Decides when a transfer tells nodes that it still needs the states that they hold for it. Times
/// are monotonic nanoseconds.
package struct KeepTimer: Sendable {
  /// A node whose memory is low drops a shard after five seconds without a request.
  private static let interval: UInt64 = 2_000 * nanosecondsPerMillisecond

  /// When the next requests are due.
  package private(set) var deadline: UInt64

  package init(now: UInt64) { deadline = now + Self.interval }

  /// Whether the requests must be sent now. If so, the next interval begins.
  package mutating func fire(now: UInt64) -> Bool {
    guard now >= deadline else { return false }
    deadline = now + Self.interval
    return true
  }
}
