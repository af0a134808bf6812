import KVBalancing
import KVProxy

/// A worker's counters about its clients.
struct RedisProxyCounters: Sendable {
  var connections: UInt64 = 0
  var requests: UInt64 = 0
  /// All kinds, even those that never occurred, so that Prometheus can compute rates from the first
  /// one on.
  var redirects = Dictionary(uniqueKeysWithValues: RedirectKind.allCases.map { ($0, UInt64(0)) })
}

extension RedisProxy {
  /// The report of the worker, in which all nodes are backends of one pool.
  func report() -> WorkerReport {
    var report = WorkerReport()
    report.clients = clients.count
    report.requests = clients.clients.reduce(0) { $0 + ($1?.answers.count ?? 0) }
    report.redirects = counters.redirects
    let everyone = upstreams.everyone
    for (place, node) in cluster.map.nodes.enumerated() {
      guard let node else { continue }
      var backend = BackendReport(
        pool: "redis", peer: Peer(Backend(node.address)), isBackup: !node.isMaster,
        isAvailable: !node.hasFailed && !upstreams.isResting(place, now: now.monotonic))
      backend.counts = upstreams.counts(place, everyone)
      report.backends.append(backend)
    }
    return report
  }
}
