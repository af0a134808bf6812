import KVAdmin
import KVBasics
import KVMetrics
import KVWire

extension MetricsTable {
  static let node = [
    NodeMetric(
      "shardkv_build_info", .gauge,
      "Always 1; the version of the program, and the commit that it was built from.",
      labels: ["version", "commit"]
    ) { [Sample(1, $0.version, $0.measures.program.commit)] },
    NodeMetric(
      "shardkv_node_info", .gauge,
      "Always 1; the ids of the cluster and the replica, and the address at which the group "
        + "reaches this node.",
      labels: ["cluster_id", "replica_id", "address"]
    ) {
      let status = $0.status
      let address = status.address(of: status.replica)
      return [Sample(1, "\(status.cluster)", "\(status.replica)", address)]
    },
    NodeMetric(
      "shardkv_feature_level", .gauge,
      "The feature level that the group uses; lower than the program's until an upgrade is "
        + "confirmed."
    ) { Double($0.status.level.rawValue) },
    NodeMetric(
      "shardkv_program_feature_level", .gauge,
      "The highest feature level that the program supports."
    ) { Double($0.status.knownLevel.rawValue) },
    NodeMetric(
      "shardkv_configuration_number", .gauge,
      "The number of the configuration that the group uses; on controllers, of the newest one."
    ) { Double($0.status.configuration.rawValue) },
    NodeMetric(
      "shardkv_clock_offset_seconds", .gauge,
      "How far the machines' median clock is ahead of the group's clock, by which keys expire; "
        + "from a leader."
    ) { reading in
      reading.status.clock.map { (Double($0.machines) - Double($0.group)) / 1_000 }
    },
    NodeMetric(
      "shardkv_connections", .gauge,
      "Open connections from other nodes and native clients to this node."
    ) { $0.status.counter("connections") },
    NodeMetric(
      "shardkv_messages_total", .counter,
      "Raft messages exchanged with the other replicas of the group.",
      labels: ["direction"]
    ) { reading in
      reading.status.samples([("messagesSent", "sent"), ("messagesReceived", "received")])
    },
    NodeMetric(
      "shardkv_reload_successful", .gauge,
      "1 if the newest settings and certificates are in force, 0 if they were refused."
    ) { $0.measures.program.isReloadSuccessful ? 1 : 0 },
    NodeMetric(
      "shardkv_certificate_expiry_timestamp_seconds", .gauge,
      "When the node's certificate expires, or an authority that it needs, whichever is first, in "
        + "seconds since 1970."
    ) { $0.measures.program.certificateExpiry.map { Double($0) } },
    NodeMetric(
      "shardkv_longest_turn_seconds", .gauge,
      "The longest time in the last minute during which the node was too busy to serve its "
        + "connections."
    ) { reading in
      reading.status.counter("longestRecentTurnMicroseconds").map { $0 / 1_000_000 }
    },
  ]
}
