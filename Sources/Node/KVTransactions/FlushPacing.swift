import KVBasics

/// Leaves time for other transactions between two flushes. A flush waits until no keys are locked,
/// and new transactions are refused meanwhile, so one flush after another would starve them. Times
/// are monotonic nanoseconds.
struct FlushPacing: Sendable {
  /// Longer than a coordinator waits between two attempts.
  private static let gap: UInt64 = 50 * nanosecondsPerMillisecond
  /// How long a refusal counts. A transaction needs a gap in all its groups at the same time, also
  /// in those that have not refused its last attempt.
  private static let contentionTime: UInt64 = 1_000 * nanosecondsPerMillisecond

  private var isLocked: Bool = false
  private var contendedUntil: UInt64 = 0
  private var gapUntil: UInt64 = 0

  /// Whether a flush may begin.
  func allowsFlush(now: UInt64) -> Bool { now >= gapUntil }

  /// A transaction was refused because of a flush.
  mutating func noteRefusal(now: UInt64) { contendedUntil = now + Self.contentionTime }

  /// Takes the news whether a flush has its lock.
  mutating func note(isLocked: Bool, now: UInt64) {
    if self.isLocked, !isLocked, now < contendedUntil { gapUntil = now + Self.gap }
    self.isLocked = isLocked
  }
}
