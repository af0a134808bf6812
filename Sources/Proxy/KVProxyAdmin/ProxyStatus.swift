import KVAdmin
import KVBalancing
import KVProxy

/// The state of the whole proxy at one moment: its own facts, and the sum of all workers' reports.
package struct ProxyStatus: Sendable {
  let facts: ProxyFacts
  /// The resources that the process uses; `nil`: not measured.
  let process: ProcessReading?
  /// The time of the status in milliseconds since 1970.
  let time: UInt64
  let workers: Int
  /// Open client connections.
  private(set) var clients = 0
  /// Active requests of clients.
  private(set) var requests = 0
  /// How many of these wait in a queue.
  private(set) var queued = 0
  /// Requests that the proxy answered itself, by status.
  private(set) var refusals: [Int: Int] = [:]
  /// How often nodes of a Redis Cluster refused a command, by error.
  private(set) var redirects: [RedirectKind: UInt64] = [:]
  /// All pools with their backends, in the order of the settings.
  private(set) var pools: [Pool] = []

  struct Pool: Sendable {
    let name: String
    fileprivate(set) var backends: [BackendStatus] = []

    /// Whether any backend is available, or will be when one of its requests ends.
    var isAvailable: Bool { backends.contains { $0.isAvailable || $0.state == .full } }
  }

  init(_ facts: ProxyFacts, _ reports: [WorkerReport], _ process: ProcessReading?, time: UInt64) {
    self.facts = facts
    self.process = process
    self.time = time
    workers = reports.count
    var places: [Place: (pool: Int, backend: Int)] = [:]
    for report in reports {
      clients += report.clients
      requests += report.requests
      queued += report.queued
      refusals.merge(report.refusals, uniquingKeysWith: &+)
      redirects.merge(report.redirects, uniquingKeysWith: &+)
      for backend in report.backends { add(backend, &places) }
    }
  }

  private struct Place: Hashable {
    let pool: String
    let address: BackendAddress
  }

  private mutating func add(
    _ report: BackendReport, _ places: inout [Place: (pool: Int, backend: Int)]
  ) {
    let name = Place(pool: report.pool, address: report.peer.address)
    if let known = places[name] {
      pools[known.pool].backends[known.backend].add(report)
      return
    }
    // Reports list the backends pool by pool, so it is usually the last pool.
    let pool = pools.lastIndex { $0.name == report.pool } ?? pools.count
    if pool == pools.count { pools.append(Pool(name: report.pool)) }
    places[name] = (pool, pools[pool].backends.count)
    pools[pool].backends.append(
      BackendStatus(report, checkProblem: facts.checkProblems[report.peer.address]))
  }

  var backends: [BackendStatus] { pools.flatMap(\.backends) }

  /// The readiness checks, each with its problem; `nil`: it passes.
  var checks: [(name: String, problem: String?)] {
    [("running", facts.isDraining ? "draining: the proxy is about to stop" : nil)]
      // The nodes of a cluster are only known once one of them has answered.
      + (pools.isEmpty ? [("backends", "no backend is known yet")] : [])
      + pools.map { pool in
        (
          "pool \(pool.name)",
          pool.isAvailable ? nil : "no backend of the pool \(pool.name) is available"
        )
      }
  }

  /// Why the proxy can serve no request at all; `nil`: it can.
  var problem: String? {
    pools.contains { $0.isAvailable } ? nil : "no backend is available"
  }
}
