import KVChecksums

/// nginx' `hash`, both plain and consistent, with passive health checks. Both change to smooth
/// weighted round robin after ``triesMax`` attempts, for an empty key, and if there is only one
/// peer.
package enum NginxHash {
  /// How many choices may fall on unavailable peers.
  package static let triesMax = 20

  /// The plain hash, with which a new backend changes the choices for most keys. The hash
  /// accumulates over the attempts, as in Perl's Cache::Memcached. Unlike in nginx, weights count
  /// only in the first attempt, so that the keys of a failed peer are spread evenly. O(n).
  package static func pick(_ peers: inout [Peer], _ choice: Choice) -> Int? {
    guard let index = owner(peers, choice, where: choice.allows) else {
      return SmoothWeighted.pick(&peers, choice)
    }
    peers[index].wasChosen(choice.now)
    return index
  }

  /// The index of the first allowed peer for the key; `nil`: the key does not decide.
  static func owner(_ peers: [Peer], _ choice: Choice, where allows: (Peer) -> Bool) -> Int? {
    let isHashed = !choice.ignoresFailures && !choice.key.isEmpty
    let total = isHashed ? peers.reduce(0) { $0 + $1.weight } : 0
    var hash: UInt32 = 0
    for attempt in 0...triesMax where total > 0 {
      let salt = attempt > 0 ? Array(String(attempt).utf8) : []
      let sum = CRC32.checksum(choice.key, continuing: CRC32.checksum(salt))
      hash &+= (sum >> 16) & 0x7FFF
      let weightMax = attempt > 0 ? 1 : Int.max
      var rest = Int(hash) % (attempt > 0 ? peers.count { $0.weight > 0 } : total)
      var index = 0
      while rest >= min(peers[index].weight, weightMax) {
        rest -= min(peers[index].weight, weightMax)
        index += 1
      }
      if allows(peers[index]) { return index }
    }
    return nil
  }

  /// The consistent hash: the first available owner from a key's point on. O(log points).
  ///
  /// - Parameter ring: the ring of the peers, each at its index.
  package static func pickConsistently(
    _ peers: inout [Peer], ring: KetamaRing, _ choice: Choice
  ) -> Int? {
    guard let index = owner(peers, on: ring, choice, where: choice.allows) else {
      return SmoothWeighted.pick(&peers, choice)
    }
    // A turn of the round robin with only one peer: only the effective weight recovers.
    let added = peers[index].turn(times: 1)
    peers[index].currentWeight -= added
    peers[index].wasChosen(choice.now)
    return index
  }

  /// The same as ``owner(_:_:where:)`` for the consistent hash.
  static func owner(
    _ peers: [Peer], on ring: KetamaRing, _ choice: Choice, where allows: (Peer) -> Bool
  ) -> Int? {
    let isHashed = !choice.ignoresFailures && !choice.key.isEmpty
    let position = isHashed ? ring.position(of: choice.key) : 0
    for attempt in 0...triesMax where isHashed {
      guard let index = ring.member(at: position + attempt) else { break }
      if allows(peers[index]) { return index }
    }
    return nil
  }
}
