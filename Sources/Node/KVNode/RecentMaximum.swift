import KVBasics

/// The largest size of the last one or two seconds.
struct RecentMaximum: Sendable {
  private static let period = 1_000 * nanosecondsPerMillisecond

  private var (earlier, latest) = (0, 0)
  private var periodEnd: UInt64 = 0

  var bytes: Int { max(earlier, latest) }

  mutating func note(_ bytes: Int) { latest = max(latest, bytes) }

  /// Forgets old sizes. The time is in monotonic nanoseconds.
  mutating func age(now: UInt64) {
    if now >= periodEnd { (earlier, latest, periodEnd) = (latest, 0, now + Self.period) }
  }
}
