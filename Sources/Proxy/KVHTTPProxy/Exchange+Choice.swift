import KVBalancing
import KVBasics
import KVHTTP
import KVProxy

// Choosing a backend, and waiting for one.
extension Exchange {
  /// Chooses a backend and sends it the request, or queues the request if the backends are full.
  func begin(_ shared: inout HTTPWorkerState) -> Step {
    guard hasTimeForAttempts(shared) else { return .refused(refusal(shared)) }
    if let step = attempt(&shared) { return step }
    guard shared.queues.count(inPool: route.pool) < shared.settings.limits.queuedMax else {
      return .refused(refusal(instead: .queueFull, shared))
    }
    shared.queues.add(self)
    stage = .queued
    since = shared.now.monotonic
    return .goesOn
  }

  /// Sends a queued request to a backend, or refuses it if waiting has become useless.
  ///
  /// - Returns: `nil` if the request stays in the queue.
  func resume(_ shared: inout HTTPWorkerState) -> Step? {
    let queuedAt = since
    guard let step = attempt(&shared) else { return nil }
    leaveQueue(since: queuedAt, &shared)
    return step
  }

  func leaveQueue(since queuedAt: UInt64, _ shared: inout HTTPWorkerState) {
    shared.queues.remove(self)
    figures.queueTook += shared.now.monotonic - min(queuedAt, shared.now.monotonic)
    if case .queued = stage { stage = .connecting }
  }

  /// Whether no request behind this one in the queue can get a backend while this one cannot.
  /// A cookie leads to backends that take no other requests.
  var acceptsAnyBackend: Bool {
    tries.failed.isEmpty && route.destination.cookie == nil && route.key.isEmpty
  }

  /// - Returns: `nil` if the request has to wait for room at a backend.
  private func attempt(_ shared: inout HTTPWorkerState) -> Step? {
    let choice = shared.backends.choose(
      for: route, arrivedAt: beganAt, excluding: tries.failed,
      orElse: timeouts.queue > 0 ? .wait : .askFailed,
      now: shared.now.monotonic)
    switch choice {
    case .backend(let backend):
      ask(backend, &shared)
      return .goesOn
    case .full: return nil
    case .unavailable: return .refused(refusal(shared))
    }
  }

  /// Time in the queue does not count as time for attempts.
  private func hasTimeForAttempts(_ shared: HTTPWorkerState) -> Bool {
    let now = shared.now.monotonic
    return figures.attempts == 0 || now - min(beganAt + figures.queueTook, now) < timeouts.tries
  }

  /// The error for a request that cannot wait any longer. If a backend has seen the request, the
  /// client must learn that instead.
  func refusal(instead error: HTTPError, _ shared: HTTPWorkerState) -> HTTPError {
    tries.wasSeen ? refusal(shared) : error
  }

  /// Sends the request to another backend, if the pool asks for that after this response.
  ///
  /// The response is only dropped once another backend has been found, because the backend's own
  /// error says more than one of the proxy.
  ///
  /// - Returns: `false` if the client gets this response.
  func retries(after head: HTTPResponseHead, _ shared: inout HTTPWorkerState) -> Bool {
    guard shared.backends.pools[route.pool].settings.retriesOn.contains(head.status),
      isForHEAD || sent.head.method == "GET", isComplete, keptBody != nil,
      tries.budget.attempts < AttemptBudget.attemptsMax, hasTimeForAttempts(shared),
      let connection = backend,
      case .backend(let next) = shared.backends.choose(
        for: route, arrivedAt: beganAt, excluding: tries.failed + [connection.backend.address],
        orElse: .giveUp,
        now: shared.now.monotonic)
    else { return false }
    let failed = connection.backend
    while tries.budget.failed() == .retry {}
    tries.failed.append(failed.address)
    tries.wasSeen = true
    tries.lastFailure = .status
    tries.problem = "it answered \(head.status)"
    failed.count(status: head.status)
    failed.counts.firstByte.record(nanoseconds: shared.now.monotonic - askedAt)
    failed.counts.retries[.status, default: 0] += 1
    if shared.backends.pools[route.pool].settings.failsOn.contains(head.status) {
      count(.status, of: failed)
      blame(connection, &shared)
    } else {
      end(failed, .abandoned, &shared)
    }
    dropResponse(head, on: connection, &shared)
    ask(next, &shared)
    return true
  }
}
