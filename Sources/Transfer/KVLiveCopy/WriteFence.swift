/// The two settings by which a cut-over makes a master refuse writes: it asks for more replicas
/// than it has. The raised values contain the operator's own, so a later command can restore those
/// even if the one that raised them was killed.
package struct WriteFence: Equatable, Sendable {
  package static let replicasName: String = "min-replicas-to-write"
  package static let lagName: String = "min-replicas-max-lag"
  /// No server has so many replicas.
  private static let addedReplicas: Int = 1_000
  /// Stands for a lag of 0, which would switch the check off. In seconds.
  private static let lagForZero: Int = 1_000_000

  /// The operator's own values.
  private let replicas: Int
  private let lag: Int
  /// Whether an earlier cut-over has left the fence raised.
  package let wasRaised: Bool

  /// Takes the values that the server has now.
  package init(replicas: Int, lag: Int) {
    wasRaised = replicas >= Self.addedReplicas
    self.replicas = wasRaised ? replicas - Self.addedReplicas : replicas
    self.lag = lag == Self.lagForZero ? 0 : lag
  }

  /// The commands that make the server refuse writes. Before Redis 7, each takes one setting.
  package var raising: [[String]] {
    commands(replicas: replicas + Self.addedReplicas, lag: Self.lagForZero)
  }

  /// The commands that restore the operator's values.
  package var lowering: [[String]] { commands(replicas: replicas, lag: 0).reversed() }

  private func commands(replicas: Int, lag newLag: Int) -> [[String]] {
    [["CONFIG", "SET", Self.replicasName, "\(replicas)"]]
      + (lag == 0 ? [["CONFIG", "SET", Self.lagName, "\(newLag)"]] : [])
  }
}
