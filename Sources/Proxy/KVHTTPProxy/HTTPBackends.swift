import KVBalancing
import KVHTTP
import KVLinks
import KVProxy

/// The backends as one worker knows them: which are available, their counters, and the idle
/// connections.
struct HTTPBackends: Sendable {
  struct Pool: Sendable {
    var settings: PoolSettings
    var choices: BackendPool
    /// All backends that were ever chosen, by address.
    private(set) var members: [HTTPBackend] = []
    /// The backends in the settings that use TLS.
    var secure: Set<BackendAddress> = []
    /// The backends in the settings whose names have not resolved yet.
    var unresolved: [BackendAddress] = []
    /// The backends in the settings that have a limit of requests.
    var limited: [Backend] = []
    /// Whether this worker has given up room at one of those in this turn.
    var hasMadeRoom = false
    /// The weights that backends report in their answers to the pool's health check.
    var reportedWeights: [BackendAddress: UInt16] = [:]

    /// Where a backend stands in `members`, or belongs.
    private func place(of address: BackendAddress) -> Int {
      var (low, high) = (0, members.count)
      while low < high {
        let middle = low + (high - low) / 2
        if members[middle].address < address { low = middle + 1 } else { high = middle }
      }
      return low
    }

    func member(at address: BackendAddress) -> HTTPBackend? {
      let place = place(of: address)
      guard place < members.count, members[place].address == address else { return nil }
      return members[place]
    }

    mutating func add(_ backend: HTTPBackend) {
      members.insert(backend, at: place(of: backend.address))
    }
  }

  /// The most idle connections to one backend of a pool.
  static let idleMax = 256

  /// All pools, including removed ones, which may still have active requests.
  var pools: [Pool] = []
  /// For each pool in the settings, in order, its index in `pools`.
  private(set) var places: [Int] = []
  /// All open connections.
  private(set) var connections: [ConnectionID: BackendConnection] = [:]
  /// Whether ``Pool/hasMadeRoom`` is true for any pool.
  var hasMadeRoom = false
  /// All names that have ever resolved.
  private var names: Set<String> = []
  /// The backends whose weight an operator has set since the settings were read.
  private var pinned: Set<BackendAddress> = []
  let share: WorkerShare
  private var opened: UInt64 = 0

  init(share: WorkerShare) { self.share = share }

  /// Applies new pools. A pool with the same name, or a renamed one, keeps its statistics, and
  /// active requests at removed backends continue.
  mutating func update(_ settings: [PoolSettings], effects: inout WorkerEffects) {
    for new in settings { adoptName(of: new, among: settings) }
    for index in pools.indices
    where !settings.contains(where: { $0.name == pools[index].settings.name }) {
      pools[index].settings.backends = []
      refresh(index, effects: &effects)
    }
    places.removeAll()
    pinned.removeAll()
    for new in settings {
      let index = self.index(ofPool: new.name) ?? pools.count
      if index == pools.count {
        var choices = BackendPool(policy: .smoothWeighted, seed: share.seed &+ UInt64(index))
        choices.asksFailed = true
        pools.append(Pool(settings: new, choices: choices))
      }
      places.append(index)
      if pools[index].settings.check != new.check { pools[index].reportedWeights = [:] }
      pools[index].settings = new
      refresh(index, effects: &effects)
    }
  }

  /// A new pool with the backends of a removed one takes its place, so that the active requests
  /// still count against their limits.
  private mutating func adoptName(of new: PoolSettings, among settings: [PoolSettings]) {
    let namesake: Int? = index(ofPool: new.name)
    if let namesake, places.contains(namesake) { return }
    let addresses: Set<BackendAddress> = Set(new.backends.map(\.address))
    let renamed: Int? = places.first { index in
      !settings.contains { $0.name == pools[index].settings.name }
        && Set(pools[index].settings.backends.map(\.address)) == addresses
    }
    guard let renamed else { return }
    if let namesake { pools[namesake].settings.name = pools[renamed].settings.name }
    pools[renamed].settings.name = new.name
  }

  private mutating func refresh(_ index: Int, effects: inout WorkerEffects) {
    let backends = pools[index].settings.backends
    pools[index].secure = Set(backends.filter(\.isSecure).map(\.address))
    pools[index].choices.policy = pools[index].settings.balance.policy
    pools[index].choices.update(backends)
    pools[index].limited = backends.filter { $0.limits.maxConnections > 0 }
    for backend in pools[index].limited { tellActive(at: backend.address, pool: index) }
    let reported = pools[index].reportedWeights
    pools[index].reportedWeights = [:]
    for backend in backends { take(reported[backend.address], of: backend, inPool: index) }
    pools[index].unresolved = backends.map(\.address).filter { address in
      if case .name(let name) = address.host { !names.contains(name) } else { false }
    }
    for member in pools[index].members {
      let isSecure = pools[index].secure.contains(member.address)
      member.isListed = pools[index].choices.peer(member.address) != nil
      if member.isListed, isSecure == member.isSecure { continue }
      closeIdle(member, effects: &effects)
      // Active requests at a removed backend finish as they began.
      if member.isListed { member.isSecure = isSecure }
    }
  }

