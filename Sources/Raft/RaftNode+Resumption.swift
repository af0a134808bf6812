import KVBasics
import KVRaftMessages

/// For a group with so many folders restored from copies that no replica certainly knows everything
/// that was acknowledged. The group can continue. But it may already have done so elsewhere with
/// other members, which the copies cannot know. So this needs permission.
package struct Resumption: Sendable {
  /// Whether an election could be won if it were allowed.
  package var isAwaited = false
  /// Whether an election is allowed: the membership known here is the present one, nobody can know
  /// better, or an operator has decided.
  package var isAllowed = true
  /// Whether a group that may have forgotten something first asks others what it must not serve.
  /// Until ``RaftNode/endResumption()`` its leader answers no reads of followers and settles no
  /// doubt. So if that leader fails, the next one continues from copies, too, and asks again.
  package var asksOthers = false

  package init() {}
}

extension RaftNode {
  /// The first term of a group that continues from copies. The lost entries may have any later term
  /// than the copies. But elections are rarer than one per second over years, so the number of
  /// seconds since 2020 is higher than any term of them, unless it exceeds the terms of one
  /// recovery.
  var termAfterCopies: Term {
    let first = term.rawValue - term.rawValue % Term.perRecovery
    let seconds = now.wall / 1_000 - min(now.wall / 1_000, Self.secondsUntil2020)
    guard seconds < Term.perRecovery, first + seconds > term.rawValue else { return term.next }
    return Term(first + seconds)
  }

  private static let secondsUntil2020: UInt64 = 1_577_836_800

  /// Whether this replica has not heard of any leader since it started, although it has entries. If
  /// the disks of a majority were restored as a whole, nothing else shows it.
  var knowsNoLeader: Bool { lastLeader.term == .zero && log.last.index > .zero }

  /// The term for an election; `nil`: the next one. See ``RaftSettings/termsSkippedMax``.
  mutating func termForElection() -> Term? {
    if isResumption { return termAfterCopies }
    guard knowsNoLeader, settings.termsSkippedMax > 0, membership.everyone != [id] else {
      return nil
    }
    let skipped = UInt64(generator.next(in: 0...settings.termsSkippedMax))
    let later = Term(term.next.rawValue + skipped)
    return later.recoveries == term.recoveries ? later : nil
  }

  /// Whether this leader's group still has to find out what it may have forgotten. Clients must
  /// wait for that.
  package var isResuming: Bool { leadership.isResuming }

  /// The group knows what it must not serve.
  package mutating func endResumption() {
    guard leadership.isResuming else { return }
    leadership.isResuming = false
    settleOwnTrust()
    for position in leadership.peers.indices { leadership.peers[position].isHeartbeatDue = true }
    leadership.isDue = true
  }

  /// Whether an election that could be won must wait for permission: see ``Resumption``.
  mutating func awaitsResumption() -> Bool {
    guard isResumption, !resumption.isAllowed else { return false }
    resumption.isAwaited = true
    return true
  }

  /// Whether the answers to a pre-vote show that the group would continue from copies.
  var isResumption: Bool { lacksWitnesses(ballot.grants) }

  /// Each term has only one leader. If a second one claims the term, voters have forgotten their
  /// vote, because their disks were restored while they ran. This replica then follows neither of
  /// them, and an election in the next term finds the one with more entries.
  /// - Returns: whether `sender` claims the term of another leader.
  mutating func refusesSecondLeader(_ sender: ReplicaID) -> Bool {
    let known = lastLeader.term == term ? lastLeader.id : sender
    lastLeader = (term, known)
    guard known != sender else { return false }
    becomeFollower(term: term.next, leader: nil)
    send(
      .appendReply(AppendReply(outcome: .heard, round: 0, wall: now.wall, trust: durableTrust)),
      to: sender)
    return true
  }
}
