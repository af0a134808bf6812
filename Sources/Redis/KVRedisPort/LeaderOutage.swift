import KVBasics

/// The time for which a node has known no leader of its group. It then sees no key change, so its
/// blocked clients could wait forever while their keys have elements.
struct LeaderOutage: Sendable {
  /// For how many nanoseconds a blocked client waits on while its keys cannot be reached. Elections
  /// and restarts take less. It is also Redis Cluster's default for `cluster-node-timeout`.
  static let patience = 15_000 * nanosecondsPerMillisecond

  /// In monotonic nanoseconds; `nil`: there is a leader.
  private(set) var since: UInt64?
  private var dueAt: UInt64 = 0

  mutating func note(hasLeader: Bool, now: UInt64) {
    if hasLeader {
      since = nil
    } else if since == nil {
      (since, dueAt) = (now, now + Self.patience)
    }
  }

  /// Whether the blocked clients must try again now. This needs no timer, because a replica without
  /// a leader takes a turn at each election timeout.
  mutating func takeDue(now: UInt64) -> Bool {
    guard since != nil, dueAt <= now else { return false }
    dueAt = now + Self.patience
    return true
  }
}
