import KVBasics
import KVPorts

/// Logs what a machine waits for when that changes, but not for passing states. Times are monotonic
/// nanoseconds.
struct WaitLog: Sendable {
  private(set) var text = "its first step"
  /// The time of the last line, or of the start.
  private(set) var loggedAt: UInt64

  init(now: UInt64) { loggedAt = now }

  /// - Returns: the line to log; `nil`: none is due.
  mutating func note(_ new: String, hasCluster: Bool, now: UInt64) -> LogEvent? {
    let seconds: UInt64 = new == text ? 300 : hasCluster ? 30 : 1
    guard now >= loggedAt + seconds * second else { return nil }
    (text, loggedAt) = (new, now)
    return LogEvent(hasCluster ? .warning : .info, "waits for \(new)")
  }
}
