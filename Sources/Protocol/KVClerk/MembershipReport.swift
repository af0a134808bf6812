import KVBasics
import KVShardMap
import KVWire

/// The leader's report about the replicas of its group.
package struct MembershipReport: Sendable {
  package var leader: NodeStatus

  package init(leader: NodeStatus) { self.leader = leader }

  /// Finds a member by `HEX16` or `HOST:PORT`.
  package func replica(named name: String) -> ReplicaID? {
    if let id = ReplicaID(hexadecimal: name) { return includes(id) ? id : nil }
    return leader.replicas.first { $0.peer == name }?.id
  }

  package func includes(_ replica: ReplicaID) -> Bool { word(for: replica) != nil }

  package func isVoter(_ replica: ReplicaID) -> Bool { leader.voters.contains(replica) }

  package func isLearner(_ replica: ReplicaID) -> Bool { leader.learners.contains(replica) }

  /// The role of a replica; `nil`: not a member.
  package func word(for replica: ReplicaID) -> String? {
    if leader.voters.contains(replica) {
      return leader.replica == replica ? "leader" : "voter"
    }
    if leader.outgoing.contains(replica) { return "leaving" }
    return leader.learners.contains(replica) ? "learner" : nil
  }

  /// `?`: not a member.
  package func address(of replica: ReplicaID) -> String {
    leader.replicas.first { $0.id == replica }?.peer ?? "?"
  }

  /// Log entries that the replica may lack; `nil`: it has never answered.
  package func lag(of replica: ReplicaID) -> UInt64? {
    if replica == leader.replica { return 0 }
    guard let follower = leader.followers.first(where: { $0.replica == replica }) else {
      return nil
    }
    let (lag, isAhead) = leader.lastIndex.rawValue.subtractingReportingOverflow(
      follower.match.rawValue)
    return isAhead ? 0 : lag
  }
}

/// Searches the leader of a group among known replicas and those that they name.
package struct LeaderSearch: Sendable {
  private let group: GroupID
  package private(set) var asked: Set<String> = []
  private var named: Set<String>
  private var leader: NodeStatus?

  package init(of group: GroupID, among addresses: [String]) {
    self.group = group
    named = Set(addresses)
  }

  /// The addresses to ask next; empty when a leader was found or all were asked.
  package mutating func next() -> [String] {
    guard leader == nil else { return [] }
    let addresses = named.subtracting(asked).sorted()
    asked.formUnion(addresses)
    return addresses
  }

  /// Processes the status of a node. Of several leaders, the one with the highest term counts.
  package mutating func hear(_ status: NodeStatus) {
    guard status.group == group else { return }
    named.formUnion(status.replicas.map(\.peer))
    if status.role == .leader, status.term >= leader?.term ?? .zero { leader = status }
  }

  /// Adds the replicas that the controllers know.
  package mutating func hear(_ configuration: Configuration) {
    named.formUnion(configuration.record(of: group)?.replicas.map(\.peer) ?? [])
  }

  package var roster: MembershipReport? { leader.map { MembershipReport(leader: $0) } }
}
