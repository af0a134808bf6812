import KVBasics
import KVRaftMessages

/// Evaluates the answers of a group's voters (Raft §5.2, §5.3, §6).
package enum Quorum {
  /// The state of an election.
  package enum Result: Sendable {
    case won, lost, pending
  }

  /// The highest value that a quorum has reached: a majority of the voters and, in joint consensus,
  /// also of the outgoing ones. Without any outgoing voters that condition is met. A membership
  /// without voters reaches nothing, so the result is 0.
  package static func reached(
    _ membership: Membership, value: (ReplicaID) -> UInt64
  ) -> UInt64 {
    guard !membership.voters.isEmpty || !membership.outgoing.isEmpty else { return 0 }
    return min(
      reached(among: membership.voters, value: value),
      reached(among: membership.outgoing, value: value)
    )
  }

  /// Whether the replicas for which `agrees` is true form a quorum.
  package static func holds(_ membership: Membership, agrees: (ReplicaID) -> Bool) -> Bool {
    reached(membership) { agrees($0) ? 1 : 0 } == 1
  }

  /// Whether every majority of the voters, and every majority of the outgoing ones, contains a
  /// replica for which `isOne` is true. Of an even number of voters, half are enough for that.
  package static func alwaysContains(_ membership: Membership, isOne: (ReplicaID) -> Bool) -> Bool {
    [membership.voters, membership.outgoing].allSatisfy { 2 * $0.count(where: isOne) >= $0.count }
  }

  /// The result of an election with these answers. Answers of replicas that are not voters are
  /// ignored, and so are repeated ones.
  package static func tally(
    _ membership: Membership, granted: [ReplicaID], refused: [ReplicaID]
  ) -> Result {
    if holds(membership, agrees: { granted.contains($0) }) { return .won }
    let canStillWin = holds(membership) { granted.contains($0) || !refused.contains($0) }
    return canStillWin ? .pending : .lost
  }

  private static func reached(
    among voters: [ReplicaID], value: (ReplicaID) -> UInt64
  ) -> UInt64 {
    if voters.isEmpty { return .max }
    // Uses the stack and an insertion sort, because groups are small and every acknowledgement
    // needs this.
    return withUnsafeTemporaryAllocation(of: UInt64.self, capacity: voters.count) { sorted in
      for count in 0..<voters.count {
        let next = value(voters[count])
        var place = count
        while place > 0, sorted[place - 1] > next {
          sorted[place] = sorted[place - 1]
          place -= 1
        }
        sorted[place] = next
      }
      return sorted[(voters.count - 1) / 2]
    }
  }
}
