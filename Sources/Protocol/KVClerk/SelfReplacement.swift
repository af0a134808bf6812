import KVBasics
import KVShardMap
import KVWire

/// The steps by which a new replica replaces the one that had its address and lost its folder,
/// without an operator. They are ordinary requests to the leader, which any version understands.
package struct SelfReplacement: Hashable, Sendable {
  /// All other voters must have answered within so many milliseconds, and lack at most so many
  /// entries. Otherwise the group could lose its majority while the new replica copies the data.
  package static let answerMax: UInt64 = 1_000
  package static let lagMax: UInt64 = 4_096

  /// The new replica.
  package var own: ReplicaAddress
  /// The address of the replica that lost its folder.
  package var place: String
  /// How long the lost replica must have been silent, in milliseconds.
  package var silenceMin: UInt64

  package init(_ own: ReplicaAddress, at place: String, silenceMin: UInt64) {
    self.own = own
    self.place = place
    self.silenceMin = silenceMin
  }

  package func next(_ roster: MembershipReport) -> MembershipGoal.Step {
    let others = roster.leader.replicas.filter { $0.id != own.id }
    guard let lost = others.first(where: { $0.peer == place })?.id else {
      if roster.isVoter(own.id) { return .done }
      return .impossible(
        "no replica of the group has the address \(place), so there is none to replace: "
          + "'shardkv-cli group add' makes replica \(own.id) a member")
    }
    if let reason = obstacle(to: lost, roster) { return .wait(reason) }
    return MembershipGoal.replace(lost, with: own).next(roster)
  }

  /// Why the lost replica must not be replaced now; `nil`: it can be.
  private func obstacle(to lost: ReplicaID, _ roster: MembershipReport) -> String? {
    func silence(_ replica: ReplicaID) -> UInt64 {
      if replica == roster.leader.replica { return 0 }
      return roster.leader.followers.first { $0.replica == replica }?.silentMilliseconds ?? 0
    }
    guard silence(lost) >= silenceMin else {
      return "the group replaces replica \(lost) at \(place) after \(silenceMin / 1_000) s of "
        + "silence"
    }
    // A silent one was given up, and one that has the data costs the group nothing.
    for learner in roster.leader.learners
    where learner != own.id && silence(learner) < silenceMin
      && roster.lag(of: learner) ?? .max > Self.lagMax
    {
      return "replica \(learner) is being added"
    }
    for voter in roster.leader.voters where voter != lost && voter != own.id {
      guard silence(voter) <= Self.answerMax, roster.lag(of: voter) ?? .max <= Self.lagMax else {
        return "replica \(voter) at \(roster.address(of: voter)) does not answer or lacks data, "
          + "and all others must be healthy"
      }
    }
    return nil
  }
}
