import KVBasics
import KVClerk
import KVClusterView
import KVRaftMessages
import KVShardMap
import KVWire
import Raft

/// Controllers and two groups, of three replicas each, whose first leads; group 1 owns shards 0 and
/// 1, group 2 the others.
struct TestCluster {
  /// Each replica of a group has a host of its own.
  static func address(_ group: Int, _ number: Int) -> String {
    "\(["h", "i", "j"][number - 1]):71\(group)\(number)"
  }

  var configuration: Configuration
  /// What the nodes that run answer, by address.
  var statuses: [String: NodeStatus] = [:]

  init(mapping: ShardLayout.Mapping = .slots) {
    guard let layout = ShardLayout(mapping: mapping, shardCount: 4) else { fatalError("4 shards") }
    configuration = Configuration(layout: layout)
    configuration.number = ConfigNumber(2)
    for shard in 0..<4 { configuration.shards[shard].owner = GroupID(shard < 2 ? 1 : 2) }
    for group in [UInt32(0), 1, 2] {
      let replicas = (1...3).map {
        ReplicaAddress(
          id: ReplicaID(rawValue: UInt64(group * 10 + $0)),
          peer: Self.address(Int(group), Int($0)))
      }
      if group > 0 {
        configuration.groups[GroupID(group)] = GroupRecord(
          identity: GroupIdentity(rawValue: UInt64(group)), membershipIndex: 1, replicas: replicas)
      }
      for replica in replicas {
        statuses[replica.peer] = status(of: replica.id, in: GroupID(group), replicas)
      }
    }
  }

  var view: ClusterView { view(statuses) }

  /// The view of a survey that began with one controller and got these answers.
  func view(_ statuses: [String: NodeStatus]) -> ClusterView {
    ClusterView(configuration, nil, controllers: ["h:7101"], statuses)
  }

  /// The answers of the nodes outside of a group, and of one node in it.
  func statuses(without group: Int, except survivor: String? = nil) -> [String: NodeStatus] {
    statuses.filter { !$0.key.contains(":71\(group)") || $0.key == survivor }
  }

  /// The configuration after group 1 has left and group 2 is to get its shards.
  var afterLeave: Configuration {
    var next = configuration
    next.number = ConfigNumber(3)
    next.departed[GroupID(1)] = next.groups.removeValue(forKey: GroupID(1))
    for shard in 0..<2 {
      next.shards[shard] = next.shards[shard].handedOver(to: GroupID(2), in: next.number)
    }
    return next
  }

  private func status(
    of replica: ReplicaID, in group: GroupID, _ replicas: [ReplicaAddress]
  ) -> NodeStatus {
    let owned = configuration.shards.indices.filter {
      group != .none && configuration.shards[$0].owner == group
    }
    return NodeStatus(
      cluster: ClusterID(rawValue: 1), group: group, replica: replica,
      role: replica == replicas[0].id ? .leader : .follower
    ) { status in
      status.term = Term(3)
      status.leader = replicas[0].id
      status.firstIndex = LogIndex(1)
      status.lastIndex = LogIndex(9)
      status.commitIndex = LogIndex(9)
      status.appliedIndex = LogIndex(9)
      status.journalBytes = 100
      status.configuration = configuration.number
      status.replicas = replicas
      status.voters = replicas.map(\.id)
      status.shards = owned.map {
        ShardSummary(shard: ShardID($0), status: .settled, isOwned: true, keys: 1, bytes: 10)
      }
    }
  }

  /// What a clerk brings back.
  func outcome(of question: ClerkOperation) -> ClerkOutcome {
    switch question {
    case .query(nil): return .reply(.configuration(configuration, controllers: []))
    case .status(let address):
      if let status = statuses[address] { return .reply(.status(status)) }
    default: break
    }
    return .failed(ClerkError(code: .unavailable, message: "silence"))
  }
}
