import KVAdmin
import KVMetrics

extension MetricsTable {
  static let etcd: [NodeMetric] = [
    NodeMetric(
      "shardkv_etcd_calls_total", .counter, "Calls of etcd's API at this node; a stream is one."
    ) { Double($0.etcd.calls) },
    NodeMetric("shardkv_etcd_watchers", .gauge, "Watchers of the clients of this node.") {
      Double($0.etcd.watchers)
    },
    NodeMetric("shardkv_etcd_leases", .gauge, "Leases in the namespaces that the group serves.") {
      $0.etcd.leases.map { Double($0) }
    },
  ]
}
