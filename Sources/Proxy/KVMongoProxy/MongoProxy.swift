import KVAccess
import KVBalancing
import KVBasics
import KVLinks
import KVProxy

/// One worker of a MongoDB proxy. It connects each client connection to one backend until it
/// closes.
///
/// Servers keep cursors, transactions and logins per connection or per server. So all connections
/// of a client go to the same backend, unless its driver keeps them apart itself
/// (`loadBalanced=true`).
package struct MongoProxy: ProxyWorker {
  private var clients: [ConnectionID: MongoProxyClient] = [:]
  private var counts = ClientCounts()
  private var shared: MongoWorkerState

  /// - Parameter seed: decides which backend comes first among those with equally few connections.
  package init(_ settings: MongoProxySettings, seed: UInt64) {
    shared = MongoWorkerState(settings, seed: seed)
  }

  package var deadline: UInt64 { shared.timers.first }

  package mutating func turn(
    _ now: Moment, _ inputs: [WorkerInput<MongoProxySettings>]
  ) -> WorkerEffects {
    shared.now = now
    for input in inputs {
      switch input {
      case .link(let link): handle(link)
      case .settings(let settings):
        shared.settings = settings
        shared.backends.update(settings.pool)
      case .order(let order): take(order)
      case .report: shared.effects.report = report()
      case .drain:
        shared.isDraining = true
        for connection in clients.keys.sorted() { change(connection) { _, _ in } }
      // Drivers notice that a connection was closed, and open another.
      case .hurry: break
      }
      endMoved()
    }
    while let connection = shared.timers.popDue(now.monotonic) {
      change(connection) { client, shared in
        if shared.timers.isDue(&client.timer, of: connection, now: now.monotonic) {
          client.timedOut(&shared)
        }
      }
      endMoved()
    }
    shared.effects.isDrained = shared.isDraining && clients.isEmpty
    defer { shared.effects = WorkerEffects() }
    return shared.effects
  }

  private mutating func handle(_ link: LinkInput) {
    let connection = link.connection
    if connection.portKind.isForBackends {
      guard let client = shared.backends.owners[connection] else { return }
      return change(client) { $0.handle(link, &$1) }
    }
    switch link {
    case .accepted(_, from: let address):
      var client = MongoProxyClient(connection, from: address, shared.now)
      let most = shared.settings.connectionsPerAddressMax
      if counts.enter(client.host) > most, most > 0 {
        counts.leave(client.host)
        return client.refuse("tooManyConnections", &shared)
      }
      client.setTimer(&shared)
      clients[connection] = client
    case .received(_, let bytes): change(connection) { $0.receive(bytes, &$1) }
    case .finished: change(connection) { $0.finished(&$1) }
    case .closed: change(connection) { client, shared in client.end(&shared) }
    case .congested(_, let isCongested): change(connection) { $0.congested(isCongested, &$1) }
    case .connected, .name, .certified: break
    }
  }

  /// Changes a client in place with `body`, if it is still connected.
  private mutating func change(
    _ connection: ConnectionID, _ body: (inout MongoProxyClient, inout MongoWorkerState) -> Void
  ) {
    guard let index = clients.index(forKey: connection) else { return }
    body(&clients.values[index], &shared)
    if clients.values[index].isOver {
      counts.leave(clients.remove(at: index).value.host)
    } else {
      clients.values[index].setTimer(&shared)
    }
  }

  private mutating func endMoved() {
    while let connection = shared.moved.popLast() {
      change(connection) { $0.end(because: "moved", &$1) }
    }
  }

  private mutating func take(_ order: BackendOrder) {
    let now = shared.now.monotonic
    shared.backends.take(order, now: now)
    switch order {
    case .healthy(let address, false):
      // A client that waits for an answer of an unhealthy backend might wait forever.
      for connection in clients.keys.sorted() {
        guard let place = clients[connection]?.place, shared.backends.address(place) == address
        else { continue }
        change(connection) { $0.end(because: "backendUnhealthy", &$1) }
      }
    case .joined(let session):
      shared.moved += shared.affinity.othersJoined(session, now: now)
    case .left(let session):
      shared.affinity.othersLeft(session, now: now, keeping: shared.settings.sessionTimeout)
    case .healthy, .failed, .enabled, .weight, .reportedWeight, .room, .blocked: break
    }
  }

  private func report() -> WorkerReport {
    var report = WorkerReport()
    report.clients = clients.count
    report.requests = clients.values.reduce(0) { $0 + ($1.place == nil ? 0 : 1) }
    if shared.refusals > 0 { report.refusals = [503: shared.refusals] }
    report.backends = shared.backends.report(now: shared.now.monotonic)
    return report
  }
}
