import KVBalancing
import KVBasics
import KVLinks
import KVProxy

/// A worker of the proxy whose clients and backends are played by a test, in virtual time.
struct ProxyStage<Worker: ProxyWorker> {
  private(set) var worker: Worker
  private(set) var now: UInt64 = 1_000_000_000_000
  private var sent: [ConnectionID: [UInt8]] = [:]
  /// In order, with the address that each goes to.
  private(set) var opened: [(id: ConnectionID, address: BackendAddress)] = []
  private(set) var closed: [ConnectionID] = []
  private(set) var finished: [ConnectionID] = []
  private(set) var aborted: [ConnectionID] = []
  private(set) var paused: [ConnectionID] = []
  private(set) var records: [AccessRecord] = []
  private(set) var orders: [BackendOrder] = []
  /// Lines of the log.
  private(set) var events: [String] = []
  private(set) var report: WorkerReport?
  private(set) var isDrained = false
  private(set) var turns = 0
  private var clients: UInt64 = 0

  init(_ worker: Worker) { self.worker = worker }

  mutating func tell(_ inputs: WorkerInput<Worker.Settings>...) {
    turns += 1
    let effects = worker.turn(Moment(monotonic: now, wall: 784_111_777_000), inputs)
    for link in effects.links {
      switch link {
      case .connect(let id, let address): opened.append((id, BackendAddress(address)))
      case .send(let id, let bytes): sent[id, default: []] += bytes
      case .close(let id): closed.append(id)
      case .finish(let id): finished.append(id)
      case .abort(let id): aborted.append(id)
      case .pause(let id): paused.append(id)
      case .resume(let id): paused.removeAll { $0 == id }
      }
    }
    records += effects.records
    orders += effects.orders
    events += effects.events.map { "\($0.level): \($0.message)" }
    report = effects.report ?? report
    isDrained = effects.isDrained
  }

  /// Lets time pass, with a turn whenever the proxy wants one.
  mutating func wait(milliseconds: UInt64) {
    let end = now + milliseconds * nanosecondsPerMillisecond
    while worker.deadline <= end {
      now = max(now, worker.deadline)
      tell()
    }
    now = end
  }

  /// Lets time pass before the proxy can have a turn.
  mutating func delay(milliseconds: UInt64) { now += milliseconds * nanosecondsPerMillisecond }

  /// The name of a backend leads to another address.
  mutating func resolve(_ name: String, outdated: [ConnectionID] = []) {
    worker.resolved(ResolvedName(name, ["10.0.0.99"]), outdated: outdated)
    tell()
  }

  mutating func takeOrders() -> [BackendOrder] {
    defer { orders = [] }
    return orders
  }

  mutating func connect(from address: String = "192.0.2.1:5000") -> ConnectionID {
    clients += 1
    let id = ConnectionID(.proxyClients, clients)
    tell(.link(.accepted(id, from: address)))
    return id
  }

  /// - Parameter pieces: so many bytes come at once.
  mutating func send(_ bytes: [UInt8], on id: ConnectionID, pieces: Int = .max) {
    var rest = bytes[...]
    while !rest.isEmpty {
      tell(.link(.received(id, Array(rest.prefix(pieces)))))
      rest = rest.dropFirst(pieces)
    }
  }

  /// The backend takes the connection that was opened last.
  mutating func letIn() -> ConnectionID {
    guard let id = opened.last?.id else { return ConnectionID(.proxyBackends, 0) }
    tell(.link(.connected(id)))
    return id
  }

  /// The backend refuses the connection that was opened last.
  mutating func refuse() {
    guard let id = opened.last?.id else { return }
    tell(.link(.closed(id, reason: "cannot connect: Connection refused")))
  }

  /// What was sent on a connection since the last call.
  mutating func take(_ id: ConnectionID) -> [UInt8] { sent.removeValue(forKey: id) ?? [] }
}
