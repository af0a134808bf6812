import KVBasics
import KVRaftMessages

/// How fresh the applied state of a follower is.
struct Freshness: Sendable {
  /// The time of the leader's newest message in monotonic nanoseconds, and the index that was
  /// committed then.
  private var news: (at: UInt64, commit: LogIndex)?
  /// Everything acknowledged before this time is applied, in monotonic nanoseconds.
  private(set) var since: UInt64?

  /// A message of the leader has arrived.
  mutating func heard(commit: LogIndex, at now: UInt64) { news = (now, commit) }

  /// - Parameter isOfTerm: the last applied entry is of the leader's term. Before that, a new
  ///   leader may not know everything that is committed, so its commit index says nothing.
  mutating func note(applied: LogIndex, isOfTerm: Bool) {
    guard let (at, commit) = news, applied >= commit, isOfTerm else { return }
    since = at
    news = nil
  }

  /// Forgets everything, because a former leader has not followed anybody since.
  mutating func forget() { self = Freshness() }
}

extension Node {
  /// Notes a message of the leader. Call this directly after the message was processed.
  mutating func noteFreshness(_ message: Message) {
    guard case .append(let request) = message.body, raft.leader == message.from,
      raft.term == message.term
    else { return }
    freshness.heard(commit: request.commit, at: now.monotonic)
  }

  /// Updates the age by what is applied at the end of this turn.
  mutating func updateFreshness() {
    guard raft.role != .leader else { return freshness.forget() }
    freshness.note(
      applied: applied, isOfTerm: raft.term(at: applied) == raft.term)
  }

  /// The greatest possible age of the applied state, in milliseconds; `nil`: unknown. A leader
  /// counts as up to date while it believes that it leads. It stops believing this when no quorum
  /// answers.
  @inline(__always)
  var age: UInt64? {
    // The log may lack acknowledged entries.
    if raft.isInDoubt { return nil }
    if raft.isLeader { return raft.isReadyToServe ? 0 : nil }
    guard let since = freshness.since else { return nil }
    let age = now.monotonic - min(since, now.monotonic)
    // Rounded up, so that the age is never too low.
    return (age + nanosecondsPerMillisecond - 1) / nanosecondsPerMillisecond
  }
}
