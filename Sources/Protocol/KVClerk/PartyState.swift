import KVBalancing

/// What the clerk knows about a ``Party``.
struct PartyState {
  /// The leader's address.
  var preferred: String?
  /// Failed addresses since the last reply.
  var failures = 0
  /// Consecutive replies without a leader that can be asked.
  var leaderless = 0
  /// The addresses with their load and failures.
  var pool: BackendPool
  /// As texts in their original order; `pool` uses a normalized form.
  private(set) var addresses: [String] = []
  private var backends: [BackendAddress] = []

  /// The weight of each address. The pool's random start depends on it, so that the first choices
  /// of many clerks differ.
  private static let weight: UInt16 = 64

  init(seed: UInt64) {
    pool = BackendPool(policy: .leastConnections, seed: seed)
  }

  mutating func setAddresses(_ addresses: [String]) {
    self.addresses = addresses
    backends = addresses.map { BackendAddress($0) }
    pool.update(backends.map { Backend($0, weight: Self.weight) })
  }

  /// Avoids an address until then, in monotonic nanoseconds.
  mutating func failed(_ backend: BackendAddress, now: UInt64, until end: UInt64) {
    pool.began(backend)
    pool.ended(backend, .failure, now: now)
    pool.rest(backend, for: end - now)
  }

  func address(of backend: BackendAddress) -> String? {
    backends.firstIndex(of: backend).map { addresses[$0] }
  }
}
