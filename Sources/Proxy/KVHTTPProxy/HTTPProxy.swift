import KVBalancing
import KVBasics
import KVLinks
import KVPorts
import KVProxy

/// One worker of an HTTP load balancer.
///
/// Each request becomes an ``Exchange``, which tries backends until one answers. Messages are
/// parsed into parts and written anew, in both directions.
package struct HTTPProxy: ProxyWorker {
  private var clients: [ConnectionID: HTTPProxyClient] = [:]
  private var shared: HTTPWorkerState

  /// - Parameters:
  ///   - worker: the number of this worker, from 0.
  ///   - seed: decides which backend gets the first request.
  package init(
    _ settings: HTTPProxySettings, worker: Int, sharing occupancy: any SharedOccupancy, seed: UInt64
  ) {
    let share = WorkerShare(worker: worker, seed: seed &+ UInt64(worker), occupancy: occupancy)
    shared = HTTPWorkerState(settings, share: share)
  }

  package var deadline: UInt64 { shared.timers.first }

  package mutating func turn(
    _ now: Moment, _ inputs: [WorkerInput<HTTPProxySettings>]
  ) -> WorkerEffects {
    shared.now = now
    for input in inputs {
      switch input {
      case .link(let link): handle(link)
      case .settings(let settings): adopt(settings)
      case .order(let order):
        shared.backends.take(order, now: now.monotonic)
        shared.queues.wake()
      case .report: shared.effects.report = report()
      case .drain: drain()
      case .hurry:
        shared.idleGrace = HTTPWorkerState.shortGrace
        drain()
      }
      while shared.queues.isDue { serveQueues() }
    }
    repeat {
      while shared.queues.isDue { serveQueues() }
    } while expireNext()
    if shared.backends.takeRoomForOthers() { shared.effects.orders.append(.room) }
    shared.effects.isDrained = shared.isDraining && clients.isEmpty
    var effects = WorkerEffects()
    swap(&effects, &shared.effects)
    return effects
  }

  private mutating func adopt(_ settings: HTTPProxySettings) {
    shared.take(settings)
    for exchange in shared.queues.pools.joined() {
      guard let client = clients[exchange.client] else { continue }
      client.reroute(&shared)
      settle(client)
    }
  }

  package mutating func resolved(_ name: ResolvedName, outdated: [ConnectionID]) {
    shared.backends.resolved(name.name)
    shared.queues.wake()
    for id in outdated {
      guard let connection = shared.backends.connections[id] else { continue }
      connection.isOutdated = true
      if connection.client == nil { end(connection) }
    }
  }

  private mutating func handle(_ link: LinkInput) {
    let id = link.connection
    if id.portKind.isForBackends { return handle(link, ofBackend: id) }
    if case .accepted(_, from: let address) = link { return accept(id, address) }
    guard let client = clients[id] else { return }
    switch link {
    case .received(_, let bytes): client.receive(bytes, &shared)
    case .finished: client.finished(&shared)
    case .closed: client.closed(&shared)
    case .congested(_, let isCongested): client.congested(isCongested, &shared)
    case .accepted, .connected, .name, .certified: return
    }
    settle(client)
  }

  private mutating func handle(_ link: LinkInput, ofBackend id: ConnectionID) {
    guard let connection = shared.backends.connections[id] else { return }
    if let client = connection.client {
      guard let client = clients[client] else { return }
      client.handle(link, of: connection, &shared)
      return settle(client)
    }
    switch link {
    case .congested: return
    case .closed: shared.backends.dropIdle(connection)
    default: end(connection)
    }
  }

  /// Closes an idle connection.
  private mutating func end(_ connection: BackendConnection) {
    shared.close(connection.id)
    shared.backends.dropIdle(connection)
  }

  private mutating func accept(_ connection: ConnectionID, _ address: String) {
    let client = HTTPProxyClient(connection, from: address, shared)
    // For trusted proxies each request counts separately, by the client that it is for.
    if !client.isTrusted, shared.isCrowded(client.host) {
      return client.refuse(.tooManyConnections, &shared)
    }
    client.setTimer(&shared)
    clients[connection] = client
  }

  /// Call this after each event of a client, which may have ended it or moved its deadline.
  private mutating func settle(_ client: HTTPProxyClient) {
    if !client.isOver { return client.setTimer(&shared) }
    clients[client.id] = nil
    if !client.isTrusted { shared.counts.leave(client.host) }
  }

  /// Sends waiting requests to the backends that have room, the oldest first.
  private mutating func serveQueues() {
    shared.queues.isDue = false
    for pool in shared.queues.pools.indices {
      shared.backends.claim(for: shared.queues.pools[pool], pool: pool, now: shared.now.monotonic)
      var place = 0
      while place < shared.queues.count(inPool: pool) {
        let exchange = shared.queues.pools[pool][place]
        if let step = exchange.resume(&shared) {
          guard let client = clients[exchange.client] else { continue }
          client.continueAfter(step, &shared)
          settle(client)
        } else if exchange.acceptsAnyBackend || !shared.backends.pools[pool].choices.hasRoom {
          break
        } else {
          place += 1
        }
      }
    }
  }

  /// Handles the next timer that is due; `false`: there is none.
  private mutating func expireNext() -> Bool {
    guard let id = shared.timers.popDue(shared.now.monotonic) else { return false }
    timedOut(id)
    return true
  }

  private mutating func timedOut(_ id: ConnectionID) {
    let now = shared.now.monotonic
    if id.portKind.isForBackends {
      guard let connection = shared.backends.connections[id],
        shared.timers.isDue(&connection.timer, of: id, now: now), connection.client == nil
      else { return }
      return end(connection)
    }
    guard let client = clients[id] else { return }
    if shared.timers.isDue(&client.timer, of: id, now: now) { client.timedOut(&shared) }
    settle(client)
  }

  private mutating func drain() {
    shared.isDraining = true
    shared.backends.closeAllIdle(effects: &shared.effects)
    // Their deadlines are earlier now.
    for client in clients.values.sorted(by: { $0.id < $1.id }) { settle(client) }
  }

  private func report() -> WorkerReport {
    var report = WorkerReport()
    report.clients = clients.count
    report.requests = clients.values.reduce(0) { $0 + ($1.exchange == nil ? 0 : 1) }
    report.queued = shared.queues.count
    report.refusals = shared.refusals
    report.backends = shared.backends.report(now: shared.now.monotonic)
    return report
  }
}
