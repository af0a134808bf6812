/// What the choice of a peer for one attempt of a request depends on, besides the peers.
package struct Choice: Sendable {
  /// Nanoseconds of the monotonic clock.
  let now: UInt64
  /// The key for hash policies; empty: none.
  let key: [UInt8]
  /// Whether failures do not matter, because there is no other peer.
  let ignoresFailures: Bool
  /// Peers to skip, for example because this request has tried them.
  let tried: [BackendAddress]
  /// Whether the request has failed at another peer.
  let isRetry: Bool

  package init(
    now: UInt64, key: [UInt8] = [], ignoresFailures: Bool = false,
    excluding tried: [BackendAddress] = [], isRetry: Bool = false
  ) {
    self.now = now
    self.key = key
    self.ignoresFailures = ignoresFailures
    self.tried = tried
    self.isRetry = isRetry
  }

  func allows(_ peer: Peer) -> Bool {
    peer.isAvailable(now, isOnly: ignoresFailures)
      && (tried.isEmpty || !tried.contains(peer.address))
  }

  /// Whether the peer is allowed, now or when one of its active requests has ended.
  func allowsWithRoom(_ peer: Peer) -> Bool {
    allows(peer) || peer.isFull(now, isOnly: ignoresFailures) && !tried.contains(peer.address)
  }
}
