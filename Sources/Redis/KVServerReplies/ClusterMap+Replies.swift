import KVRESP
import KVRedisCommands
import KVShardMap

extension ClusterMap {
  package func reply(_ question: ServerCommand.ClusterCommand) -> RESPReply {
    switch question {
    case .slots: slotsReply
    case .shards: .array(groups.map(Self.shardReply))
    case .nodes: .text(Array(nodesText.utf8))
    case .info: .text(Array(infoText.utf8))
    case .id: .bulk(own)
    case .slot(let key): .integer(Int64(ShardLayout.slot(of: key)))
    }
  }

  /// One element for each range of slots, in order. The leader comes first among the nodes. Other
  /// nodes are omitted if they have failed or have no data yet.
  private var slotsReply: RESPReply {
    var ranges: [(range: ClosedRange<Int>, nodes: RESPReply)] = []
    for group in groups {
      guard let primary = group.primary else { continue }
      let nodes = [primary] + group.others.filter { $0.health != .fail && $0.health != .loading }
      let replies = nodes.map { node in
        RESPReply.array([
          .bulk(node.host), .integer(Int64(node.port)), .bulk(node.id), .map([]),
        ])
      }
      for range in group.slots { ranges.append((range, .array(replies))) }
    }
    ranges.sort { $0.range.lowerBound < $1.range.lowerBound }
    return .array(
      ranges.map { element in
        guard case .array(let nodes) = element.nodes else { return element.nodes }
        let ends = [element.range.lowerBound, element.range.upperBound]
        return .array(ends.map { .integer(Int64($0)) } + nodes)
      })
  }

  private static func shardReply(_ group: Group) -> RESPReply {
    let slots = group.slots.flatMap { [$0.lowerBound, $0.upperBound] }
    let nodes = group.nodes.enumerated().map { place, node in
      RESPReply.map([
        .init(.bulk("id"), .bulk(node.id)), .init(.bulk("port"), .integer(Int64(node.port))),
        .init(.bulk("ip"), .bulk(node.host)), .init(.bulk("endpoint"), .bulk(node.host)),
        .init(.bulk("role"), .bulk(place == group.leader ?? 0 ? "master" : "replica")),
        .init(.bulk("replication-offset"), .integer(Int64(clamping: node.index))),
        .init(.bulk("health"), .bulk(node.health.word)),
      ])
    }
    return .map([
      .init(.bulk("slots"), .array(slots.map { .integer(Int64($0)) })),
      .init(.bulk("nodes"), .array(nodes)),
    ])
  }

  /// One line for each node; the line of a leader lists the slots of its group.
  private var nodesText: String {
    var text = ""
    for group in groups {
      guard let primary = group.primary else { continue }
      for node in [primary] + group.others {
        let isPrimary = node.id == primary.id
        var flags = node.id == own ? "myself," : ""
        flags += isPrimary ? "master" : "slave"
        if node.health == .fail { flags += ",fail" }
        if node.health == .suspected { flags += ",fail?" }
        let link = node.health.isConnected ? "connected" : "disconnected"
        text += "\(node.id) \(node.host):\(node.port)@\(node.peerPort) \(flags) "
        text += "\(isPrimary ? "-" : primary.id) 0 0 \(group.epoch) \(link)"
        for range in group.slots where isPrimary {
          text +=
            range.count == 1 ? " \(range.lowerBound)" : " \(range.lowerBound)-\(range.upperBound)"
        }
        text += "\n"
      }
    }
    return text
  }

  private var infoText: String {
    func count(_ isMeant: (Group) -> Bool) -> Int {
      groups.filter(isMeant).reduce(0) { $0 + $1.slotCount }
    }
    let assigned = count { _ in true }
    let leaderless = count { $0.leader == nil }
    let suspected = count { $0.leader != nil && $0.primary?.health == .suspected }
    let failed = count { $0.leader != nil && $0.primary?.health == .fail }
    // While a leader is only suspected to have failed, another may be elected, so the group has not
    // failed yet.
    let isWell = assigned == ShardLayout.slotCount && leaderless + failed == 0
    let ownEpoch = groups.first { $0.nodes.contains { $0.id == own } }?.epoch ?? 0
    let lines: [(String, String)] = [
      ("cluster_state", isWell ? "ok" : "fail"), ("cluster_slots_assigned", "\(assigned)"),
      ("cluster_slots_ok", "\(assigned - leaderless - suspected - failed)"),
      ("cluster_slots_pfail", "\(leaderless + suspected)"), ("cluster_slots_fail", "\(failed)"),
      ("cluster_known_nodes", "\(groups.reduce(0) { $0 + $1.nodes.count })"),
      ("cluster_size", "\(groups.count { !$0.slots.isEmpty })"),
      ("cluster_current_epoch", "\(epoch)"), ("cluster_my_epoch", "\(ownEpoch)"),
      ("cluster_stats_messages_sent", "0"), ("cluster_stats_messages_received", "0"),
      ("total_cluster_links_buffer_limit_exceeded", "0"),
    ]
    return lines.map { "\($0.0):\($0.1)\r\n" }.joined()
  }
}
