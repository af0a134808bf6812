import KVBasics
import KVLinks

/// Holds lines for monitors for a moment, so that those of a machine's replicas appear in the order
/// of their commands. Times are monotonic nanoseconds, which all processes of a machine share.
struct MonitorBuffer: Sendable {
  struct Lines: Sendable {
    let bytes: [UInt8]
    /// When the commands were received.
    let time: UInt64
    /// Their client, if it is one of this port.
    var sender: ConnectionID?
  }

  /// How long the lines of a sibling may be on their way.
  private static let delay = 50 * nanosecondsPerMillisecond
  private static let bytesMax = 4 << 20

  private var held: [Lines] = []
  private var bytes = 0
  /// Lines up to this time are due at the deadline.
  private var dueUntil: UInt64 = 0
  private(set) var deadline = UInt64.max

  mutating func add(_ lines: Lines, now: UInt64) {
    if held.isEmpty { (dueUntil, deadline) = (lines.time, now + Self.delay) }
    held.append(lines)
    bytes += lines.bytes.count
    if bytes > Self.bytesMax { (dueUntil, deadline) = (.max, 0) }
  }

  mutating func takeDue(now: UInt64) -> [Lines] {
    guard now >= deadline else { return [] }
    let sorted = held.sorted { $0.time < $1.time }
    let due = Array(sorted.prefix { $0.time <= dueUntil })
    held = Array(sorted.dropFirst(due.count))
    bytes = held.reduce(0) { $0 + $1.bytes.count }
    (dueUntil, deadline) = held.last.map { ($0.time, now + Self.delay) } ?? (0, .max)
    return due
  }
}
