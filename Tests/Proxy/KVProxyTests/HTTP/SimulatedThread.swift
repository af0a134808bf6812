import KVBalancing
import KVBasics
import KVHTTPProxy
import KVLinks
import KVProxy

/// A thread of the proxy with its event loop: it has a turn a little after something happened, and
/// when it wants one.
class SimulatedThread {
  unowned let world: World
  private(set) var connections: [ConnectionID: SimulatedConnection] = [:]
  /// The most bytes that ever waited on one connection.
  private(set) var waitingMost = 0
  private var isTurnPlanned = false
  private var alarmAt = UInt64.max

  init(_ world: World) { self.world = world }

  var deadline: UInt64 { .max }

  /// Takes in what happened since the last time, and gives what is to be done.
  func turn() -> [LinkEffect] { [] }

  func hear(_ input: LinkInput) {}

  final func take(_ input: LinkInput) {
    if world.isShown { show(input) }
    if case .closed(let id, _, _) = input { forget(id) }
    hear(input)
    wake()
  }

  final func wake() {
    if isTurnPlanned { return }
    isTurnPlanned = true
    world.time.after(world.turnPause) { [self] in
      isTurnPlanned = false
      for effect in turn() { perform(effect) }
      setAlarm()
    }
  }

  final func accept(_ client: any Party, as id: ConnectionID, from address: String)
    -> SimulatedConnection
  {
    let connection = SimulatedConnection(id, self, client)
    connections[id] = connection
    take(.accepted(id, from: address))
    return connection
  }

  private func setAlarm() {
    let time = deadline
    guard time < alarmAt else { return }
    alarmAt = time
    world.time.at(time) { [self] in
      // An earlier one took its place.
      guard alarmAt == time else { return }
      alarmAt = .max
      if deadline <= time { wake() } else { setAlarm() }
    }
  }

  private func perform(_ effect: LinkEffect) {
    if world.isShown { show(effect) }
    switch effect {
    case .connect(let id, let address):
      let connection = SimulatedConnection(id, self, nil)
      connections[id] = connection
      world.connect(connection, to: address)
    case .close(let id), .abort(let id):
      connections[id]?.perform(effect)
      forget(id)
    case .send(let id, _), .finish(let id), .pause(let id), .resume(let id):
      connections[id]?.perform(effect)
    }
  }

  private func forget(_ id: ConnectionID) {
    guard let connection = connections.removeValue(forKey: id) else { return }
    waitingMost = max(waitingMost, connection.waitingMost)
  }
}

/// One worker.
final class SimulatedWorker: SimulatedThread {
  private let number: Int
  private var proxy: HTTPProxy
  private var inputs: [WorkerInput<HTTPProxySettings>] = []
  private var accepted: UInt64 = 0
  private(set) var report: WorkerReport?
  private(set) var isDraining = false
  private(set) var isDrained = false

  init(_ world: World, _ settings: HTTPProxySettings, _ number: Int, seed: UInt64) {
    self.number = number
    proxy = HTTPProxy(settings, worker: number, sharing: world.occupancy, seed: seed)
    super.init(world)
  }

  override var deadline: UInt64 { proxy.deadline }

  override func hear(_ input: LinkInput) { inputs.append(.link(input)) }

  func tell(_ input: WorkerInput<HTTPProxySettings>) {
    inputs.append(input)
    wake()
  }

  func drain() {
    isDraining = true
    tell(.drain)
  }

  func accept(_ client: any Party, from address: String) -> SimulatedConnection {
    accepted += 1
    return accept(client, as: ConnectionID(.proxyClients, accepted), from: address)
  }

  override func turn() -> [LinkEffect] {
    let happened = inputs
    inputs = []
    let effects = proxy.turn(
      Moment(monotonic: world.time.now, wall: world.time.now / nanosecondsPerMillisecond), happened)
    report = effects.report ?? report
    isDrained = effects.isDrained
    if !effects.orders.isEmpty { world.supervisor.pass(effects.orders, from: number) }
    return effects.links
  }
}

/// The main thread: it checks backends, and tells workers what the others and the checks found.
final class SimulatedSupervisor: SimulatedThread {
  private var checks = HealthChecks<PageQuestion>()

  override var deadline: UInt64 { checks.deadline }

  override func hear(_ input: LinkInput) { checks.handle(input) }

  func tell(_ settings: HTTPProxySettings) {
    for worker in world.workers { worker.tell(.settings(settings)) }
    checks.update(settings.pools, now: world.time.now)
    wake()
  }

  func pass(_ orders: [BackendOrder], from author: Int?) {
    world.time.after(world.turnPause) { [self] in
      for order in orders {
        for (number, worker) in world.workers.enumerated() where number != author {
          worker.tell(.order(order))
        }
        checks.handle(order, now: world.time.now)
      }
      wake()
    }
  }

  override func turn() -> [LinkEffect] {
    checks.turn(now: world.time.now)
    var effects = WorkerEffects()
    checks.flush(into: &effects)
    for order in effects.orders { for worker in world.workers { worker.tell(.order(order)) } }
    return effects.links
  }
}
