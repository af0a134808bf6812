import KVBalancing
import KVBasics
import KVHTTPProxy
import KVLinks
import KVProxy

/// Clients, workers of a proxy and backends in virtual time. One seed decides all that happens.
final class World {
  let time: Timeline
  let ledger = Ledger()
  let occupancy = PlainOccupancy()
  /// Nanoseconds that bytes are on their way.
  var latency = 20_000...200_000
  /// How often an arrival has only a part of what could come.
  var cutting = 0.1
  /// Nanoseconds until a thread takes in what happened.
  var turnPause = 1_000...20_000

  /// Prints all that passes between the proxy and the network.
  var isShown = false

  private(set) var backends: [SimulatedBackend] = []
  private(set) var workers: [SimulatedWorker] = []
  private(set) var clients: [SimulatedClient] = []
  var busyClients = 0
  private var main: SimulatedSupervisor?

  init(seed: UInt64) { time = Timeline(seed: seed) }

  /// There from ``start(_:workers:)`` on.
  var supervisor: SimulatedSupervisor {
    guard let main else { preconditionFailure("the world was not started") }
    return main
  }

  @discardableResult
  func addBackend(_ address: String) -> SimulatedBackend {
    backends.append(SimulatedBackend(address, self))
    return backends[backends.count - 1]
  }

  @discardableResult
  func addClient(_ habits: ClientHabits = ClientHabits()) -> SimulatedClient {
    clients.append(SimulatedClient("192.0.2.\(clients.count % 250 + 1):5000", self, habits))
    return clients[clients.count - 1]
  }

  func start(_ settings: HTTPProxySettings, workers count: Int, seed: UInt64 = 0) {
    main = SimulatedSupervisor(self)
    workers = (0..<count).map { SimulatedWorker(self, settings, $0, seed: seed) }
    supervisor.tell(settings)
  }

  func connect(_ connection: SimulatedConnection, to address: String) {
    time.after(latency) { [self] in
      guard let backend = backends.first(where: { $0.address.text == address }) else {
        return ledger.note("the proxy connects to \(address)")
      }
      backend.knock(connection)
    }
  }

  func run(seconds: UInt64) { time.run(until: time.now + seconds * Timeline.second) }

  /// Until the clients have all their answers.
  func runUntilAnswered() {
    time.run(until: time.now + 1_000 * Timeline.second) { !isBusy }
    if isBusy { ledger.note("a client waits for ever") }
  }

  /// Clients still want something.
  var isBusy: Bool { busyClients > 0 }

  /// Lets clients go and the time pass for which connections are kept; then nothing may be left.
  func end() {
    for client in clients { client.close() }
    run(seconds: 60)
    for worker in workers { worker.tell(.report) }
    run(seconds: 1)
    for (number, worker) in workers.enumerated() {
      guard let report = worker.report else {
        ledger.note("worker \(number) does not report")
        continue
      }
      let underWay = report.backends.reduce(report.requests + report.queued) {
        $0 + $1.peer.inFlight
      }
      let counted = report.backends.reduce(report.clients) { $0 + $1.counts.connections }
      if underWay + counted + worker.connections.count > 0 {
        ledger.note(
          "worker \(number) still has \(underWay) requests, counts \(counted) connections and has "
            + "\(worker.connections.count)")
      }
      // What came before the proxy could tell the other side to wait.
      if worker.waitingMost > SimulatedConnection.waitingSoftMax + Self.lateBytesMax {
        ledger.note("worker \(number) let \(worker.waitingMost) bytes wait on a connection")
      }
      worker.drain()
    }
    run(seconds: 1)
    if !workers.allSatisfy(\.isDrained) { ledger.note("a worker is not drained") }
  }

  /// Pieces that arrive until a pause counts, and what is kept of a request.
  private static let lateBytesMax = 80 << 10
}
