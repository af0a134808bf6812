import KVRaftMessages

/// What a follower must have to count as keeping up. It only serves reports: no decision of Raft
/// depends on it.
struct FollowerBacklog: Sendable {
  /// All that was committed a few seconds ago, or while the follower was away.
  private var due = LogIndex.zero
  /// Until this tick, silence of the follower may be that of a slow copy.
  private var copyEnd: UInt64 = 0

  func isOpen(at match: LogIndex) -> Bool { match < due }
  func isShrinking(at tick: UInt64) -> Bool { tick < copyEnd }

  mutating func require(_ index: LogIndex) { due = max(due, index) }

  /// The follower has returned, or has stored more.
  mutating func noteProgress(to match: LogIndex, patientUntil end: UInt64) {
    copyEnd = match < due ? end : 0
  }
}

/// The commit indexes of a leader in its last seconds.
struct RecentCommits: Sendable {
  private static let pauseTicks = 1_000 / RaftSettings.tickMilliseconds
  private static let count = 3

  private var indexes: [LogIndex] = []
  private var nextTick: UInt64 = 0

  /// - Returns: once a second, the index of three seconds before, or the first of this term.
  mutating func note(_ commit: LogIndex, tick: UInt64) -> LogIndex? {
    guard tick >= nextTick else { return nil }
    nextTick = tick + Self.pauseTicks
    indexes.append(commit)
    return indexes.count > Self.count ? indexes.removeFirst() : indexes.first
  }
}
