import KVNode
import KVShardMap

extension SimulatedCluster {
  /// The intact replicas of a group that belong to its last committed membership.
  package func intactMembers(of position: Int) -> [Replica] {
    let membership = watches[position].memberships.current
    return replicas.filter {
      $0.group == position && $0.host.isIntact && membership.includes($0.member.id)
    }
  }

  /// The voters of a group in its last committed membership.
  package func voters(of group: GroupID) -> [Replica] {
    replicas(of: group).filter {
      watches[$0.group].memberships.current.voters.contains($0.member.id)
    }
  }

  /// The leader and term of each group.
  var leaderships: [String] {
    plan.groups.map { group in
      let leader = leader(of: group.id)
      return "\(leader?.host.name ?? "nobody") in \(leader?.node?.observation.term ?? .zero)"
    }
  }

  /// What is still missing until all members of all groups are up to date and no shard is moving;
  /// `nil` if nothing is missing. With `core` only replicas on these hosts are checked. Replicas
  /// that gave up or lost their folders are ignored.
  package func disagreement(among groups: [GroupID], core: [Bool]? = nil) -> String? {
    for (position, group) in plan.groups.enumerated() {
      let members = intactMembers(of: position).filter { core?[$0.host.index] ?? true }
      let nodes = members.compactMap(\.node)
      guard nodes.count == members.count else { return "a replica of group \(group.id) is down" }
      guard let leader = nodes.first(where: { $0.observation.role == .leader }) else {
        return "group \(group.id) has no leader"
      }
      guard leader.observation.isSettled else {
        return "group \(group.id) is changing its members"
      }
      guard Set(nodes.map(\.observation.appliedIndex.rawValue)).count == 1 else {
        return "replicas of group \(group.id) have applied up to "
          + "\(nodes.map(\.observation.appliedIndex))"
      }
      guard Set(nodes.map { $0.stateHash() }).count == 1 else {
        return "replicas of group \(group.id) have different states"
      }
      if leader.hasParts { return "group \(group.id) keeps parts of a command" }
      if leader.hasTransactions { return "group \(group.id) keeps locks or decisions" }
      guard groups.contains(group.id), let node = nodes.first else { continue }
      guard node.observation.configuration == configuration else {
        return "group \(group.id) is in configuration \(node.observation.configuration) of "
          + "\(configuration)"
      }
      if let report = node.shardReports().first(where: { $0.status != .settled }) {
        return "shard \(report.shard) of group \(group.id) is \(report.status.name)"
      }
    }
    return nil
  }
}
