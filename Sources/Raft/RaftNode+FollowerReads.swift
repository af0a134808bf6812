import KVBasics
import KVRaftMessages

/// Reads for which this replica asks its leader. They are dropped when the leader or the term
/// changes.
struct FollowerReads: Sendable {
  /// Starts at random, so that an answer to a question from before a restart matches no new one.
  var nextQuestion: UInt64
  /// Reads since the last ready.
  var waiting: [UInt64] = []
  /// Open questions, oldest first.
  var asked: [Question] = []

  struct Question: Sendable {
    /// The answer repeats this number, which no other question of this replica ever had.
    var number: UInt64
    var contexts: [UInt64]
    var askedTick: UInt64
  }
}

extension RaftNode {
  /// The most reads that may wait for a leader's answer.
  private static let followerReadsMax = 1 << 16

  /// Requests an index at which a read is linearizable on this replica, whatever its role. A leader
  /// does the same as in ``read(context:)``, and others ask their leader once for all reads of a
  /// turn (thesis §6.4). The answer is in ``Ready/reads``. The read is dropped if the leader or the
  /// term changes first, if no leader is known, or after the shortest election timeout; a replica
  /// in doubt drops it at once.
  package mutating func readAnywhere(context: UInt64) {
    if standing == .leader { return read(context: context) }
    guard leader != nil, !isInDoubt || settings.bugs.contains(.readIndexInDoubt),
      followerReads.waiting.count < Self.followerReadsMax
    else {
      upcoming.reads.append(.dropped(context: context))
      return
    }
    followerReads.waiting.append(context)
  }

  /// Sends one question for all reads of the turn.
  mutating func askLeader() {
    guard !followerReads.waiting.isEmpty else { return }
    guard let leader, leader != id else { return dropFollowerReads() }
    followerReads.nextQuestion &+= 1
    followerReads.asked.append(
      FollowerReads.Question(
        number: followerReads.nextQuestion, contexts: followerReads.waiting, askedTick: ticks))
    followerReads.waiting = []
    send(.readIndex(context: followerReads.nextQuestion), to: leader)
  }

  /// The message belongs to the present term, and only its leader can have confirmed anything.
  mutating func handleReadIndexReply(
    _ number: UInt64, index: LogIndex?, clock: UInt64, from sender: ReplicaID
  ) {
    guard standing != .leader, leader == sender,
      let position = followerReads.asked.firstIndex(where: { $0.number == number })
    else { return }
    let question = followerReads.asked.remove(at: position)
    // The index is committed, but later entries of this log may be those of another leader.
    if let index, !isRestoring {
      let isTrusted = settings.bugs.contains(.readIndexCommitsUnverified)
      commit(upTo: isTrusted ? index : min(index, following.verified))
    }
    for context in question.contexts {
      if let index, index.rawValue <= raftNumberMax {
        upcoming.reads.append(.confirmed(context: context, index: index, clock: clock))
      } else {
        upcoming.reads.append(.dropped(context: context))
      }
    }
  }

  /// Drops reads that were not answered in time.
  mutating func tickFollowerReads() {
    let patience = UInt64(settings.electionTicks.lowerBound)
    while let first = followerReads.asked.first, ticks - first.askedTick >= patience {
      for context in first.contexts { upcoming.reads.append(.dropped(context: context)) }
      followerReads.asked.removeFirst()
    }
  }

  /// The leader or the term has changed, so the answer is no longer valid.
  mutating func dropFollowerReads() {
    let contexts = followerReads.asked.flatMap(\.contexts) + followerReads.waiting
    for context in contexts { upcoming.reads.append(.dropped(context: context)) }
    (followerReads.waiting, followerReads.asked) = ([], [])
  }
}
