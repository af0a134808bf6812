import KVBasics
import KVShardMap
import KVWire

/// Whether the controllers may be recovered now, judged by the shard groups that run elsewhere.
///
/// The controllers may have missed configurations, and would then give the shards of a group that
/// they do not know back to an earlier owner. So they get the newest one that runs anywhere, and
/// come last: only a group with a leader has applied all that its log has.
package struct ControllerCheck {
  /// How far the clocks of two groups may differ, in milliseconds.
  private static let clockMargin: UInt64 = 2_000

  /// The lowest group that must be recovered first, and the address of its replica with the newest
  /// log; `nil`: none must.
  package let pending: (group: GroupID, address: String)?
  /// The newest configuration that any group knows.
  package let configuration: Configuration?

  /// - Parameters:
  ///   - nodes: the statuses of the other machines' replicas, by their addresses.
  ///   - settled: the groups that need no other machine to be recovered.
  ///   - lastStamp: the time of the surviving controller's last entry, in milliseconds since 1970;
  ///     0: there is none. A replica whose log ends before knows no configuration that it lacks.
  package init(_ nodes: [String: NodeStatus], settled: Set<GroupID>, lastStamp: UInt64 = 0) {
    let newest = Self.newestConfiguration(of: nodes)
    let stored = nodes.sorted { $0.key < $1.key }.filter { _, status in
      status.group != .none && status.lastIndex > .zero
    }
    let led = stored.map(\.value).filter {
      $0.role == .leader && $0.appliedIndex >= $0.recovered?.last ?? .zero
    }
    let mayKnowMore = stored.map(\.value).filter {
      ($0.lastStamp == 0 || $0.lastStamp.addingClamped(Self.clockMargin) >= lastStamp)
        && newest?.hasOutlived($0.group, lastStamp: $0.lastStamp) != true
    }
    let group = Set(mayKnowMore.map(\.group)).subtracting(settled.union(led.map(\.group))).min()
    pending = stored.filter { $0.value.group == group }
      .max { $0.value.logPosition < $1.value.logPosition }.map { ($0.value.group, $0.key) }
    configuration = newest
  }

  /// The newest configuration that the replica of any shard group reports.
  package static func newestConfiguration(of nodes: [String: NodeStatus]) -> Configuration? {
    nodes.sorted { $0.key < $1.key }.map(\.value)
      .filter { $0.group != .none && $0.lastIndex > .zero }
      .compactMap(\.controllers.configuration).max { $0.number < $1.number }
  }
}
