import KVBalancing

/// How all workers together use the backends that have a limit of requests. With it the limit is
/// exact and waiting requests keep their order, whichever workers have them.
///
/// Each worker writes only its own figures. Pools are named by their index, which is the same in
/// all workers because they get the same settings in the same order.
package struct Occupancy: Sendable {
  /// The figures of one backend, by worker.
  private struct Figures: Sendable {
    var active: [Int] = []
    /// The arrival of the oldest waiting request that would take this backend, in monotonic
    /// nanoseconds; `.max`: there is none.
    var claims: [UInt64] = []

    mutating func include(_ worker: Int) {
      while active.count <= worker {
        active.append(0)
        claims.append(.max)
      }
    }
  }

  private struct Pool: Sendable {
    var backends: [BackendAddress: Figures] = [:]
    /// The workers that have waiting requests.
    var waiting: Set<Int> = []
  }

  private var pools: [Pool] = []

  package init() {}

  mutating func setActive(_ count: Int, at address: BackendAddress, pool: Int, worker: Int) {
    while pools.count <= pool { pools.append(Pool()) }
    pools[pool].backends[address, default: Figures()].include(worker)
    pools[pool].backends[address]?.active[worker] = count
  }

  /// Replaces a worker's claims in a pool.
  ///
  /// - Parameter isWaiting: the worker has waiting requests, even if they can claim nothing now.
  /// - Returns: whether any claim has changed.
  mutating func setClaims(
    _ claims: [BackendAddress: UInt64], isWaiting: Bool, pool: Int, worker: Int
  ) -> Bool {
    guard pool < pools.count else { return false }
    if isWaiting { pools[pool].waiting.insert(worker) } else { pools[pool].waiting.remove(worker) }
    var isChanged = false
    for address in pools[pool].backends.keys.sorted() {
      pools[pool].backends[address]?.include(worker)
      let claim = claims[address] ?? .max
      isChanged = isChanged || pools[pool].backends[address]?.claims[worker] != claim
      pools[pool].backends[address]?.claims[worker] = claim
    }
    return isChanged
  }

  /// How much of a backend's limit a worker cannot use for a request: what the other workers use,
  /// or all of it while an older request waits for the backend.
  func reserved(at backend: Backend, pool: Int, worker: Int, arrivedAt: UInt64) -> Int {
    guard pool < pools.count, let figures = pools[pool].backends[backend.address] else { return 0 }
    if figures.claims.contains(where: { $0 < arrivedAt }) { return backend.limits.maxConnections }
    return figures.active.indices.reduce(0) { $1 == worker ? $0 : $0 + figures.active[$1] }
  }

  /// Whether another worker has waiting requests while one of these backends has room.
  func hasRoom(forOthersThan worker: Int, at backends: [Backend], pool: Int) -> Bool {
    guard pool < pools.count, pools[pool].waiting.contains(where: { $0 != worker }) else {
      return false
    }
    return backends.contains { backend in
      let active = pools[pool].backends[backend.address]?.active.reduce(0, +) ?? 0
      return active < backend.limits.maxConnections
    }
  }
}

/// The one ``Occupancy`` of all workers.
package protocol SharedOccupancy: Sendable {
  /// Runs `body` while no other worker uses the value.
  func access<Result: Sendable>(_ body: (inout Occupancy) -> Result) -> Result
}
