import RESP
import RedisCommands

/// The cluster as Redis Sentinel would describe it: the leader is the master, and each node is also
/// a sentinel.
package struct SentinelView {
  private let map: ClusterMap
  private let name: String
  /// Whether nodes redirect clients to the leader with the key, as in a Redis Cluster.
  private let redirects: Bool

  package init(_ map: ClusterMap, _ settings: RedisServerSettings) {
    self.map = map
    name = settings.masterName
    redirects = settings.isCluster
  }

  /// The only group; if every node serves all keys, the first one of several.
  private var group: ClusterMap.Group? {
    redirects && map.groups.count > 1 ? nil : map.groups.first { !$0.nodes.isEmpty }
  }

  /// The leader that clients should write to; `nil`: there is none at the moment.
  package var leader: ClusterMap.Node? {
    guard let group, let place = group.leader else { return nil }
    return group.nodes[place].health == .fail ? nil : group.nodes[place]
  }

  /// Nodes that also answer reads. A follower that redirects clients does not.
  private var replicas: [ClusterMap.Node] {
    guard !redirects, let master = group?.primary else { return [] }
    return map.groups.flatMap(\.nodes).filter { $0.id != master.id }
  }

  /// The other nodes, all of which answer these questions.
  private var sentinels: [ClusterMap.Node] {
    map.groups.flatMap(\.nodes).filter { $0.id != map.own }
  }

  package func reply(_ question: SentinelQuestion) -> RESPReply {
    if redirects, map.groups.count > 1 {
      return .error(
        "ERR this cluster has several groups, and its nodes redirect clients: connect to it as to "
          + "a Redis Cluster, or run the nodes with --redis-routing proxy")
    }
    guard let group, let master = group.primary,
      question.master.map({ $0.elementsEqual(name.utf8) }) ?? true
    else {
      switch question {
      case .address: return .nullArray
      case .masters: return .array([])
      case .ownID: return .bulk(map.own)
      default: return .error("ERR No such master with that name")
      }
    }
    return switch question {
    case .address: .array([.bulk(master.host), .bulk("\(master.port)")])
    case .master: describe(master, of: group)
    case .masters: .array([describe(master, of: group)])
    case .replicas: .array(replicas.map { describe($0, replicaOf: master) })
    case .sentinels: .array(sentinels.map { Self.describe($0, $0.id, "sentinel") })
    case .quorum: quorum(of: group)
    case .ownID: .bulk(map.own)
    }
  }

  private func describe(_ master: ClusterMap.Node, of group: ClusterMap.Group) -> RESPReply {
    let quorum = group.nodes.count / 2 + 1
    return Self.describe(
      master, name, "master", isDown: leader == nil,
      [
        ("role-reported", "master"), ("config-epoch", "\(group.epoch)"),
        ("num-slaves", "\(replicas.count)"), ("num-other-sentinels", "\(sentinels.count)"),
        ("quorum", "\(quorum)"),
      ])
  }

  private func describe(
    _ node: ClusterMap.Node, replicaOf master: ClusterMap.Node
  ) -> RESPReply {
    Self.describe(
      node, "\(node.host):\(node.port)", "slave", isDown: node.health == .loading,
      [
        ("role-reported", "slave"), ("master-link-status", node.health.isConnected ? "ok" : "err"),
        ("master-host", master.host), ("master-port", "\(master.port)"), ("slave-priority", "100"),
        ("replica-announced", "1"),
      ])
  }

  /// The fields that clients read, in Redis' order, because some read them by their position.
  private static func describe(
    _ node: ClusterMap.Node, _ name: String, _ role: String, isDown: Bool = false,
    _ others: [(String, String)] = []
  ) -> RESPReply {
    var flags = role
    if isDown || node.health == .fail { flags = "s_down,o_down,\(role)" }
    if !node.health.isConnected { flags += ",disconnected" }
    let fields = [
      ("name", name), ("ip", node.host), ("port", "\(node.port)"), ("runid", node.id),
      ("flags", flags),
    ]
    return .map((fields + others).map { .init(.bulk($0.0), .bulk($0.1)) })
  }

  /// Whether the group can elect a leader.
  private func quorum(of group: ClusterMap.Group) -> RESPReply {
    let usable = group.nodes.count { $0.health != .fail }
    return usable > group.nodes.count / 2
      ? .simple("OK \(usable) usable Sentinels. Quorum and failover authorization can be reached")
      : .error(
        "NOQUORUM \(usable) usable Sentinels. Not enough available Sentinels to reach the majority "
          + "and authorize a failover")
  }

  /// What clients of Sentinel hear when another node has become the leader.
  package func switched(from old: ClusterMap.Node, to new: ClusterMap.Node) -> ChannelMessage {
    ChannelMessage(
      channel: Subscription(kind: .channel, name: Array("+switch-master".utf8)),
      text: Array("\(name) \(old.host) \(old.port) \(new.host) \(new.port)".utf8))
  }
}
