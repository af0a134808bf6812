import KVBasics
import KVRaftMessages

extension RaftNode {
  /// Changes the membership: at once if only learners change, otherwise by joint consensus, in
  /// which both the old and the new voters must agree, and which the leader ends by itself (Raft
  /// §6). A new leader finishes a change that has begun.
  ///
  /// Only one change can be active, and none begins before an entry of the leader's own term is
  /// committed. Otherwise two changes could have quorums without a common voter.
  package mutating func propose(_ change: MembershipChange) -> MembershipAnswer {
    if let refusal = refusal(bytes: 0) {
      switch refusal {
      case .notLeader: return .refused(.notLeader)
      case .transferring(let target): return .refused(.transferring(to: target))
      case .overloaded: return .refused(.overloaded)
      case .noRoom: return .refused(.noRoom)
      }
    }
    if !settings.bugs.contains(.configChangeBeforeOwnCommit) {
      guard isReadyToServe else { return .refused(.notReady) }
      guard isMembershipSettled else { return .refused(.changePending(membershipIndex)) }
    }
    switch change.applied(to: membership) {
    case .refused(let refusal): return .refused(refusal)
    case .becomes(var next):
      if let refusal = risk(of: change, becoming: next) { return .refused(refusal) }
      if next.voters != membership.voters {
        next = Membership(
          voters: next.voters, outgoing: membership.voters, learners: next.learners,
          contexts: membership.contexts.merging(next.contexts) { $1 })
      }
      return .accepted(appendOwn(next.encoded(), kind: .membership))
    }
  }

  /// Whether the membership in force is committed and not joint.
  package var isMembershipSettled: Bool {
    membershipIndex <= commitIndex && membership.outgoing.isEmpty
  }

  /// Whether this replica was removed from the group, so that it will send no more messages.
  package var isRemoved: Bool { removedAt != nil }

  /// Why a change could stop the group. It would have to wait for a new voter that is silent or
  /// lacks many entries; and a replica whose disk does not have the membership that makes it a
  /// voter votes for no candidate.
  private func risk(
    of change: MembershipChange, becoming next: Membership
  ) -> MembershipRefusal? {
    for learner in change.promoting
    where !settings.bugs.contains(.promoteBeforeCaughtUp) {
      let peer = leadership.position(of: learner).map { leadership.peers[$0] }
      let match = peer?.match ?? .zero
      let lacks = log.last.index.rawValue - match.rawValue
      let isNear =
        lacks <= settings.promotionLagMax && match >= log.base.index && match >= membershipIndex
        && peer?.next ?? .zero > log.lastStored.index
        && log.bytes(after: match) <= settings.bytesInFlightMax
      if !isNear || !hears(learner) || isInDoubt(learner) {
        return .notCaughtUp(learner, lacks: lacks)
      }
    }
    let heard = next.voters.count { hears($0) && isCounted($0) }
    guard heard > next.voters.count / 2 else {
      return .wouldLoseQuorum(heard: heard, voters: next.voters.count)
    }
    return nil
  }

  /// Whether a leader has had a recent answer from this replica in this term.
  func hears(_ replica: ReplicaID) -> Bool {
    if replica == id { return true }
    guard let position = leadership.position(of: replica) else { return false }
    let peer = leadership.peers[position]
    return peer.clock != nil && ticks - peer.heardTick <= UInt64(settings.electionTicks.lowerBound)
  }

  /// A membership is in the log, and therefore in force.
  mutating func enterMembership(_ next: Membership, at index: LogIndex) {
    memberships.append(next, at: index)
    if let removed = removedAt, index > removed, next.includes(id) { removedAt = nil }
    guard standing == .leader else { return }
    let known = leadership.peers
    leadership.leaving += known.map(\.id).filter { !next.includes($0) }
    leadership.peers = next.everyone.filter { $0 != id }.map { replica in
      known.first { $0.id == replica }
        // The change is the first entry that a new replica gets.
        ?? Progress(id: replica, next: log.last.index, tick: ticks)
    }
    if let transfer = leadership.transfer, !next.voters.contains(transfer.target) {
      leadership.transfer = nil
    }
    leadership.isDue = true
  }

  /// Finishes a committed membership: the leader ends joint consensus, tells removed replicas, and
  /// transfers the leadership if it was removed itself (thesis §4.2.2, §4.3).
  mutating func settleMembership() {
    guard isReadyToServe, membershipIndex <= commitIndex else { return }
    if !membership.outgoing.isEmpty {
      // The next leader needs the whole log first; it will end joint consensus itself.
      guard leadership.transfer == nil else { return }
      let settled = Membership(
        voters: membership.voters, learners: membership.learners, contexts: membership.contexts)
      appendOwn(settled.encoded(), kind: .membership)
      return
    }
    for replica in leadership.leaving { send(.removed(at: membershipIndex), to: replica) }
    leadership.leaving = []
    if membership.isVoter(id) || settings.bugs.contains(.removedLeaderGoesOn) { return }
    removedAt = membershipIndex
    guard leadership.transfer == nil else { return }
    if transferLeadership(to: nil) != nil { becomeFollower(term: term, leader: nil) }
  }

  /// A replica that was removed while it was down does not know this, and asks for votes. Replicas
  /// with an active leader ignore it, but the leader tells it about its removal.
  /// - Returns: whether the message came from such a replica.
  mutating func answerRemoved(_ message: Message) -> Bool {
    if case .voteRequest = message.body { tellIfRemoved(message.from) } else { false }
  }

  /// On a leader: tells a replica that the committed membership does not contain it, if that is so.
  @discardableResult
  package mutating func tellIfRemoved(_ replica: ReplicaID) -> Bool {
    guard !membership.includes(replica), isReadyToServe, isMembershipSettled else { return false }
    send(.removed(at: membershipIndex), to: replica)
    return true
  }

  /// A leader reports that the membership at `index`, which is committed, does not contain this
  /// replica. This remains true in any term, but a later membership may contain it again.
  mutating func handleRemoved(at index: LogIndex) {
    guard standing != .leader, index > membershipIndex || !membership.includes(id) else { return }
    removedAt = max(removedAt ?? index, index)
    if standing != .follower { becomeFollower(term: term, leader: nil) }
  }
}
