import KVRedisCommands

/// What the subscribers at the port for Sentinel have been told.
package struct SentinelAnnouncements: Sendable {
  private var master: ClusterMap.Node?
  private var isDown: Bool = false
  /// The IDs of the other nodes.
  private var sentinels: Set<String> = []

  package init() {}

  /// Returns the events that lead to this view. The first view with a leader has none.
  package mutating func follow(_ view: SentinelView) -> [ChannelMessage] {
    guard let leader = view.leader else {
      guard let master, !isDown else { return [] }
      isDown = true
      return [view.event("+sdown", master)]
    }
    let others: [ClusterMap.Node] = view.sentinels
    defer { (master, isDown, sentinels) = (leader, false, Set(others.map(\.id))) }
    guard let master else { return [] }
    var events: [ChannelMessage] = []
    if master.host != leader.host || master.port != leader.port {
      events = view.switched(from: master, to: leader)
    } else if isDown {
      events = [view.event("-sdown", leader)]
    }
    return events
      + others.filter { !sentinels.contains($0.id) }.map {
        view.event("+sentinel", "sentinel \($0.id)", $0, of: leader)
      }
  }
}
