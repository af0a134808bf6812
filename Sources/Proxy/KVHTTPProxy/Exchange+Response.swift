import KVBalancing
import KVBasics
import KVHTTP
import KVLinks
import KVProxy

// Responses of backends.
extension Exchange {
  /// Takes bytes from the backend.
  func receive(_ bytes: [UInt8], _ shared: inout HTTPWorkerState) -> Step {
    since = shared.now.monotonic
    if case .tunnel = stage {
      figures.sentBytes += bytes.count
      shared.send(bytes, on: client)
      return .goesOn
    }
    backend?.hasAnswered = true
    backend?.parser.append(bytes)
    return readResponse(&shared)
  }

  /// The backend has ended its direction of the connection.
  func finished(_ shared: inout HTTPWorkerState) -> Step {
    if case .tunnel = stage {
      backend?.isFinished = true
      shared.effects.links.append(.finish(client))
      return .goesOn
    }
    backend?.isFinished = true
    backend?.parser.finish()
    let step = readResponse(&shared)
    // After a retry the request is at another backend, which has not finished.
    guard case .goesOn = step, backend?.isFinished == true else { return step }
    return fail(.closed, &shared)
  }

  func readResponse(_ shared: inout HTTPWorkerState) -> Step {
    var step = Step.goesOn
    do throws(HTTPError) {
      while case .goesOn = step, let backend {
        if case .answering = stage {
          guard let part = try backend.parser.nextOfBody() else { break }
          step = take(part, &shared)
        } else {
          guard let head = try backend.parser.nextHead() else { break }
          if head.status >= 400, retries(after: head, &shared) { break }
          try take(head, &shared)
          if case .tunnel = stage { break }
          figures.sentBytes += backend.parser.moveBody(to: &response)
        }
      }
    } catch {
      flushResponse(&shared)
      if error.code == "brokenOff" { return fail(.closed, &shared) }
      let advice = error.limitSetting.map { "; raise \($0) to accept it" } ?? ""
      let problem = "its response was rejected: \(error.message)\(advice)"
      return fail(.malformed, saying: problem, &shared)
    }
    flushResponse(&shared)
    return step
  }

  func flushResponse(_ shared: inout HTTPWorkerState) {
    shared.send(response.takeBytes(), on: client)
  }

  private func take(_ part: HTTPBodyPart, _ shared: inout HTTPWorkerState) -> Step {
    switch part {
    case .bytes(let bytes):
      figures.sentBytes += bytes.count
      if bytes.count >= Self.largeBytesMin { flushResponse(&shared) }
      response.write(body: bytes)
      if bytes.count >= Self.largeBytesMin { flushResponse(&shared) }
      return .goesOn
    case .end(let trailers):
      response.end(trailers: trailers)
      return finish(&shared)
    }
  }

  private func take(
    _ head: HTTPResponseHead, _ shared: inout HTTPWorkerState
  ) throws(HTTPError) {
    if head.isInterim {
      if version == .http11 { response.pass(head, adding: HTTPFields()) }
      return
    }
    let isTunnel = head.status == 101
    guard !isTunnel || isUpgrade else {
      throw HTTPError(
        status: 502, code: "badResponse",
        message: "it switched protocols, though the request did not ask for that")
    }
    let framing = head.framing.inResponse(to: version)
    // The rest of the request can only be dropped once the response is complete.
    endsWithConnection = framing == .untilClose
    closesClient = !keepsAlive || !isComplete || shared.isDraining || endsWithConnection
    var added = try head.fieldsToAdd(for: version, closes: closesClient, wall: shared.now.wall)
    if let cookie = route.destination.cookie, let address = tries.last?.address,
      address != route.sticky, !keepsCookie(in: shared.backends.pools[route.pool])
    {
      let usesTLS = shared.settings.forwarding.clientsUseTLS || sent.isReportedAsHTTPS
      try cookie.set(to: address, usesTLS: usesTLS, for: head, in: &added)
    }
    response.pass(
      head, adding: added, framing: isTunnel ? head.framing : framing, isForHEAD: isForHEAD)
    stage = .answering
    status = head.status
    figures.firstByteTook = shared.now.monotonic - min(beganAt, shared.now.monotonic)
    keepsBackendFor = isTunnel ? nil : Self.keptNanoseconds(head, timeouts.keptBackend)
    guard let backend = backend?.backend else { return }
    let took = shared.now.monotonic - min(askedAt, shared.now.monotonic)
    answerTook = took
    backend.count(status: status)
    backend.counts.firstByte.record(nanoseconds: took)
    if isTunnel { openTunnel(&shared) }
  }

