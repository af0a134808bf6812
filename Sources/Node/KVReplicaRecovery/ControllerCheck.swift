import KVBasics
import KVShardMap
import KVWire

/// Whether the controllers may be recovered now, judged by the shard groups that run elsewhere.
///
/// The controllers may have missed configurations, and would then give the shards of a group that
/// they do not know back to an earlier owner. So they get the newest one that runs anywhere, and
/// come last: only a group with a leader has applied all that its log has.
package struct ControllerCheck {
  /// The lowest group that must be recovered first, and the address of its replica with the newest
  /// log; `nil`: none must.
  package let pending: (group: GroupID, address: String)?
  /// The newest configuration that any group knows.
  package let configuration: Configuration?

  /// - Parameters:
  ///   - nodes: the statuses of the other machines' replicas, by their addresses.
  ///   - settled: the groups that need no other machine to be recovered.
  package init(_ nodes: [String: NodeStatus], settled: Set<GroupID>) {
    let stored = nodes.sorted { $0.key < $1.key }.filter {
      $0.value.group != .none && $0.value.lastIndex > .zero
    }
    let led = stored.map(\.value).filter {
      $0.role == .leader && $0.appliedIndex >= $0.recovered?.last ?? .zero
    }
    let group = Set(stored.map(\.value.group)).subtracting(settled.union(led.map(\.group))).min()
    pending = stored.filter { $0.value.group == group }
      .max { $0.value.logPosition < $1.value.logPosition }.map { ($0.value.group, $0.key) }
    configuration = stored.compactMap(\.value.controllers.configuration).max {
      $0.number < $1.number
    }
  }
}
