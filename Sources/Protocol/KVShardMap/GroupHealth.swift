import KVBasics

/// A group's committed membership and the health of its members, as its leader sees them.
package struct GroupHealth: Hashable, Sendable {
  package struct Member: Hashable, Sendable {
    package var address: ReplicaAddress
    package var isVoter: Bool
    /// `nil`: it stores what the leader sends, and has nearly all of it.
    package var fault: ReplicaFault?
    /// Whether it is a voter that has run without trouble for long enough to get the leadership.
    package var mayLead: Bool = false
    /// About how much of the group's data it has, from 0 to 100.
    package var percent: Int = 100
    /// Changes whenever it gets more of that data.
    package var position: UInt64 = 0

    package init(_ address: ReplicaAddress, isVoter: Bool) {
      (self.address, self.isVoter) = (address, isVoter)
    }

    package var id: ReplicaID { address.id }
    package var isHealthy: Bool { fault == nil }
  }

  package var leader: ReplicaID
  package var term: UInt64
  /// See ``GroupRecord/membershipIndex``.
  package var membership: UInt64
  package var members: [Member]
  /// Whether an operator has chosen the leader, or a follower is getting its snapshot.
  package var keepsLeader: Bool = false
  /// The configuration that the group follows.
  package var configuration: ConfigNumber = .zero
  /// Whether a shard is arriving or leaving.
  package var isMigrating: Bool = false
  /// About how many bytes of memory its keys and values take.
  package var dataBytes: Int = 0
  /// About how many bytes a snapshot of its state has; `nil`: its version does not tell.
  package var snapshotBytes: Int?

  package init(leader: ReplicaID, term: UInt64, membership: UInt64, members: [Member]) {
    (self.leader, self.term, self.membership, self.members) = (leader, term, membership, members)
  }

  package func member(_ replica: ReplicaID) -> Member? { members.first { $0.id == replica } }
}
