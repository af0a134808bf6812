/// Smooth weighted round robin with weights that follow measurements: a peer that answers half as
/// fast, or has twice as many active requests, gets half as many new ones.
package enum DynamicWeights {
  /// The lowest and highest factor for a peer's weight. Even the slowest peer is chosen now and
  /// then, because otherwise its recovery would not be noticed.
  package static let factors = 5...100

  /// The index of the next peer; `nil`: none is available. O(n), without allocations.
  package static func pick(_ peers: inout [Peer], _ choice: Choice) -> Int? {
    let fastest = peers.reduce(UInt64.max) { min($0, $1.responseTime.mean ?? .max) }
    return SmoothWeighted.pick(&peers, choice) { factor($0, fastest: fastest) }
  }

  /// A peer without measurements counts as the fastest.
  package static func factor(_ peer: Peer, fastest: UInt64) -> Int {
    let slowness = Double(max(1, peer.responseTime.mean ?? fastest)) / Double(max(1, fastest))
    let factor = Double(factors.upperBound) / (slowness * Double(peer.inFlight + 1))
    return max(factors.lowerBound, Int(factor + 0.5))
  }
}
