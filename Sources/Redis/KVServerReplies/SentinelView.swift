import KVRESP
import KVRedisCommands

/// The cluster as Redis Sentinel would describe it: the leader is the master, and each node is also
/// a sentinel.
package struct SentinelView {
  private let map: ClusterMap
  private let settings: RedisServerSettings

  package init(_ map: ClusterMap, _ settings: RedisServerSettings) {
    self.map = map
    self.settings = settings
  }

  private var name: String { settings.masterName }
  /// Whether nodes redirect clients to the leader with the key, as in a Redis Cluster.
  private var redirects: Bool { settings.isCluster }

  /// The only group; if every node serves all keys, the first one of several that has not failed.
  private var group: ClusterMap.Group? {
    if redirects, map.groups.count > 1 { return nil }
    return map.groups.first { $0.leader != nil && $0.primary?.health != .fail }
      ?? map.groups.first { !$0.nodes.isEmpty }
  }

  /// The leader that clients should write to; `nil`: there is none at the moment.
  package var leader: ClusterMap.Node? {
    guard let group, let place = group.leader else { return nil }
    return group.nodes[place].health == .fail ? nil : group.nodes[place]
  }

  /// Nodes that also answer reads. A follower that redirects clients does not. The others call
  /// themselves masters, which some libraries refuse, so the port for Sentinel lists none.
  private var replicas: [ClusterMap.Node] {
    guard !redirects, settings.sentinelOffset == nil, let master = group?.primary else { return [] }
    return map.groups.flatMap(\.nodes).filter { $0.id != master.id }
  }

  /// The other nodes, with the ports at which they answer these questions.
  var sentinels: [ClusterMap.Node] {
    map.groups.flatMap(\.nodes).compactMap { node in
      var sentinel = node
      guard node.id != map.own,
        let port = UInt16(exactly: Int(node.port) + Int(settings.sentinelOffset ?? 0))
      else { return nil }
      sentinel.port = port
      return sentinel
    }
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

  /// Whether the group can elect a leader. Only a leader knows which of its nodes work.
  private func quorum(of group: ClusterMap.Group) -> RESPReply {
    let usable = leader == nil ? 1 : group.nodes.count { $0.health != .fail }
    return leader != nil && usable > group.nodes.count / 2
      ? .simple("OK \(usable) usable Sentinels. Quorum and failover authorization can be reached")
      : .error(
        "NOQUORUM \(usable) usable Sentinels. Not enough available Sentinels to reach the majority "
          + "and authorize a failover")
  }

  /// The answer to ROLE at the port for Sentinel.
  package var role: RESPReply {
    .array([.bulk("sentinel"), .array(group == nil ? [] : [.bulk(name)])])
  }

  /// The answer to INFO there, with the sections of these names.
  package func information(_ names: [[UInt8]], _ program: ProgramFacts) -> RESPReply {
    let wanted: Set<String> = Set(names.map(option))
    let isAll: Bool = names.isEmpty || !wanted.isDisjoint(with: ["default", "all", "everything"])
    var sections: [[String]] = []
    if isAll || wanted.contains("server") {
      sections.append([
        "# Server", "redis_version:\(settings.redisVersion)", "shardkv_version:\(program.version)",
        "redis_mode:\(settings.mode)", "process_id:\(program.processID)", "run_id:\(program.runID)",
        "tcp_port:\(Int(settings.port) + Int(settings.sentinelOffset ?? 0))",
      ])
    }
    if isAll || wanted.contains("sentinel") {
      let masters: [String] = [group?.primary].compactMap { $0 }.map { master in
        "master0:name=\(name),status=\(leader == nil ? "odown" : "ok"),"
          + "address=\(master.host):\(master.port),slaves=\(replicas.count),"
          + "sentinels=\(sentinels.count + 1)"
      }
      sections.append(
        ["# Sentinel", "sentinel_masters:\(masters.count)", "sentinel_tilt:0"] + masters)
    }
    let texts: [String] = sections.map { $0.map { $0 + "\r\n" }.joined() }
    return .text(Array(texts.joined(separator: "\r\n").utf8))
  }

  // Events.

  /// What clients hear when another node has become the leader. Some libraries only listen for the
  /// second message, with which Redis Sentinel makes the former master a replica.
  package func switched(from old: ClusterMap.Node, to new: ClusterMap.Node) -> [ChannelMessage] {
    [
      Self.event("+switch-master", "\(name) \(old.host) \(old.port) \(new.host) \(new.port)"),
      event("+slave", "slave \(old.host):\(old.port)", old, of: new),
    ]
  }

  /// An event about the master.
  func event(_ channel: String, _ master: ClusterMap.Node) -> ChannelMessage {
    Self.event(channel, "master \(name) \(master.host) \(master.port)")
  }

  /// An event about another node, whose `title` is its role and name.
  func event(
    _ channel: String, _ title: String, _ node: ClusterMap.Node, of master: ClusterMap.Node
  ) -> ChannelMessage {
    Self.event(
      channel, "\(title) \(node.host) \(node.port) @ \(name) \(master.host) \(master.port)")
  }

  private static func event(_ channel: String, _ text: String) -> ChannelMessage {
    ChannelMessage(
      channel: Subscription(kind: .channel, name: Array(channel.utf8)), text: Array(text.utf8))
  }
}
