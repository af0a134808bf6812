/// Interchangeable peers by address, with the state of the policies that choose among them.
struct Tier: Sendable {
  /// The most points on a ring; with higher weights, all weights count less. Requests wait while a
  /// ring is built, which takes about 25 ms for so many points.
  private static let ringPointsMax = 1 << 18

  var peers: [Peer] = []
  private var turns: WeightedTurns
  /// Only for ``BackendPool/Policy/consistentHash``; `nil` until a choice needs it.
  private var ring: KetamaRing?
  /// The sum of the weights that take turns, at the last ``rescaleBalances()``.
  private var totalWeight: Int = 0

  init(turns: WeightedTurns) { self.turns = turns }

  /// Call this after a change of peers or weights.
  mutating func forgetRing() { ring = nil }

  /// Call this after a change of weights or health. Balances are as large as the sum of the
  /// weights, so with a smaller sum one peer would need many turns in a row to use up its own.
  mutating func rescaleBalances() {
    let total: Int = peers.reduce(0) { $0 + ($1.keepsSessions ? $1.weight : 0) }
    for index in peers.indices where total < totalWeight {
      let scaled: Double = Double(peers[index].currentWeight) * Double(total) / Double(totalWeight)
      peers[index].currentWeight = Int(scaled.rounded())
    }
    totalWeight = total
  }

  /// The peer that a hash policy chooses while no peer is full; `nil`: the key does not decide.
  mutating func owner(_ policy: BackendPool.Policy, _ choice: Choice) -> BackendAddress? {
    let index: Int? =
      switch policy {
      case .hash: NginxHash.owner(peers, choice, where: choice.allowsWithRoom)
      case .consistentHash:
        NginxHash.owner(peers, on: currentRing(), choice, where: choice.allowsWithRoom)
      default: nil
      }
    return index.map { peers[$0].address }
  }

  /// The next peer by the policy; `nil`: none is available.
  mutating func pick(_ policy: BackendPool.Policy, _ choice: Choice) -> BackendAddress? {
    if peers.isEmpty { return nil }
    let index: Int?
    switch policy {
    // A key's next backend must not depend on chance, so the hashes have their own rules for this.
    case .smoothWeighted where choice.isRetry || turns.isTurnOfFailing(peers, choice),
      .leastConnections where choice.isRetry, .dynamicWeights where choice.isRetry,
      .hash where choice.isRetry && choice.key.isEmpty,
      .consistentHash where choice.isRetry && choice.key.isEmpty:
      index = turns.pickEvenly(&peers, choice)
    case .smoothWeighted: index = SmoothWeighted.pick(&peers, choice)
    case .leastConnections: index = LeastConnections.pick(&peers, choice)
    case .dynamicWeights: index = DynamicWeights.pick(&peers, choice)
    case .roundRobin, .random:
      index = turns.pick(&peers, choice, atRandom: policy == .random)
    case .hash: index = NginxHash.pick(&peers, choice)
    case .consistentHash:
      let ring = currentRing()
      index = NginxHash.pickConsistently(&peers, ring: ring, choice)
    }
    return index.map { peers[$0].address }
  }

  private mutating func currentRing() -> KetamaRing {
    let ring: KetamaRing = self.ring ?? makeRing()
    self.ring = ring
    return ring
  }

  private func makeRing() -> KetamaRing {
    let most = Self.ringPointsMax / KetamaRing.pointsPerWeight
    let total = max(1, peers.reduce(0) { $0 + $1.weight })
    return KetamaRing(
      peers.map { peer in
        let weight = min(peer.weight, max(1, peer.weight * most / total))
        return KetamaRing.Member(peer.address, weight: weight)
      })
  }
}
