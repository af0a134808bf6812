import KVBasics

/// Until when a node has certainly read its connections. It learns that a client has closed one
/// only when it polls, which a long turn or a busy machine delays, and the client has not waited
/// for that time. Times are monotonic nanoseconds.
struct PollTimes: Sendable {
  /// How long a node that always has more input than it reads is assumed to leave a connection
  /// unread. Without a limit, it would never find that a client has given up.
  private static let unreadTimeMax = 1_000 * nanosecondsPerMillisecond

  /// What the poll before this turn has reported happened after this time.
  private(set) var readUntil: UInt64 = 0
  /// The same for the next turn.
  private var nextReadUntil: UInt64 = 0

  /// - Parameter lastTurn: when the previous turn began. The time of this one says nothing about
  ///   its poll, because the process may have been stopped in between.
  mutating func beginTurn(after lastTurn: UInt64) {
    (readUntil, nextReadUntil) = (nextReadUntil, lastTurn)
  }

  /// The poll before this turn has left input for later ones.
  mutating func noteUnreadInput() {
    nextReadUntil = max(readUntil, nextReadUntil - min(nextReadUntil, Self.unreadTimeMax))
  }
}
