import KVAdmin
import KVMachines
import KVMetrics

extension MetricsTable {
  static let machines: [NodeMetric] = [
    NodeMetric(
      "shardkv_machines", .gauge,
      "The machines that run 'shardkv-server start'; from the controllers' leader.",
      labels: ["state"]
    ) { reading in
      guard let machines = reading.machines?.machines else { return [] }
      return MachineOverview.State.allCases.map { state in
        Sample(Double(machines.count { $0.state == state }), state.rawValue)
      }
    },
    NodeMetric(
      "shardkv_machine_changes", .gauge,
      "The changes of replicas and groups that are under way or needed. A blocked one needs an "
        + "operator; from the controllers' leader.", labels: ["blocked"]
    ) { reading in
      guard let changes = reading.machines?.changes else { return [] }
      return [false, true].map { isBlocked in
        Sample(Double(changes.count { $0.isBlocked == isBlocked }), "\(isBlocked)")
      }
    },
    NodeMetric(
      "shardkv_machines_repairing", .gauge,
      "1 if the controllers replace lost replicas; 0 during a pause, and before 'machines manage'; "
        + "from their leader."
    ) { $0.machines.map { $0.isManaged && $0.pauseSeconds == 0 ? 1 : 0 } },
  ]
}

extension NodeReading {
  /// `nil` also if no machine runs a supervisor.
  fileprivate var machines: MachineOverview? {
    (try? MachineOverview(encoded: status.machines)).flatMap { $0.machines.isEmpty ? nil : $0 }
  }
}
