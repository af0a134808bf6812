import KVBalancing
import KVBasics
import KVProxy

/// The state of one backend of a pool, combined from all workers.
struct BackendStatus: Sendable {
  /// Whether the backend gets requests, and if not, why.
  enum State: String, Sendable {
    case up
    /// An operator drained it, or its weight is 0.
    case drained
    /// The settings disable it.
    case off
    /// It fails its health checks, or its name does not resolve.
    case down
    /// It failed requests and is suspended.
    case failed
    /// It has as many requests as its limit allows.
    case full
  }

  let pool: String
  /// The backend under the settings in force, as reported by the first worker.
  private let peer: Peer
  let isBackup: Bool
  /// Why its health checks fail; `nil`: they pass, or the reason is unknown.
  private let checkProblem: String?
  /// How many workers have this backend, and how many can choose it at the moment.
  private var workers = 0
  private var choosing = 0
  /// How many workers consider it unhealthy, and at how many it failed requests.
  private var unhealthy = 0
  private var failed = 0
  /// How many workers have no address for its name.
  private var unresolved = 0
  /// The reason of the latest failed request, if a worker knows it.
  private var requestProblem: String?
  /// Active requests.
  private(set) var requests = 0
  private(set) var counts = BackendCounts()
  /// The workers that know a response time: their number, and the sum of the times in nanoseconds.
  private var timed: (workers: UInt64, sum: UInt64) = (0, 0)

  init(_ report: BackendReport, checkProblem: String?) {
    self.checkProblem = checkProblem
    pool = report.pool
    peer = report.peer
    isBackup = report.isBackup
    add(report)
  }

  mutating func add(_ report: BackendReport) {
    workers += 1
    if report.isAvailable { choosing += 1 }
    if !report.peer.health.isHealthy { unhealthy += 1 }
    if report.peer.isFailed {
      failed += 1
      requestProblem = report.problem ?? requestProblem
    }
    if !report.isResolved { unresolved += 1 }
    requests += report.peer.inFlight
    counts.add(report.counts)
    if let mean = report.peer.responseTime.mean {
      timed = (timed.workers + 1, timed.sum.addingClamped(mean))
    }
  }

  var address: BackendAddress { peer.address }
  var weight: Int { peer.weight }
  /// Whether any worker can choose it at the moment.
  var isAvailable: Bool { choosing > 0 }
  /// Whether it passes its checks and requests, even if it is drained.
  var isWell: Bool { unhealthy == 0 && unresolved == 0 && failed < workers }
  /// Whether an operator allows requests to it.
  var isEnabled: Bool { peer.mayBeChosen }
  /// The mean of recent response times, in nanoseconds.
  var responseTime: UInt64? { timed.workers == 0 ? nil : timed.sum / timed.workers }

  var state: State {
    if isAvailable { return .up }
    if peer.limits.isDown { return .off }
    if !peer.mayBeChosen { return .drained }
    if unhealthy > 0 || unresolved > 0 { return .down }
    return failed > 0 ? .failed : .full
  }

  /// The state in words, for the log.
  var words: String { "\(state.rawValue) in pool \(pool) with weight \(weight)" }

  /// The reason of the state, in words; `nil`: there is nothing to explain.
  var reason: String? {
    let cause = requestProblem.map { ": \($0)" } ?? ""
    let rest = lasting(milliseconds: peer.limits.failTimeout / nanosecondsPerMillisecond)
    switch state {
    case .up:
      if failed == workers {
        return "requests to it failed\(cause); it still gets some, because its suspension has "
          + "ended or all others are suspended, too"
      }
      return choosing == workers
        ? nil
        : "\(workers - choosing) of \(workers) workers currently use other backends instead\(cause)"
    case .off: return "the settings disable it"
    case .drained:
      let cause = peer.health.isEnabled ? "its weight is 0" : "an operator drained it"
      return requests == 0 ? cause : "\(cause); active requests: \(requests)"
    case .down where unresolved > 0: return "its name does not resolve"
    case .down: return "its health checks fail" + (checkProblem.map { ": \($0)" } ?? "")
    case .failed:
      let last = requestProblem.map { "\($0); " } ?? ""
      return "requests to it failed: \(last)it is tested again every \(rest)"
    case .full: return "it has as many requests as its limit allows"
    }
  }
}

extension BackendCounts {
  /// Adds the counters of another worker.
  fileprivate mutating func add(_ other: BackendCounts) {
    responses.merge(other.responses, uniquingKeysWith: &+)
    failures.merge(other.failures, uniquingKeysWith: &+)
    retries.merge(other.retries, uniquingKeysWith: &+)
    firstByte.add(other.firstByte)
    connections += other.connections
    connectionsOpened &+= other.connectionsOpened
    sentBytes &+= other.sentBytes
    receivedBytes &+= other.receivedBytes
  }
}
