import KVBalancing
import KVBasics
import KVHTTP
import KVLinks
import KVProxy

// Failures of backends.
extension Exchange {
  /// The backend closed the connection, or the connection could not be opened.
  ///
  /// - Parameter problem: the loop's description of the reason.
  func lost(_ problem: String, _ shared: inout HTTPWorkerState) -> Step {
    guard let backend else { return .goesOn }
    if backend.isOpen { return fail(.closed, &shared) }
    // The loop's connect timeout ends at the same moment as ours, and another attempt at this
    // backend would take as long again.
    let took = shared.now.monotonic - min(askedAt, shared.now.monotonic)
    let reason: FailureReason = took < timeouts.connect ? .refused : .timeout
    return fail(reason, saying: problem, &shared)
  }

  /// Gives up the connection to the backend, and decides what happens to the request.
  ///
  /// - Parameter problem: what went wrong, where the reason alone does not say enough.
  func fail(
    _ reason: FailureReason, saying problem: String? = nil, _ shared: inout HTTPWorkerState
  ) -> Step {
    guard let failed = backend.take() else { return .goesOn }
    let isTunnel = if case .tunnel = stage { true } else { false }
    // Otherwise a backend that is not done would go on sending.
    if reason == .closed || isTunnel { shared.close(failed.id) } else { shared.abort(failed.id) }
    shared.backends.forget(failed)
    if isTunnel {
      end(failed.backend, .success, &shared)
      return .over(keepsAlive: false)
    }
    let isRepeatable = !failed.isOpen || isIdempotent && keptBody != nil && !failed.hasAnswered
    tries.wasSeen = tries.wasSeen || failed.isOpen
    if failed.isKept, reason == .closed, !failed.hasAnswered {
      // It most likely ended while it was idle, which is no fault of the backend.
      guard isRepeatable else {
        tries.lastFailure = .stale
        count(.stale, of: failed.backend)
        end(failed.backend, .abandoned, &shared)
        return .refused(refusal(shared))
      }
      failed.backend.counts.retries[.stale, default: 0] += 1
      ask(failed.backend, isFresh: true, &shared)
      return .goesOn
    }
    tries.lastFailure = reason
    tries.problem = problem ?? words(for: reason, failed)
    count(reason, of: failed.backend)
    if case .answering = stage {
      // A backend that sent the head of a response is reachable. Usually only this response broke
      // off.
      let isSuspended = end(failed.backend, .abandoned, &shared)
      log(failed.backend, isSuspended: isSuspended, &shared)
      return .brokenOff
    }
    return isRepeatable
      ? tryAgain(after: reason, failed, &shared) : giveUp(failed, &shared)
  }

  private func words(for reason: FailureReason, _ failed: BackendConnection) -> String {
    func within(_ time: UInt64) -> String {
      "within \(lasting(milliseconds: time / nanosecondsPerMillisecond))"
    }
    let isAnswering = if case .answering = stage { true } else { false }
    switch reason {
    case .refused: return "it could not be connected to"
    case .timeout where !failed.isOpen:
      return "it did not accept a connection \(within(timeouts.connect))"
    case .timeout where isAnswering:
      return "nothing more of its response came \(within(timeouts.answer))"
    case .timeout: return "it did not begin a response \(within(timeouts.firstByte))"
    case .closed, .stale:
      return isAnswering || failed.hasAnswered
        ? "it closed the connection before the end of its response"
        : "it closed the connection without a response"
    case .malformed: return "its response is not valid"
    case .status: return "it answered \(status)"
    }
  }

  private func giveUp(_ failed: BackendConnection, _ shared: inout HTTPWorkerState) -> Step {
    blame(failed, &shared)
    return .refused(refusal(shared))
  }

  /// Tries the request again: at the same backend if nothing was sent, otherwise at another.
  private func tryAgain(
    after reason: FailureReason, _ failed: BackendConnection, _ shared: inout HTTPWorkerState
  ) -> Step {
    var next = tries.budget.failed()
    if failed.isOpen || reason == .timeout {
      // Do not retry at this backend: it would take as long again, or carry the request out twice.
      while next == .retry { next = tries.budget.failed() }
    }
    switch next {
    case .retry:
      stage = .waiting(failed.backend)
      since = shared.now.monotonic
    case .refuse: return giveUp(failed, &shared)
    case .another:
      blame(failed, &shared)
      tries.failed.append(failed.backend.address)
      if !failed.isOpen, failed.backend.address == route.sticky { tries.isStickyUnreachable = true }
      stage = .connecting
      let step = begin(&shared)
      if case .refused = step { return step }
    }
    failed.backend.counts.retries[reason, default: 0] += 1
    return .goesOn
  }

  func count(_ reason: FailureReason, of backend: HTTPBackend) {
    backend.counts.failures[reason, default: 0] += 1
  }

  /// Counts the failure against the backend. Of several backends that fail the same request only
  /// the first is blamed, and those that could not be connected to, since the request cannot be the
  /// cause there.
  func blame(_ failed: BackendConnection, _ shared: inout HTTPWorkerState) {
    let isOwnFault = !failed.isOpen || !tries.isCounted
    tries.isCounted = tries.isCounted || failed.isOpen
    let isSuspended = end(failed.backend, isOwnFault ? .failure : .abandoned, &shared)
    log(failed.backend, isSuspended: isSuspended, &shared)
  }

  /// Logs what the backend did wrong.
  func log(_ backend: HTTPBackend, isSuspended: Bool, _ shared: inout HTTPWorkerState) {
    let target = String(decoding: sent.head.target.path.prefix(Self.loggedBytesMax), as: UTF8.self)
    shared.log(
      tries.problem ?? "", of: "\(sent.head.method) \(target)", at: backend,
      isSuspended: isSuspended)
  }

  /// The longest path in the log. Its query is left out, because it may contain secrets.
  private static let loggedBytesMax = 100

  /// Ends the request's use of the backend.
  ///
  /// - Returns: whether the backend is suspended from now on.
  @discardableResult
  func end(_ backend: HTTPBackend, _ outcome: Outcome, _ shared: inout HTTPWorkerState) -> Bool {
    let now = shared.now.monotonic
    backend.counts.sentBytes += UInt64(figures.receivedBytes)
    backend.counts.receivedBytes += UInt64(figures.sentBytes)
    let isSuspended = shared.backends.ended(backend, outcome, now: now, took: answerTook)
    shared.queues.wake()
    if isSuspended { shared.effects.orders.append(.failed(backend.address)) }
    if outcome == .success { shared.logRecovery(of: backend) }
    return isSuspended
  }

  /// Ends the exchange because the client left or made a mistake. This does not count against the
  /// backend.
  func abandon(_ shared: inout HTTPWorkerState) {
    if case .queued = stage { leaveQueue(since: since, &shared) }
    if case .waiting(let backend) = stage { end(backend, .abandoned, &shared) }
    guard let backend = backend.take() else { return }
    // Close the connection: otherwise the backend would send the rest of a response that nobody
    // needs.
    let mayAnswer = (isComplete || backend.hasAnswered) && !backend.isFinished
    if mayAnswer { shared.abort(backend.id) } else { shared.close(backend.id) }
    shared.backends.forget(backend)
    end(backend.backend, .abandoned, &shared)
  }

  func refusal(_ shared: HTTPWorkerState) -> HTTPError {
    HTTPError(unansweredAfter: tries.lastFailure, wasSeen: tries.wasSeen, by: tries.last?.address)
  }
}
