import KVBalancing

// Choosing backends, within limits that apply to all workers together.
extension HTTPBackends {
  /// What a request does if no working backend has room for it.
  enum Fallback {
    /// It waits for a full backend. If there is none, it goes to a suspended one.
    case wait
    /// It goes to a suspended backend.
    case askFailed
    case giveUp
  }

  enum Chosen {
    case backend(HTTPBackend)
    /// The request has to wait.
    case full
    case unavailable
  }

  /// Chooses a backend. The request counts as active there until ``ended(_:_:now:took:)``.
  ///
  /// - Parameters:
  ///   - arrivedAt: when the request arrived, in monotonic nanoseconds.
  ///   - tried: the backends at which the request has failed.
  mutating func choose(
    for request: RoutedRequest, arrivedAt: UInt64, excluding tried: [BackendAddress],
    orElse fallback: Fallback, now: UInt64
  ) -> Chosen {
    let pool = request.pool
    if pools[pool].limited.isEmpty { return pick(for: request, tried, fallback, now) }
    return share.occupancy.access { occupancy in
      pools[pool].reserve(by: occupancy, pool, share.worker, arrivedAt: arrivedAt)
      let chosen = pick(for: request, tried, fallback, now)
      if case .backend(let taken) = chosen { tellActive(at: taken.address, pool: pool, &occupancy) }
      return chosen
    }
  }

  private mutating func pick(
    for request: RoutedRequest, _ tried: [BackendAddress], _ fallback: Fallback, _ now: UInt64
  ) -> Chosen {
    let (pool, waits) = (request.pool, fallback == .wait)
    if request.stickyPlace != nil, let sticky = pools[pool].stickyBackend(of: request, tried) {
      if pools[pool].choices.chooseIfRoom(sticky, now: now) { return begin(at: sticky, pool: pool) }
      if waits { return .full }
    } else if !request.key.isEmpty, waits, !pools[pool].limited.isEmpty,
      let owner = pools[pool].hashedBackend(of: request, tried, now: now),
      pools[pool].choices.isFull(owner, now: now)
    {
      return .full
    }
    let sparesFailed =
      fallback == .giveUp
      || waits && !pools[pool].limited.isEmpty
        && pools[pool].choices.hasFull(now: now, excluding: tried, countsFailed: false)
    guard let address = address(for: request, tried, sparesFailed: sparesFailed, now) else {
      return waits && pools[pool].choices.hasFull(now: now, excluding: tried, countsFailed: true)
        ? .full : .unavailable
    }
    return begin(at: address, pool: pool)
  }

  private mutating func begin(at address: BackendAddress, pool: Int) -> Chosen {
    pools[pool].choices.began(address)
    if let known = pools[pool].member(at: address) { return .backend(known) }
    let backend = HTTPBackend(
      pool: pool, address, isSecure: pools[pool].secure.contains(address))
    pools[pool].add(backend)
    return .backend(backend)
  }

  private mutating func address(
    for request: RoutedRequest, _ tried: [BackendAddress], sparesFailed: Bool, _ now: UInt64
  ) -> BackendAddress? {
    let pool = request.pool
    // A request to a backend without a known address would have to wait, so the others go first.
    if !pools[pool].unresolved.isEmpty {
      let address = pools[pool].choices.choose(
        now: now, key: request.key, excluding: tried + pools[pool].unresolved,
        isRetry: !tried.isEmpty, sparesFailed: sparesFailed)
      if address != nil || sparesFailed { return address }
    }
    return pools[pool].choices.choose(
      now: now, key: request.key, excluding: tried, isRetry: !tried.isEmpty,
      sparesFailed: sparesFailed)
  }

  /// - Returns: whether the backend is suspended from now on, which the other workers should know.
  mutating func ended(
    _ backend: HTTPBackend, _ outcome: Outcome, now: UInt64, took: UInt64? = nil
  ) -> Bool {
    let pool = backend.pool
    let isSuspended = pools[pool].choices.ended(backend.address, outcome, now: now, took: took)
    if !pools[pool].limited.isEmpty {
      tellActive(at: backend.address, pool: pool)
      madeRoom(inPool: pool)
    }
    return isSuspended
  }

