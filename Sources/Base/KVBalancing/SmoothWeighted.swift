/// nginx' smooth weighted round robin. In each turn every peer's balance grows by its weight, and
/// the peer with the highest balance is chosen and pays the sum of all weights. Weights 5, 1, 1
/// result in a a b a c a a.
package enum SmoothWeighted {
  /// The index of the next peer; `nil`: none is available. O(n), without allocations.
  ///
  /// - Parameter factor: multiplies a peer's weight in this turn; `nil`: the peer is skipped.
  package static func pick(
    _ peers: inout [Peer], _ choice: Choice, factor: (Peer) -> Int? = { _ in 1 }
  ) -> Int? {
    var best: Int?
    var bestWeight = 0
    var total = 0
    for index in peers.indices {
      guard choice.allows(peers[index]), let factor = factor(peers[index]) else { continue }
      total += peers[index].turn(times: factor)
      if best == nil || peers[index].currentWeight > bestWeight {
        best = index
        bestWeight = peers[index].currentWeight
      }
    }
    guard let best else { return nil }
    peers[best].currentWeight -= total
    peers[best].wasChosen(choice.now)
    return best
  }
}

extension Peer {
  /// Adds `times` its effective weight to the peer's balance, and lets that weight recover by 1.
  /// Returns the added number.
  mutating func turn(times: Int) -> Int {
    let added = effectiveWeight * times
    currentWeight += added
    if effectiveWeight < weight { effectiveWeight += 1 }
    return added
  }
}
