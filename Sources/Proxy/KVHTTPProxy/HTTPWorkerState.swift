import KVAccess
import KVBasics
import KVLinks
import KVPorts
import KVProxy

/// The state that all clients of one worker share.
struct HTTPWorkerState: Sendable {
  var now = Moment(monotonic: 0, wall: 0)
  private(set) var settings: HTTPProxySettings
  private(set) var routes: RouteTable
  /// For each route, in order, where its requests go.
  private(set) var destinations: [RouteDestination] = []
  var backends: HTTPBackends
  var queues = RequestQueues()
  var timers = Timers()
  var effects = WorkerEffects()
  /// Whether the worker finishes its work, so that no connection is kept for another request.
  var isDraining = false
  /// While the worker finishes, a client may take so many nanoseconds after its last response to
  /// send a request that may already be on its way.
  var idleGrace: UInt64 = 2_000 * nanosecondsPerMillisecond
  /// ``idleGrace`` when the process must end soon, in nanoseconds.
  static let shortGrace: UInt64 = 200 * nanosecondsPerMillisecond
  /// Requests that the proxy answered itself, by status.
  var refusals: [Int: Int] = [:]
  /// Connections by client address, and requests that trusted proxies forward.
  var counts = ClientCounts()
  private var failureLine = RareLine()

  init(_ settings: HTTPProxySettings, share: WorkerShare) {
    self.settings = settings
    routes = RouteTable([])
    backends = HTTPBackends(share: share)
    take(settings)
  }

  /// Applies new settings. Active requests stay with their backends.
  mutating func take(_ settings: HTTPProxySettings) {
    self.settings = settings
    backends.update(settings.pools, effects: &effects)
    let all =
      settings.routes.isEmpty
      ? settings.pools.prefix(1).map { Route(pool: $0.name) } : settings.routes
    routes = RouteTable(all)
    destinations = all.map { route in
      let place = settings.pools.firstIndex { $0.name == route.pool }
      invariant(place != nil, "a route to an unknown pool, \(route.pool)")
      return RouteDestination(
        route, settings.pools[place ?? 0], at: backends.places[place ?? 0], settings)
    }
    queues.wake()
  }

  mutating func send(_ bytes: [UInt8], on connection: ConnectionID) {
    if !bytes.isEmpty { effects.links.append(.send(connection, bytes)) }
  }

  mutating func close(_ connection: ConnectionID) { effects.links.append(.close(connection)) }

  /// Resets a connection, without waiting for what the other side still sends.
  mutating func abort(_ connection: ConnectionID) { effects.links.append(.abort(connection)) }

  /// Whether this address already has as many connections as allowed. If not, this one is counted,
  /// until it leaves ``counts``.
  mutating func isCrowded(_ host: String) -> Bool {
    let most = settings.limits.connectionsPerAddressMax
    guard counts.enter(host) > most, most > 0 else { return false }
    counts.leave(host)
    return true
  }
}

// Log lines about backends.
extension HTTPWorkerState {
  /// Logs that a backend failed a request: always when it gets suspended, otherwise only now and
  /// then.
  ///
  /// - Parameter request: method and path.
  mutating func log(
    _ problem: String, of request: String, at backend: HTTPBackend, isSuspended: Bool
  ) {
    backend.problem = "\(problem) (\(request))"
    guard isSuspended else {
      if let more = failureLine.admit(at: now.monotonic) {
        effects.events.append(
          LogEvent(.warning, "\(request) failed at backend \(backend.address): \(problem)\(more)"))
      }
      return
    }
    backend.isSuspensionLogged = true
    let choices = backends.pools[backend.pool].choices
    let time = choices.peer(backend.address)?.limits.failTimeout ?? 0
    var line = "backend \(backend.address) is suspended for "
    line += "\(lasting(milliseconds: time / nanosecondsPerMillisecond)): \(problem) (\(request))"
    if choices.ignoresFailures(now: now.monotonic) {
      line += "; all backends of its pool are suspended now, so they still get requests"
    }
    effects.events.append(LogEvent(.warning, line))
  }

  /// Logs that a suspended backend has answered.
  mutating func logRecovery(of backend: HTTPBackend) {
    guard backend.isSuspensionLogged, !backends.isFailed(backend) else { return }
    backend.isSuspensionLogged = false
    effects.events.append(LogEvent(.info, "backend \(backend.address) answers again"))
  }
}
