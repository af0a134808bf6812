import KVBasics

/// Pingora's weighted selection for peers: a request's first choice is by weight, in turn or at
/// random. If that peer is unavailable, and for later choices, all others have the same
/// probability.
package struct WeightedTurns: Sendable {
  /// Counters for choices by weight and for equal ones. They are separate, because otherwise a peer
  /// that always fails could use up the numbers that lead to another one.
  private var turns: UInt64
  private var evenTurns: UInt64
  private var random: SeededGenerator
  /// The weights of failing peers, added up over the choices since one of them had its turn.
  private var failingBalance = 0

  /// - Parameter seed: the starting point; 0 begins with the first peer.
  package init(seed: UInt64 = 0) {
    turns = seed
    evenTurns = seed
    random = SeededGenerator(seed: seed)
  }

  /// The index of the next peer; `nil`: none is available. O(n), without allocations.
  ///
  /// - Parameter atRandom: at random; otherwise in turn, each as many times in a row as its weight.
  package mutating func pick(_ peers: inout [Peer], _ choice: Choice, atRandom: Bool) -> Int? {
    // A choice without a result must not use up a turn, because callers may ask again at once.
    guard peers.contains(where: choice.allows) else { return nil }
    if !choice.isRetry, let first = first(of: peers, atRandom), choice.allows(peers[first]) {
      peers[first].wasChosen(choice.now)
      return first
    }
    return pickEvenly(&peers, choice, atRandom: atRandom)
  }

  /// The index of one of the available peers, which all have the same chance; `nil`: there is none.
  mutating func pickEvenly(_ peers: inout [Peer], _ choice: Choice, atRandom: Bool = false) -> Int?
  {
    let count = peers.count(where: choice.allows)
    guard count > 0 else { return nil }
    var rest = Self.next(&evenTurns, &random, atRandom) % UInt64(count)
    for index in peers.indices where choice.allows(peers[index]) {
      guard rest > 0 else {
        peers[index].wasChosen(choice.now)
        return index
      }
      rest -= 1
    }
    return nil
  }

  /// Whether this choice would fall on a peer that is unhealthy or suspended, if it took its turns
  /// by weight. Always `false` while the available peers have equal weights, because they then
  /// share those turns evenly anyway.
  mutating func isTurnOfFailing(_ peers: [Peer], _ choice: Choice) -> Bool {
    var (failing, total, lightest, heaviest) = (0, 0, Int.max, 0)
    for index in peers.indices {
      let weight = peers[index].weight
      if peers[index].isFailing(choice.now, isOnly: choice.ignoresFailures) {
        failing += weight
        total += weight
      } else if choice.allows(peers[index]) {
        total += weight
        (lightest, heaviest) = (min(lightest, weight), max(heaviest, weight))
      }
    }
    guard failing > 0, lightest < heaviest else { return false }
    failingBalance += failing
    guard failingBalance >= total else { return false }
    failingBalance %= total
    return true
  }

  /// The next peer by weight, whether or not it is available.
  private mutating func first(of peers: [Peer], _ atRandom: Bool) -> Int? {
    let total = peers.reduce(0) { $0 + $1.weight }
    guard total > 0 else { return nil }
    var rest = Int(Self.next(&turns, &random, atRandom) % UInt64(total))
    return peers.firstIndex { peer in
      defer { rest -= peer.weight }
      return rest < peer.weight
    }
  }

  private static func next(
    _ turns: inout UInt64, _ random: inout SeededGenerator, _ atRandom: Bool
  ) -> UInt64 {
    if atRandom { return random.next() }
    defer { turns &+= 1 }
    return turns
  }
}
