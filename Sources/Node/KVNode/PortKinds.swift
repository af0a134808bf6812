import KVLinks

/// The ports of a node's connections.
extension PortKind {
  /// Connections from Redis clients.
  package static let redis = PortKind(rawValue: 2)
  /// Connections to the other replicas of the group, for messages of this one. Their messages
  /// arrive at ``node``.
  package static let peers = PortKind(rawValue: 3)
  /// Connections to other groups, opened by this node's clerk.
  package static let clerk = PortKind(rawValue: 4)
  /// Connections from clients of Redis Sentinel.
  package static let sentinel = PortKind(rawValue: 6)
  /// Connections to other replicas of the group, for nodes that cannot reach them directly.
  package static let relays = PortKind(rawValue: 7)
}
