import KVAdmin
import KVMetrics

/// One metric of a node.
package typealias NodeMetric = KVAdmin.Metric<NodeReading>

/// All metrics of a node. `/metrics` and docs/reference/metrics.md are made from this table, and
/// alerts and dashboards may only name metrics that it contains.
package enum MetricsTable {
  package static let sections = [
    MetricsSection(title: "Node", metrics: node),
    MetricsSection(title: "Raft", metrics: raft),
    MetricsSection(title: "Requests", metrics: requests),
    MetricsSection(title: "Shards", metrics: shards),
    MetricsSection(title: "Machines", metrics: machines),
    MetricsSection(title: "Disk and memory", metrics: storage),
    MetricsSection(title: "Redis' clients", metrics: redis),
    MetricsSection(title: "Clients of etcd's API", metrics: etcd),
    .process { $0.process },
  ]

  package static let metrics = sections.flatMap(\.metrics)

  /// The label that every metric of a node has in addition to its own: the number of its group, 0
  /// for the controllers.
  package static let groupLabel = "group"
}

extension MetricsPage {
  /// All metrics for which the node has a value.
  /// - Parameter ofMachine: whether the page will be merged with those of other processes.
  package init(_ reading: NodeReading, _ format: Format, ofMachine: Bool = false) {
    self.init(
      reading, MetricsTable.metrics,
      common: (MetricsTable.groupLabel, "\(reading.status.group)"), labelsProcess: ofMachine, format
    )
  }
}
