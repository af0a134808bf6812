import KVBasics

/// How slow the cluster has lately been for a client. Under overload, a fixed timeout would make
/// all clients give up their connections and open others, which adds to the load until nothing is
/// answered in time. Times are monotonic nanoseconds.
struct Slowness: Sendable {
  /// For how long a slow answer counts.
  private static let memory = 5_000 * nanosecondsPerMillisecond

  private var longest: UInt64 = 0
  private var until: UInt64 = 0

  /// A write or a greeting was answered after this time.
  mutating func note(_ duration: UInt64, now: UInt64) {
    if duration >= longest || now >= until { (longest, until) = (duration, now + Self.memory) }
  }

  /// How long a node may be silent: three times as long as the slowest answer has taken, but
  /// between one and four times the usual timeout.
  func timeout(usual: UInt64, now: UInt64) -> UInt64 {
    now < until ? min(max(usual, 3 * longest), 4 * usual) : usual
  }
}