  /// Whether the client returns to the backend of its cookie, although another one has answered.
  private func keepsCookie(in pool: HTTPBackends.Pool) -> Bool {
    // Without health checks, nothing else would ever show that the backend is gone.
    if pool.settings.check == nil, tries.isStickyUnreachable { return false }
    return pool.stickyBackend(of: route, []) != nil
  }

  /// How long to keep the connection: a little less than the backend says, so that no request
  /// arrives just as the backend closes it.
  private static func keptNanoseconds(_ head: HTTPResponseHead, _ most: UInt64) -> UInt64? {
    guard head.keepsAlive else { return nil }
    guard let seconds = head.keepAliveSeconds else { return most }
    return seconds > 1 ? min(most, min(seconds - 1, 86_400) * 1_000_000_000) : nil
  }

  /// Ends the exchange after a complete response.
  func finish(_ shared: inout HTTPWorkerState) -> Step {
    guard let connection = backend.take() else { return .over(keepsAlive: false) }
    let backend = connection.backend
    let isFailure =
      status >= 400 && shared.backends.pools[backend.pool].settings.failsOn.contains(status)
    // A request that fails at several backends counts only against the first.
    let outcome: Outcome = !isFailure ? .success : tries.isCounted ? .abandoned : .failure
    let isSuspended = end(backend, outcome, &shared)
    if isFailure {
      count(.status, of: backend)
      tries.problem = "it answered \(status)"
      if isSuspended { log(backend, isSuspended: true, &shared) }
    }
    release(connection, &shared)
    return .over(keepsAlive: !closesClient)
  }

  /// Drops a response that the client does not get. Its connection is kept only if all of the
  /// response has arrived.
  func dropResponse(
    _ head: HTTPResponseHead, on connection: BackendConnection, _ shared: inout HTTPWorkerState
  ) {
    while let part = try? connection.parser.nextOfBody() {
      guard case .end = part else { continue }
      keepsBackendFor = Self.keptNanoseconds(head, timeouts.keptBackend)
      return release(connection, &shared)
    }
    shared.abort(connection.id)
    shared.backends.forget(connection)
  }

  /// Keeps the connection for another request, if it can be used again.
  private func release(_ connection: BackendConnection, _ shared: inout HTTPWorkerState) {
    let now = shared.now.monotonic
    let reuse = shared.settings.limits.backendReuse
    if let time = keepsBackendFor, isComplete, connection.parser.bufferedBytes == 0,
      !shared.isDraining, !connection.isOutdated, !connection.isFinished,
      reuse.allowsMore(after: connection.requests, openedAt: connection.openedAt, now: now),
      shared.backends.keep(connection, now: now)
    {
      if connection.isPaused { shared.effects.links.append(.resume(connection.id)) }
      let end = min(now + time, reuse.end(openedAt: connection.openedAt))
      shared.timers.set(&connection.timer, of: connection.id, at: end)
      return
    }
    shared.close(connection.id)
    shared.backends.forget(connection)
  }

  // MARK: Tunnels

  func openTunnel(_ shared: inout HTTPWorkerState) {
    flushRequest(&shared)
    flushResponse(&shared)
    stage = .tunnel
    if let rest = backend?.parser.takeRest() { shared.send(rest, on: client) }
  }

  /// Passes on bytes of the client in a tunnel.
  func relay(_ bytes: [UInt8], _ shared: inout HTTPWorkerState) {
    guard let backend else { return }
    since = shared.now.monotonic
    figures.receivedBytes += bytes.count
    shared.send(bytes, on: backend.id)
  }
}
