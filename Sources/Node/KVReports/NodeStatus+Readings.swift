import KVAdmin
import KVBasics
import KVMetrics
import KVRaftMessages
import KVShardMap
import KVWire

/// Values for metrics that are derived from the status.
extension NodeStatus {

  var isLeader: Bool { role == .leader }

  func counter(_ name: String) -> Double? {
    counters.first { $0.name == name }.map { Double($0.value) }
  }

  /// One sample, with its label, for each of these counters that the status contains.
  func samples(_ labels: [(counter: String, label: String)]) -> [Sample] {
    labels.compactMap { name, label in counter(name).map { Sample($0, label) } }
  }

  /// The address of a replica, or its id if the address is unknown.
  func address(of replica: ReplicaID) -> String {
    replicas.first { $0.id == replica }?.peer ?? "\(replica)"
  }

  /// How many more hosts may fail before the group stops, as its leader sees it. Never below 0,
  /// because a leader has a quorum, or stops soon.
  package var toleratedFailures: Int {
    var tolerance = FaultTolerance(self)
    tolerance.working.subtract(unheard)
    tolerance.exclude(faults)
    tolerance.cuts = peers.flatMap { peer in peer.misses.map { [peer.replica, $0] } }
    return max(0, tolerance.hostFailures)
  }
}

extension ShardSummary {
  /// Whether the shard's requests are answered, as far as the group can answer any.
  var isServed: Bool { isOwned && (status == .settled || status == .gcing) }
}
