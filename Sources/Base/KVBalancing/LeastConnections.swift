/// Chooses the peer with the fewest active requests relative to its weight, like nginx'
/// `least_conn`. If there are several, they take turns by the rule of ``SmoothWeighted``.
package enum LeastConnections {
  /// The index of the next peer; `nil`: none is available. O(n), without allocations.
  package static func pick(_ peers: inout [Peer], _ choice: Choice) -> Int? {
    var least: Int?
    var isShared = false
    for index in peers.indices where choice.allows(peers[index]) {
      guard let known = least else {
        least = index
        continue
      }
      let (load, leastLoad) = loads(peers[index], peers[known])
      if load < leastLoad {
        least = index
        isShared = false
      } else if load == leastLoad {
        isShared = true
      }
    }
    guard let least else { return nil }
    if isShared {
      let first = peers[least]
      return SmoothWeighted.pick(&peers, choice) { peer in
        let (load, leastLoad) = loads(peer, first)
        return load == leastLoad ? 1 : nil
      }
    }
    peers[least].wasChosen(choice.now)
    return least
  }

  /// Requests per unit of weight for both peers, multiplied by both weights to avoid a division.
  private static func loads(_ left: Peer, _ right: Peer) -> (Int, Int) {
    (left.inFlight * right.weight, right.inFlight * left.weight)
  }
}
