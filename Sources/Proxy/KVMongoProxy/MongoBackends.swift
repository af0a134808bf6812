import KVBalancing
import KVLinks
import KVProxy

/// The backends as one worker knows them: which are available, and their counters.
struct MongoBackends: Sendable {
  private struct Member: Sendable {
    let address: BackendAddress
    var counts = BackendCounts()
  }

  private var choices: BackendPool
  private var pool: String
  /// Whether new connections use TLS. Either all backends do, or none.
  private var isSecure = false
  /// All backends, including removed ones, which may still have connections of clients.
  private var members: [Member] = []
  private var places: [BackendAddress: Int] = [:]
  private var opened: UInt64 = 0
  /// The client of each connection to a backend.
  private(set) var owners: [ConnectionID: ConnectionID] = [:]

  init(_ settings: PoolSettings, seed: UInt64) {
    choices = BackendPool(policy: .consistentHash, seed: seed)
    choices.asksFailed = true
    pool = settings.name
    update(settings)
  }

  mutating func update(_ settings: PoolSettings) {
    pool = settings.name
    isSecure = settings.backends.contains(where: \.isSecure)
    choices.update(settings.backends)
  }

  /// Chooses a backend; `nil` if none is available. The connection counts as open until
  /// ``ended(_:_:now:took:)``.
  ///
  /// - Parameters:
  ///   - key: the same key always leads to the same backend; empty: the backend with the fewest
  ///     connections.
  ///   - preferred: the backend to take. ``isUsable(_:isConnected:now:)`` must be true for it.
  mutating func choose(
    key: [UInt8], preferring preferred: BackendAddress?, excluding tried: [BackendAddress],
    now: UInt64
  ) -> Int? {
    choices.policy = key.isEmpty ? .leastConnections : .consistentHash
    let address: BackendAddress
    if let preferred, !choices.isAvailable(preferred, now: now) {
      address = preferred
    } else if let chosen = choices.choose(
      now: now, key: key, preferring: preferred, excluding: tried)
    {
      address = chosen
    } else {
      return nil
    }
    choices.began(address)
    if let place = places[address] { return place }
    places[address] = members.count
    members.append(Member(address: address))
    return members.count - 1
  }

  /// Whether a client may continue to use its backend. If the client has connections there, the
  /// backend may also be drained, removed, or failed for others, because what the client began
  /// exists only there.
  func isUsable(_ address: BackendAddress, isConnected: Bool, now: UInt64) -> Bool {
    if choices.isAvailable(address, now: now) { return true }
    guard isConnected else { return false }
    return choices.peer(address)?.health.isHealthy ?? true
  }

  func address(_ place: Int) -> BackendAddress { members[place].address }

  mutating func count(_ place: Int, _ body: (inout BackendCounts) -> Void) {
    body(&members[place].counts)
  }

  /// The backend answered, so it is no longer suspended.
  mutating func answered(_ place: Int) {
    let address = members[place].address
    if choices.peer(address)?.isFailed == true { choices.forgive(address) }
  }

  /// A client's connection to the backend has ended.
  /// - Parameter took: how long its first answer took.
  /// - Returns: whether the backend is suspended from now on, which the other workers should know.
  mutating func ended(
    _ place: Int, _ outcome: Outcome, now: UInt64, took: UInt64? = nil
  ) -> Bool {
    choices.ended(members[place].address, outcome, now: now, took: took)
  }

  mutating func take(_ order: BackendOrder, now: UInt64) { choices.take(order, now: now) }

  /// Assigns a number to the connection that is about to be opened for a client.
  mutating func open(_ place: Int, for client: ConnectionID) -> ConnectionID {
    opened += 1
    let id = ConnectionID(isSecure ? .secureProxyBackends : .proxyBackends, opened)
    owners[id] = client
    members[place].counts.connectionsOpened += 1
    members[place].counts.connections += 1
    return id
  }

  /// The connection was closed, by either side.
  mutating func forget(_ id: ConnectionID, of place: Int) {
    owners[id] = nil
    members[place].counts.connections -= 1
  }

  /// The state of all backends in the settings.
  func report(now: UInt64) -> [BackendReport] {
    choices.peers.map { peer in
      var report = BackendReport(
        pool: pool, peer: peer, isBackup: peer.limits.isBackup,
        isAvailable: choices.isAvailable(peer.address, now: now))
      if let place = places[peer.address] { report.counts = members[place].counts }
      return report
    }
  }
}
