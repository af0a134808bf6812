import KVBasics
import KVRaftMessages

/// Why the leadership was not transferred. Nothing has changed.
package enum TransferRefusal: Hashable, Sendable {
  case notLeader
  case alreadyLeader
  /// Learners and other replicas cannot lead, and neither can a voter that is being removed.
  case notVoter(ReplicaID)
  /// The replica has not answered for the shortest election timeout.
  case silent(ReplicaID)
  /// The replica may have lost data, and its doubt is not settled yet.
  case inDoubt(ReplicaID)
  /// No other voter answers.
  case nobodyElse
}

extension TransferRefusal: CustomStringConvertible {
  /// What happened and what to do next, in words.
  package var description: String {
    "The leadership was not transferred: " + reason
  }

  private var reason: String {
    switch self {
    case .notLeader: "this replica is not the leader of its group. Ask the leader."
    case .alreadyLeader: "this replica is already the leader."
    case .notVoter(let replica): "\(replica) is not a voter of the group. Name a voter."
    case .silent(let replica): "\(replica) does not answer. Name another voter."
    case .inDoubt(let replica):
      "\(replica) may lack data and is being brought up to date. Name another voter, or try again "
        + "later."
    case .nobodyElse: "no other voter answers. Start one first."
    }
  }
}

extension RaftNode {
  /// The replica to which the leadership is being transferred; in the meantime proposals are
  /// refused.
  package var transferTarget: ReplicaID? { leadership.transfer?.target }

  /// Transfers the leadership to another voter, or for `nil` to the one with the longest log. As
  /// soon as that replica has all entries, it is asked to start an election at once (thesis §3.10).
  /// In the meantime proposals are refused. If the transfer does not succeed within the longest
  /// election timeout, they are accepted again.
  /// - Returns: `nil` if the transfer has begun, or was already active.
  @discardableResult
  package mutating func transferLeadership(to wanted: ReplicaID?) -> TransferRefusal? {
    guard standing == .leader else { return .notLeader }
    guard let target = wanted ?? heir(where: { _ in true }) else { return .nobodyElse }
    if target == id { return .alreadyLeader }
    guard membership.voters.contains(target) else { return .notVoter(target) }
    guard hears(target) else { return .silent(target) }
    if isInDoubt(target) { return .inDoubt(target) }
    if leadership.transfer?.target == target { return nil }
    leadership.transfer = Leadership.Transfer(
      target: target, endTick: ticks + UInt64(settings.electionTicks.upperBound))
    continueTransfer()
    return nil
  }

  /// The voter with the longest log, among those that answer and for which `isSuch` is true.
  private func heir(where isSuch: (Progress) -> Bool) -> ReplicaID? {
    let candidates = leadership.peers.filter {
      isSuch($0) && membership.voters.contains($0.id) && hears($0.id) && !$0.trust.isInDoubt
    }
    return candidates.max { ($0.match, $0.heardTick) < ($1.match, $1.heardTick) }?.id
  }

  /// Asks the target to start an election once it has all entries, and again if that message seems
  /// to be lost.
  mutating func continueTransfer() {
    guard let transfer = leadership.transfer,
      transfer.askedTick.map({ ticks - $0 >= UInt64(settings.heartbeatTicks) }) ?? true,
      let position = leadership.position(of: transfer.target),
      leadership.peers[position].match == log.last.index, !isInDoubt(transfer.target)
    else { return }
    leadership.transfer?.askedTick = ticks
    leadership.mayLease = false
    send(.timeoutNow, to: transfer.target)
  }

  /// Ends a transfer that takes too long. A leader that cannot work well steps down anyway.
  mutating func tickTransfer() {
    continueTransfer()
    guard let transfer = leadership.transfer, ticks >= transfer.endTick else { return }
    leadership.transfer = nil
    if isDiskStalled || !membership.isVoter(id) {
      becomeFollower(term: term, leader: nil)
    } else {
      settleMembership()
    }
  }

  /// Whether entries have waited too long for the disk.
  var isDiskStalled: Bool { timers.diskWait >= settings.diskPatienceTicks }

  /// Transfers the leadership if this replica's disk does not respond and another voter can take
  /// over. A quorum of others could still commit entries, but this replica does not count for it,
  /// and the log fills its memory. If the disk is only full, the new leader must have free space.
  mutating func transferIfUnfit() {
    guard leadership.transfer == nil else { return }
    if isDiskStalled {
      transferLeadership(to: nil)
    } else if let heirWithRoom {
      transferLeadership(to: heirWithRoom)
    }
  }

  /// The next leader if this leader's disk or memory is full; `nil`: it is not, there is no
  /// candidate, or the group would refuse the same writes under another leader. Whatever fills one
  /// disk may fill the others at the same time, so older reports about their space are not trusted.
  package var heirWithRoom: ReplicaID? {
    guard isRefusingAppends || !hasRoom && groupHasRoom else { return nil }
    return heir {
      // Without its files a leader may be unable to bring a follower up to date. Reads would then
      // wait for one transfer after the other, although only they can still save the data.
      $0.hasRoom && $0.roomTick >= room.lacksSince + Self.roomNewsTicks
        && (!hasLostDisk || $0.match == log.last.index)
    }
  }

  /// After this time every replica has checked its disk and reported the result.
  private static let roomNewsTicks: UInt64 = 15

  mutating func handleTimeoutNow(from sender: ReplicaID) {
    guard standing == .follower, leader == sender, membership.isVoter(id), !isRestoring,
      !isDiskStalled, !hasLostDisk, !isInDoubt
    else { return }
    campaignForReal(isTransfer: true)
  }
}
