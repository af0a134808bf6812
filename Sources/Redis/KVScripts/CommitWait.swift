import KVBasics

/// Lets the next batch of scripts wait until the entry of the last one is applied. Otherwise it
/// would apply that entry to its copy of the state, and the leader would have to copy all that the
/// entry changes. That costs more than the wait, unless commits are slow. Times are monotonic
/// nanoseconds.
struct CommitWait: Sendable {
  private static let timeMax = 20 * nanosecondsPerMillisecond

  /// The latest batch with an entry, and when that was proposed.
  private var latest: (batch: UInt64, at: UInt64)?
  /// Whether the last entry was applied within ``timeMax``.
  private var areCommitsQuick = false
  /// When the wait ends; `UInt64.max`: there is none.
  private(set) var deadline = UInt64.max

  var isWaiting: Bool { deadline < .max }

  mutating func proposed(_ batch: UInt64, now: UInt64) {
    latest = (batch, now)
    deadline = areCommitsQuick ? now + Self.timeMax : .max
  }

  /// The entry of a batch was applied or refused.
  mutating func completed(_ batch: UInt64, now: UInt64) {
    guard let latest, latest.batch == batch else { return }
    (self.latest, areCommitsQuick, deadline) = (nil, now < latest.at + Self.timeMax, .max)
  }

  mutating func expire(now: UInt64) {
    if now >= deadline { (areCommitsQuick, deadline) = (false, .max) }
  }
}
