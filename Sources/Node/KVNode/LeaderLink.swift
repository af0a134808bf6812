import KVBasics
import KVLinks
import KVRaftMessages

/// What another thread needs to send heartbeats for a leader that is busy.
package struct LeaderLink: Sendable {
  /// A leader that computes for longer must be replaced, in nanoseconds.
  package static let busyTimeMax: UInt64 = 120_000 * nanosecondsPerMillisecond

  /// `nil`: the node does not lead.
  package var term: Term?
  package var followers: [Follower] = []
  /// Everything that clients were told is at or before this index.
  package var commit = LogIndex.zero
  /// The clerks of other nodes, which may be waiting for answers.
  package var forwarders: Set<ConnectionID> = []

  package struct Follower: Sendable {
    let connection: ConnectionID
    let from: ReplicaID
    let to: ReplicaID
  }

  package init() {}

  /// They ask for nothing: without a round, an answer confirms no read and extends no lease.
  package var heartbeats: [(ConnectionID, Message)] {
    guard let term else { return [] }
    let request = AppendRequest(previous: .zero, entries: [], commit: commit, round: 0)
    return followers.map { follower in
      (
        follower.connection,
        Message(from: follower.from, to: follower.to, term: term, body: .append(request))
      )
    }
  }
}

extension Node {
  /// The term in which this node leads; `nil`: it does not.
  package var ledTerm: Term? { raft.role == .leader ? raft.term : nil }

  package var commitIndex: LogIndex { raft.commitIndex }

  /// The connections of other nodes' clerks that take ``WireMessage/queued``.
  package var forwarders: Set<ConnectionID> { callers.forwarders }

  /// The connections to the other members.
  package var followerLinks: [LeaderLink.Follower] {
    roster.members.compactMap { member in
      peers.connection(to: member.address.id).map {
        LeaderLink.Follower(connection: $0, from: identity.replica, to: member.address.id)
      }
    }
  }
}
