/// The requests of one worker that wait because their backends are full: one queue for each pool,
/// in the order of their arrival.
struct RequestQueues: Sendable {
  /// By the index of the pool in ``HTTPBackends/pools``.
  private(set) var pools: [[Exchange]] = []
  /// The number of requests in all queues.
  private(set) var count = 0
  /// Whether a queue has changed, or a backend may have room, since the queues were last served.
  var isDue = false

  func count(inPool pool: Int) -> Int { pool < pools.count ? pools[pool].count : 0 }

  /// A request that is tried again goes before those that arrived after it.
  mutating func add(_ exchange: Exchange) {
    let pool = exchange.route.pool
    while pools.count <= pool { pools.append([]) }
    let earlier = pools[pool].lastIndex { $0.beganAt <= exchange.beganAt }
    pools[pool].insert(exchange, at: earlier.map { $0 + 1 } ?? 0)
    count += 1
    isDue = true
  }

  mutating func remove(_ exchange: Exchange) {
    let pool = exchange.route.pool
    guard pool < pools.count, let place = pools[pool].firstIndex(where: { $0 === exchange }) else {
      return
    }
    pools[pool].remove(at: place)
    count -= 1
    isDue = true
  }

  /// A request has ended at a backend, or backends have changed.
  mutating func wake() { if count > 0 { isDue = true } }
}
