import KVBasics
import KVNode
import KVRaftMessages

/// The committed memberships of one group, in their order.
package struct MembershipWatch {
  /// The memberships by their indexes; the first is the one with which the group was created.
  package private(set) var chain: [(index: LogIndex, membership: Membership)]
  package private(set) var counters = SwarmTotals()

  /// The index at which a recovery made one replica the only member.
  private var recoveredAt: LogIndex?

  init(_ first: Membership) { chain = [(.zero, first)] }

  /// The group continues with one replica after `last`. Later memberships are forgotten.
  mutating func recover(after last: LogIndex) {
    chain.removeAll { $0.index > last }
    recoveredAt = last.next
  }

  /// The last committed membership.
  package var current: Membership { chain[chain.count - 1].membership }

  /// The membership in force for the entry at `index`.
  package func membership(at index: LogIndex) -> Membership {
    (chain.last { $0.index <= index } ?? chain[0]).membership
  }

  /// Checks a committed membership that a replica found in its log.
  /// - Returns: whether it was the first replica to find it, and a description of the violation.
  mutating func committed(
    _ applied: AppliedMembership, leader: ReplicaID?
  ) -> (isNew: Bool, problem: String?) {
    let (index, next) = (applied.entry.index, applied.membership)
    if let known = chain.first(where: { $0.index == index }) {
      return (
        false,
        known.membership == next
          ? nil
          : "found \(next.text), but others found \(known.membership.text)"
      )
    }
    guard index > chain[chain.count - 1].index else {
      return (true, "found \(next.text), where others found no membership")
    }
    let before = current
    chain.append((index, next))
    count(from: before, to: next, leader)
    return (true, index == recoveredAt ? nil : Self.problem(from: before, to: next))
  }

  /// Checks that voters change only through a joint membership, and that only its completion
  /// follows it (Raft §6).
  private static func problem(from before: Membership, to next: Membership) -> String? {
    let isSound =
      if !before.outgoing.isEmpty {
        next.outgoing.isEmpty && next.voters == before.voters && next.learners == before.learners
      } else if next.outgoing.isEmpty {
        next.voters == before.voters
      } else {
        next.outgoing == before.voters && next.voters != before.voters
      }
    return isSound ? nil : "committed \(next.text) after \(before.text)"
  }

  private mutating func count(
    from before: Membership, to next: Membership, _ leader: ReplicaID?
  ) {
    counters[.learnersAdded] += next.learners.count { !before.includes($0) }
    counters[.learnersPromoted] += next.voters.count { !before.isVoter($0) }
    let gone = before.everyone.filter { !next.includes($0) }
    counters[.replicasRemoved] += gone.count
    if let leader, gone.contains(leader) { counters[.leadersRemoved] += 1 }
    if !next.outgoing.isEmpty { counters[.jointMemberships] += 1 }
    counters[.boundFolders] += next.everyone.count {
      before.incarnation(of: $0) == .unknown && next.incarnation(of: $0) != .unknown
    }
  }

  /// Checks the membership that a replica has in force. Returns a description of the violation;
  /// `nil` also while the membership is not committed.
  func problem(of membership: Membership, at index: LogIndex, applied: LogIndex) -> String? {
    guard index > .zero, index <= applied else { return nil }
    guard let known = chain.last(where: { $0.index <= index }), known.index == index else {
      return "takes \(membership.text) at \(index) for committed, but there is no membership at "
        + "this index"
    }
    if known.membership != membership {
      return "takes \(membership.text) at \(index) for committed, but others have "
        + "\(known.membership.text)"
    }
    return nil
  }
}

extension Membership {
  /// The voters, the outgoing voters and the learners, without addresses.
  var text: String {
    "\(voters)" + (outgoing.isEmpty ? "" : " from \(outgoing)")
      + (learners.isEmpty ? "" : " learners \(learners)")
  }
}
