import KVBasics

/// Chooses the replica to read a shard from: followers before leaders, then the one that serves the
/// fewest shards now. A replica that failed gets a short break.
struct ReplicaChoice {
  private static let restNanoseconds = 500 * nanosecondsPerMillisecond

  private struct Known {
    var leads = false
    /// Its applied index when the backup began; 0: it did not answer.
    var applied: UInt64 = 0
    var shards = 0
    var restUntil: UInt64 = 0
  }

  private var known: [String: Known] = [:]

  /// - Parameter takesNewest: prefers the replica with the newest state, because the group has no
  ///   leader.
  mutating func choose(among addresses: [String], now: UInt64, takesNewest: Bool) -> String? {
    let ready = addresses.filter {
      known[$0]?.restUntil ?? 0 <= now && (!takesNewest || known[$0]?.applied ?? 0 > 0)
    }
    func rank(_ address: String) -> (UInt64, Int) {
      let state = known[address] ?? Known()
      return takesNewest ? (.max - state.applied, 0) : (state.leads ? 1 : 0, state.shards)
    }
    guard let chosen = ready.min(by: { rank($0) < rank($1) }) else { return nil }
    known[chosen, default: Known()].shards += 1
    return chosen
  }

  /// Whether any of these replicas answered when the backup began.
  func knows(anyOf addresses: [String]) -> Bool {
    addresses.contains { known[$0]?.applied ?? 0 > 0 }
  }

  mutating func note(_ address: String, applied: UInt64) {
    known[address, default: Known()].applied = applied
  }

  /// Ends the use of a replica for a shard.
  mutating func release(_ address: String) { known[address, default: Known()].shards -= 1 }

  mutating func failed(_ address: String, now: UInt64) {
    known[address, default: Known()].restUntil = now + Self.restNanoseconds
  }

  mutating func note(_ address: String, leads: Bool) {
    known[address, default: Known()].leads = leads
  }
}
