import KVBasics

/// Finds out whether a client has left while its request waited in the queue with an unread body.
///
/// The end of the connection then arrives only after the body. So the last bytes of the request are
/// held back for a moment, or the backend would carry it out for nobody.
struct PresenceCheck: Sendable {
  /// Enough for one more read from the client, in nanoseconds.
  private static let delay: UInt64 = 2 * nanosecondsPerMillisecond

  /// Whether the proxy stopped reading while the request was queued.
  var wasPaused: Bool = false
  /// When the held bytes are sent, in monotonic nanoseconds; `.max`: there are none.
  private(set) var deadline: UInt64 = .max

  /// Whether an end of the connection that is read now may be too old for a half-close.
  func isNeeded(for exchange: Exchange) -> Bool {
    wasPaused && exchange.figures.queueTook >= exchange.timeouts.halfClose
  }

  /// Whether the unsent bytes of the request wait until ``deadline``.
  mutating func holdsBack(_ exchange: Exchange, now: UInt64) -> Bool {
    guard isNeeded(for: exchange), exchange.isComplete else { return false }
    deadline = min(deadline, now + Self.delay)
    return true
  }
}
