import KVBasics
import KVRaftMessages

/// A change of a group's membership, which the leader carries out with ``RaftNode/propose(_:)``.
///
/// A new replica is added as a learner, and promoted when it has caught up. The replica that it
/// replaces is removed by the same change or a later one.
package struct MembershipChange: Hashable, Sendable {
  /// New replicas, which become learners: they get the log, but do not count.
  package var adding: [ReplicaID]
  /// Learners that become voters.
  package var promoting: [ReplicaID]
  /// Voters and learners that leave the group for good.
  package var removing: [ReplicaID]
  /// New contexts of members, and the contexts of added replicas.
  package var contexts: [ReplicaID: [UInt8]]

  package init(
    adding: [ReplicaID] = [], promoting: [ReplicaID] = [], removing: [ReplicaID] = [],
    contexts: [ReplicaID: [UInt8]] = [:]
  ) {
    self.adding = adding
    self.promoting = promoting
    self.removing = removing
    self.contexts = contexts
  }

  package static func add(_ replica: ReplicaID) -> Self { Self(adding: [replica]) }
  package static func promote(_ replica: ReplicaID) -> Self { Self(promoting: [replica]) }
  package static func remove(_ replica: ReplicaID) -> Self { Self(removing: [replica]) }
  /// Replaces a voter by a learner that has caught up, in one change.
  package static func replace(_ old: ReplicaID, with learner: ReplicaID) -> Self {
    Self(promoting: [learner], removing: [old])
  }

  /// Applies the change to a membership that is not joint. ``RaftNode`` combines the old and new
  /// voters.
  func applied(to before: Membership) -> Outcome {
    let named = adding + promoting + removing
    if named.isEmpty, contexts.isEmpty { return .refused(.nothingToChange) }
    if let some = named.first, Set(named).count != named.count {
      return .refused(.namedTwice(some))
    }
    for replica in adding where before.includes(replica) {
      return .refused(.alreadyMember(replica))
    }
    for replica in promoting where !before.learners.contains(replica) {
      return .refused(.notLearner(replica))
    }
    for replica in removing where !before.includes(replica) {
      return .refused(.notMember(replica))
    }
    for replica in contexts.keys.sorted() {
      if !before.includes(replica), !adding.contains(replica) {
        return .refused(.notMember(replica))
      }
      if contexts[replica, default: []].count > Membership.contextBytesMax {
        return .refused(.contextTooLarge(replica))
      }
    }
    let leaves = promoting + removing
    let after = Membership(
      voters: before.voters.filter { !removing.contains($0) } + promoting,
      learners: before.learners.filter { !leaves.contains($0) } + adding,
      contexts: before.contexts.merging(contexts) { $1 })
    if after.voters.isEmpty { return .refused(.noVoters) }
    // In joint consensus the leaving replicas are still members.
    if before.everyone.count + adding.count > Membership.replicasMax { return .refused(.tooMany) }
    return .becomes(after)
  }

  enum Outcome {
    case becomes(Membership)
    case refused(MembershipRefusal)
  }
}

/// A leader's answer to a ``MembershipChange``.
package enum MembershipAnswer: Hashable, Sendable {
  /// The change is in the log at this place, and in force. It is complete when
  /// ``RaftNode/isMembershipSettled`` is true.
  case accepted(EntryID)
  case refused(MembershipRefusal)
}

/// Why a membership was not changed. Nothing was written into the log.
package enum MembershipRefusal: Hashable, Sendable {
  /// This replica is not the leader.
  case notLeader
  /// The leadership is being transferred to this replica.
  case transferring(to: ReplicaID)
  /// No entry of the leader's own term is committed yet, and another leader's change may be
  /// unfinished.
  case notReady
  /// The last change, which is at this index, is not finished.
  case changePending(LogIndex)
  /// Too many proposals are not committed yet.
  case overloaded
  /// The leader's disk is full.
  case noRoom
  case nothingToChange
  /// The change names a replica twice; this is the first such replica.
  case namedTwice(ReplicaID)
  case alreadyMember(ReplicaID)
  case notMember(ReplicaID)
  case notLearner(ReplicaID)
  case noVoters
  /// A group can have at most ``Membership/replicasMax`` replicas.
  case tooMany
  /// The context of this replica has more than ``Membership/contextBytesMax`` bytes.
  case contextTooLarge(ReplicaID)
  /// The learner lacks this many entries, is silent or in doubt, or is receiving a snapshot.
  case notCaughtUp(ReplicaID, lacks: UInt64)
  /// Too few of the voters after the change answer, so that nothing could be committed.
  case wouldLoseQuorum(heard: Int, voters: Int)
}

extension MembershipRefusal: CustomStringConvertible {
  /// What happened and what to do next, in words.
  package var description: String {
    "The membership was not changed: " + reason
  }

  private var reason: String {
    switch self {
    case .notLeader: "this replica is not the leader of its group: ask the leader."
    case .transferring(let target):
      "the leadership is being transferred to \(target): try again in a second."
    case .notReady:
      "the leader is new and has not committed anything yet: try again in a second."
    case .changePending(let index):
      "the previous change, at index \(index), is not finished: try again when it is."
    case .overloaded: "too many entries are waiting to be committed: try again later."
    case .noRoom:
      "the leader's disk is full: free some space on it, or ask a leader with free space."
    case .nothingToChange: "the request names no replica: name at least one."
    case .namedTwice(let replica):
      "the request names a replica twice (the first name is \(replica)): name each replica once."
    case .alreadyMember(let replica): "\(replica) is already in the group."
    case .notMember(let replica): "\(replica) is not in the group: check its members."
    case .notLearner(let replica):
      "\(replica) is not a learner of the group: add it first, unless it is already a voter."
    case .noVoters: "no voter would be left: add another replica first."
    case .tooMany:
      "a group can have at most \(Membership.replicasMax) replicas: remove one first."
    case .contextTooLarge(let replica):
      "the data about \(replica) has more than \(Membership.contextBytesMax) bytes: use shorter "
        + "addresses."
    case .notCaughtUp(let replica, let lacks):
      "\(replica) lacks \(lacks) entries or does not answer: wait until it has caught up."
    case .wouldLoseQuorum(let heard, let voters):
      "only \(heard) of the \(voters) voters after this change answer: start or add another one "
        + "first."
    }
  }
}
