import KVAdmin
import KVBasics
import KVMetrics
import KVRaftMessages
import KVShardMap
import KVWire

/// Values for metrics that are derived from the status.
extension NodeStatus {
  /// A voter that has been silent for so long counts as failed. Healthy voters answer many
  /// heartbeats in this time.
  private static let silenceMilliseconds: UInt64 = 3_000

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

  /// How many more voters may fail before the group stops, as its leader sees it. In joint
  /// consensus both sets of voters must keep a majority. Never below 0, because a leader has a
  /// quorum, or stops soon.
  var toleratedFailures: Int {
    let silent = Set(
      followers.lazy.filter { $0.silentMilliseconds > Self.silenceMilliseconds }.map(\.replica))
    let margins = [voters, outgoing].filter { !$0.isEmpty }.map { voters in
      voters.count { !silent.contains($0) } - (voters.count / 2 + 1)
    }
    return max(0, margins.min() ?? 0)
  }
}

extension ShardSummary {
  /// Whether the shard's requests are answered, as far as the group can answer any.
  var isServed: Bool { isOwned && (status == .settled || status == .gcing) }
}