  /// The name has resolved: from now on its backends can be chosen like all others.
  mutating func resolved(_ name: String) {
    guard names.insert(name).inserted else { return }
    for index in pools.indices { pools[index].unresolved.removeAll { $0.host == .name(name) } }
  }

  func index(ofPool name: String) -> Int? { pools.firstIndex { $0.settings.name == name } }

  func isFailed(_ backend: HTTPBackend) -> Bool {
    pools[backend.pool].choices.peer(backend.address)?.isFailed ?? false
  }

  /// Applies a change of a backend to all pools that contain it.
  mutating func take(_ order: BackendOrder, now: UInt64) {
    if case .weight(let address, _) = order { pinned.insert(address) }
    guard case .reportedWeight(let address, let weight, let check) = order else {
      for index in pools.indices { pools[index].choices.take(order, now: now) }
      return
    }
    for index in pools.indices where pools[index].settings.check == check {
      for backend in pools[index].settings.backends where backend.address == address {
        take(weight, of: backend, inPool: index)
      }
    }
  }

  /// Applies the weight that a backend reports; `nil`: none. It must not undo what an operator has
  /// decided: a weight by command, or the weight 0 in the settings.
  private mutating func take(_ reported: UInt16?, of backend: Backend, inPool index: Int) {
    pools[index].reportedWeights[backend.address] = reported
    guard backend.weight > 0, !pinned.contains(backend.address) else { return }
    pools[index].choices.setWeight(backend.address, reported ?? backend.weight)
  }

  // Connections.

  /// Numbers a connection that is about to be opened for a client.
  mutating func open(
    _ backend: HTTPBackend, for client: ConnectionID, limits: HTTPLimits, now: UInt64
  ) -> BackendConnection {
    opened += 1
    let portKind = backend.isSecure ? PortKind.secureProxyBackends : .proxyBackends
    let connection = BackendConnection(
      ConnectionID(portKind, opened), backend, for: client, limits: limits, now: now)
    connections[connection.id] = connection
    backend.counts.connectionsOpened += 1
    backend.counts.connections += 1
    return connection
  }

  /// Takes an idle connection for a request.
  ///
  /// - Parameter answeredSince: the earliest time of its last response that is acceptable.
  func takeIdle(_ backend: HTTPBackend, answeredSince: UInt64) -> BackendConnection? {
    guard let last = backend.idle.last, last.answeredAt >= answeredSince else { return nil }
    return backend.idle.removeLast()
  }

  /// Keeps a connection for another request, or returns that there are enough.
  func keep(_ connection: BackendConnection, now: UInt64) -> Bool {
    let backend = connection.backend
    guard backend.isListed, backend.idle.count < Self.idleMax else { return false }
    connection.rest(since: now)
    backend.idle.append(connection)
    return true
  }

  /// The connection was closed, by either side.
  mutating func forget(_ connection: BackendConnection) {
    connections[connection.id] = nil
    connection.backend.counts.connections -= 1
  }

  /// The backend closed an idle connection, or sent something on it.
  mutating func dropIdle(_ connection: BackendConnection) {
    let backend = connection.backend
    guard let index = backend.idle.lastIndex(where: { $0 === connection }) else { return }
    backend.idle.remove(at: index)
    forget(connection)
  }

  private mutating func closeIdle(_ backend: HTTPBackend, effects: inout WorkerEffects) {
    let idle = backend.idle
    backend.idle = []
    for connection in idle {
      effects.links.append(.close(connection.id))
      forget(connection)
    }
  }

  mutating func closeAllIdle(effects: inout WorkerEffects) {
    for pool in pools { for backend in pool.members { closeIdle(backend, effects: &effects) } }
  }

  /// The state of all backends in the settings, in their order.
  func report(now: UInt64) -> [BackendReport] {
    var reports: [BackendReport] = []
    for (index, var pool) in pools.enumerated() {
      share.occupancy.access { pool.reserve(by: $0, index, share.worker, arrivedAt: 0) }
      let ignoresFailures = pool.choices.ignoresFailures(now: now)
      for peer in pool.choices.peers {
        let isResolved = !pool.unresolved.contains(peer.address)
        var report = BackendReport(
          pool: pool.settings.name, peer: peer, isBackup: peer.limits.isBackup,
          isAvailable: isResolved && peer.isAvailable(now, isOnly: ignoresFailures))
        report.isResolved = isResolved
        if let backend = pool.member(at: peer.address) {
          report.counts = backend.allCounts
          report.problem = backend.problem
        }
        reports.append(report)
      }
    }
    return reports
  }
}

/// The number of this worker, and what it shares with the others.
struct WorkerShare: Sendable {
  let worker: Int
  let seed: UInt64
  let occupancy: any SharedOccupancy
}

extension Balance {
  var policy: BackendPool.Policy {
    switch self {
    case .roundRobin: .roundRobin
    case .weighted: .smoothWeighted
    case .leastConnections: .leastConnections
    case .random: .random
    case .responseTime: .dynamicWeights
    case .hash: .hash
    case .consistentHash: .consistentHash
    }
  }
}