  private func tellActive(at address: BackendAddress, pool: Int, _ occupancy: inout Occupancy) {
    let count = pools[pool].choices.peer(address)?.inFlight ?? 0
    occupancy.setActive(count, at: address, pool: pool, worker: share.worker)
  }

  /// Tells the other workers how many requests this one has at a backend.
  func tellActive(at address: BackendAddress, pool: Int) {
    share.occupancy.access { tellActive(at: address, pool: pool, &$0) }
  }

  /// Keeps later requests of all workers away from the backends that these requests wait for. Call
  /// this before they are tried, so that room which becomes free afterwards wakes this worker.
  ///
  /// - Parameter queue: the pool's waiting requests, the oldest first.
  mutating func claim(for queue: [Exchange], pool: Int, now: UInt64) {
    let choices = pools[pool].choices
    let healthy = pools[pool].limited.map(\.address).filter {
      choices.peer($0)?.keepsSessions == true
    }
    let usable = healthy.filter { address in
      !pools[pool].unresolved.contains(address)
        && (choices.isFull(address, now: now) || choices.peer(address)?.isAvailable(now) == true)
    }
    var claims: [BackendAddress: UInt64] = [:]
    for exchange in queue {
      let (request, tried) = (exchange.route, exchange.tries.failed)
      if claims.count == (request.destination.cookie == nil ? usable : healthy).count { break }
      let only =
        pools[pool].stickyBackend(of: request, tried)
        ?? pools[pool].hashedBackend(of: request, tried, now: now)
      let wanted =
        only == nil ? usable.filter { !tried.contains($0) } : healthy.filter { $0 == only }
      for address in wanted where claims[address] == nil { claims[address] = exchange.beganAt }
    }
    let isChanged = share.occupancy.access {
      $0.setClaims(claims, isWaiting: !queue.isEmpty, pool: pool, worker: share.worker)
    }
    if isChanged { madeRoom(inPool: pool) }
  }

  private mutating func madeRoom(inPool pool: Int) {
    pools[pool].hasMadeRoom = true
    hasMadeRoom = true
  }

  /// Whether other workers should try their waiting requests, after what happened in this turn.
  mutating func takeRoomForOthers() -> Bool {
    guard hasMadeRoom else { return false }
    hasMadeRoom = false
    var isFound = false
    for pool in pools.indices where pools[pool].hasMadeRoom {
      pools[pool].hasMadeRoom = false
      let limited = pools[pool].limited
      isFound =
        isFound
        || share.occupancy.access {
          $0.hasRoom(forOthersThan: share.worker, at: limited, pool: pool)
        }
    }
    return isFound
  }
}

extension HTTPBackends.Pool {
  /// The backend that the request's cookie names; `nil`: there is none, or it cannot be used.
  func stickyBackend(of request: RoutedRequest, _ tried: [BackendAddress]) -> BackendAddress? {
    guard let sticky = request.sticky, !tried.contains(sticky), !unresolved.contains(sticky),
      choices.peer(sticky)?.keepsSessions == true
    else { return nil }
    return sticky
  }

  /// The backend that the request's key belongs to, even if it is full; `nil`: any will do.
  mutating func hashedBackend(
    of request: RoutedRequest, _ tried: [BackendAddress], now: UInt64
  ) -> BackendAddress? {
    choices.owner(of: request.key, now: now, excluding: tried + unresolved)
  }

  /// Tells the choices how much room the backends have for a request that arrived at this time.
  mutating func reserve(by occupancy: Occupancy, _ index: Int, _ worker: Int, arrivedAt: UInt64) {
    for backend in limited {
      let count = occupancy.reserved(at: backend, pool: index, worker: worker, arrivedAt: arrivedAt)
      choices.reserve(count, at: backend.address)
    }
  }
}
