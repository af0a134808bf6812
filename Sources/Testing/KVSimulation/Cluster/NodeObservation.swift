import KVBasics
import KVNode
import KVRaftMessages
import KVShardMap
import Raft

/// The state of a node after a turn.
///
/// This is a class because it is passed around after every turn: copying so many fields each time
/// would cost more than one allocation.
package final class NodeObservation: Sendable {
  package let replica: ReplicaID
  package let role: Role
  package let term: Term
  package let commitIndex: LogIndex
  package let appliedIndex: LogIndex
  package let configuration: ConfigNumber
  package let promises: HardState
  /// Whether the node's disk may have forgotten some of its promises.
  package let trust: Trust
  /// The term of the entry at `appliedIndex`, if it is still in the log.
  package let appliedTerm: Term?
  package let lastIndex: LogIndex
  /// The index of the membership in force, and whether it is committed and not joint.
  package let membershipIndex: LogIndex
  package let isSettled: Bool
  /// Whether the node leads although a membership without it is committed.
  package let leadsAsStranger: Bool
  package let transferTarget: ReplicaID?
  /// The membership in force for the node.
  package let membership: Membership
  /// The index up to which each of the other replicas has the leader's log, sorted by replica id.
  package let matches: [LogIndex]
  /// How often each of the other replicas was in doubt.
  package let peerDoubts: [UInt64]
  /// The index of the first log entry, and the last index of the newest snapshot.
  package let firstIndex: LogIndex
  package let snapshotIndex: LogIndex
  /// The last index of the oldest snapshot that the node is sending.
  package let sending: LogIndex?
  /// Whether the node may answer reads without asking other replicas.
  package let holdsLease: Bool
  /// Whether the node leads and no power cut can undo its election.
  package let isElected: Bool
  /// Whether the node leads and an entry of its own term is committed.
  package let isReadyToServe: Bool
  /// Whether a recovery made the node the only one of its group, and it does not serve clients yet.
  package let isBehind: Bool
  /// The number of messages from other replicas since the node started.
  package let messagesReceived: UInt64

  /// It changes nothing. Without `inout` the whole node would be copied in each turn.
  init(_ node: inout Node) {
    replica = node.identity.replica
    role = node.raft.role
    term = node.raft.term
    commitIndex = node.raft.commitIndex
    appliedIndex = node.applied
    configuration = node.service.configurationNumber
    promises = node.raft.hardState
    trust = node.raft.trust
    appliedTerm = appliedIndex == .zero ? nil : node.raft.term(at: appliedIndex)
    lastIndex = node.raft.lastIndex
    membershipIndex = node.raft.membershipIndex
    isSettled = node.raft.isMembershipSettled
    membership = node.raft.membership
    leadsAsStranger = role == .leader && isSettled && !membership.isVoter(node.raft.id)
    transferTarget = node.raft.transferTarget
    matches = node.raft.matches
    peerDoubts = node.raft.peerDoubts
    firstIndex = node.raft.firstIndex
    snapshotIndex = node.raft.snapshot.index
    sending = node.raft.snapshotSent.flatMap { $0 >= node.oldestLogBase ? $0 : nil }
    holdsLease = node.raft.holdsLease
    isElected = node.raft.isElected
    isReadyToServe = node.raft.isReadyToServe
    isBehind = node.isBehind
    messagesReceived = node.counters.messagesReceived
  }
}

extension NodeObservation: CustomStringConvertible {
  package var description: String {
    "\(role) of term \(term) with log \(firstIndex)...\(lastIndex), commit \(commitIndex), "
      + "applied \(appliedIndex), configuration \(configuration)"
  }
}
