import KVBalancing
import KVBasics
import KVHTTP
import KVLinks
import KVProxy

/// One connection of a client, with its active request. Requests are handled one after the other.
///
/// This is a class, because each event of a client or its backend would copy a value, or look it up
/// several times.
final class HTTPProxyClient: @unchecked Sendable {
  let id: ConnectionID
  /// The client's address and port.
  let address: String
  let host: String
  /// Whether the client was a trusted proxy when it connected.
  let isTrusted: Bool
  @exclusivity(unchecked) private var parser: HTTPRequestParser
  @exclusivity(unchecked) private var forwarding: ForwardingFields
  @exclusivity(unchecked) private(set) var exchange: Exchange?
  /// Whether the connection is closed or about to be, so that nothing more is done for it.
  @exclusivity(unchecked) private(set) var isOver = false
  /// Whether the client has ended its direction of the connection.
  @exclusivity(unchecked) private var isFinished = false
  /// Whether it did so in the middle of a response, so that it has probably left.
  @exclusivity(unchecked) private var mayHaveLeft = false
  @exclusivity(unchecked) private var presence = PresenceCheck()
  /// When the latest bytes of the client arrived, or the proxy began to read from it again, in
  /// monotonic nanoseconds.
  @exclusivity(unchecked) private var heardAt: UInt64
  private let acceptedAt: UInt64
  /// The number of its requests, including the active one.
  @exclusivity(unchecked) private var requests = 0
  /// Whether the client reads more slowly than the proxy sends.
  @exclusivity(unchecked) private var isCongested = false
  /// Whether the proxy has stopped reading from the client, because earlier bytes still wait.
  @exclusivity(unchecked) private var isPaused = false
  /// When the client connected, its last response was sent, or the head of its next request began,
  /// in monotonic nanoseconds.
  @exclusivity(unchecked) private var since: UInt64
  @exclusivity(unchecked) private var isBetweenRequests = false
  @exclusivity(unchecked) var timer = Timers.Timer()

  /// How many bytes may wait behind a request.
  private static let waitingBytesMax = 16 << 10

  init(_ id: ConnectionID, from address: String, _ shared: HTTPWorkerState) {
    self.id = id
    self.address = address
    let host = Endpoint(address)?.host ?? address
    self.host = host
    isTrusted = shared.settings.forwarding.trusts(host)
    forwarding = ForwardingFields(
      client: host, scheme: shared.settings.forwarding.clientsUseTLS ? "https" : "http")
    // The limit for a body depends on the request's route.
    var limits = shared.settings.limits.messages
    limits.bodyBytesMax = .max
    parser = HTTPRequestParser(limits: limits)
    since = shared.now.monotonic
    heardAt = since
    acceptedAt = since
  }

  // MARK: Events of the client

  func receive(_ bytes: [UInt8], _ shared: inout HTTPWorkerState) {
    if case .tunnel? = exchange?.stage {
      exchange?.relay(bytes, &shared)
      return
    }
    if isBetweenRequests {
      isBetweenRequests = false
      since = shared.now.monotonic
    }
    heardAt = shared.now.monotonic
    parser.append(bytes)
    proceed(&shared)
  }

  /// The client has ended its direction of the connection.
  ///
  /// TCP does not tell whether it has left, or only has nothing more to send. A client that still
  /// wants its responses ends its direction right after its last request.
  func finished(_ shared: inout HTTPWorkerState) {
    isFinished = true
    if case .tunnel? = exchange?.stage, let backend = exchange?.backend {
      shared.effects.links.append(.finish(backend.id))
      if backend.isFinished { endTunnel(&shared) }
      return
    }
    if let exchange {
      guard shared.now.monotonic < heardAt + exchange.timeouts.halfClose,
        !presence.isNeeded(for: exchange)
      else {
        return close(aborts: exchange.endsWithConnection, &shared)
      }
      if case .answering = exchange.stage { mayHaveLeft = true }
    }
    proceed(&shared)
  }

  func congested(_ isCongested: Bool, _ shared: inout HTTPWorkerState) {
    self.isCongested = isCongested
    heardAt = shared.now.monotonic
    holdBackend(&shared)
    exchange?.since = shared.now.monotonic
    if !isCongested { proceed(&shared) }
  }

  /// Stops reading from the backend while the client does not read, even after a change of
  /// backends.
  private func holdBackend(_ shared: inout HTTPWorkerState) {
    guard let backend = exchange?.backend, backend.isOpen, backend.isPaused != isCongested else {
      return
    }
    exchange?.backend?.isPaused = isCongested
    shared.effects.links.append(isCongested ? .pause(backend.id) : .resume(backend.id))
  }

  /// The client's connection is gone.
  func closed(_ shared: inout HTTPWorkerState) {
    isOver = true
    exchange?.abandon(&shared)
    record(&shared)
  }

  // MARK: Events of the backend

  func handle(
    _ link: LinkInput, of backend: BackendConnection, _ shared: inout HTTPWorkerState
  ) {
    guard let exchange, exchange.backend === backend else { return }
    switch link {
    case .connected: exchange.connected(&shared)
    case .received(_, let bytes):
      // After its response the connection may be kept, so it must have the whole request.
      if presence.deadline != .max { endPresenceCheck(&shared) }
      take(exchange.receive(bytes, &shared), &shared)
    case .finished:
      take(exchange.finished(&shared), &shared)
      if isFinished, self.exchange?.backend?.isFinished ?? false { endTunnel(&shared) }
    case .closed(_, let reason, _): take(exchange.lost(reason, &shared), &shared)
    case .congested(_, let isCongested):
      backend.isCongested = isCongested
      if case .tunnel = exchange.stage { pause(isCongested, &shared) }
    case .accepted, .name, .certified: return
    }
    proceed(&shared)
  }

  private func endTunnel(_ shared: inout HTTPWorkerState) {
    guard case .tunnel? = exchange?.stage, let step = exchange?.fail(.closed, &shared) else {
      return
    }
    take(step, &shared)
  }

  // MARK: Requests

  /// Handles what the client has sent, as far as possible.
  private func proceed(_ shared: inout HTTPWorkerState) {
    do throws(HTTPError) {
      while !isOver, takesMore {
        if try takeNext(&shared) { continue }
        // The missing part will never arrive.
        if isFinished { return close(&shared) }
        break
      }
      if let exchange, !presence.holdsBack(exchange, now: shared.now.monotonic) {
        exchange.flushRequest(&shared)
      }
    } catch {
      refuse(error, &shared)
    }
    if isOver { return }
    holdBackend(&shared)
    if case .tunnel? = exchange?.stage {
      let rest = parser.takeRest()
      if !rest.isEmpty { exchange?.relay(rest, &shared) }
      return pause(exchange?.backend?.isCongested ?? false, &shared)
    }
    // Read on while a request is incomplete, but not while one only waits for its turn.
    let waits = isCongested || exchange.map { !$0.takesParts } ?? false
    pause(waits && parser.bufferedBytes > Self.waitingBytesMax, &shared)
    if isPaused, let exchange, !exchange.isComplete, case .queued = exchange.stage {
      presence.wasPaused = true
    }
  }

  private func endPresenceCheck(_ shared: inout HTTPWorkerState) {
    presence = PresenceCheck()
    exchange?.flushRequest(&shared)
  }

  /// Whether the next part of a request can be handled. A client that does not read gets no further
  /// responses.
  private var takesMore: Bool { exchange?.takesParts ?? !isCongested }

  /// Handles the next part of a request, or returns that it has not arrived yet.
  private func takeNext(_ shared: inout HTTPWorkerState) throws(HTTPError) -> Bool {
    if let exchange {
      guard let part = try parser.nextOfBody() else { return false }
      exchange.take(part, &shared)
    } else {
      guard let head = try parser.nextHead() else { return false }
      // The end of the body needs no more bytes, and the exchange already knows it.
      if head.framing == .none { _ = try parser.nextOfBody() }
      try begin(head, &shared)
    }
    return true
  }

  private func pause(_ pauses: Bool, _ shared: inout HTTPWorkerState) {
    guard pauses != isPaused else { return }
    isPaused = pauses
    heardAt = shared.now.monotonic
    shared.effects.links.append(pauses ? .pause(id) : .resume(id))
  }

  private func begin(
    _ head: consuming HTTPRequestHead, _ shared: inout HTTPWorkerState
  ) throws(HTTPError) {
    let isTrusted = shared.settings.forwarding.trusts(host)
    let speaksFor =
      isTrusted ? head.fields.client(behind: shared.settings.forwarding.trustedProxies) : nil
    let route: RoutedRequest
    do throws(HTTPError) {
      route = try RoutedRequest(head, of: id, from: host, speaksFor: speaksFor, shared)
      if head.framing != .none {
        try parser.limitBody(of: head, to: route.destination.bodyBytesMax)
      }
    } catch {
      return refuse(error, head: copy head, speaksFor: speaksFor, &shared)
    }
    let sent = try ForwardedRequest(
      head, from: &forwarding, isTrusted: isTrusted,
      sendsVia: shared.settings.forwarding.sendsVia)
    if let speaksFor, shared.isCrowded(speaksFor) {
      return refuse(.tooManyConnections, head: sent.head, speaksFor: speaksFor, &shared)
    }
    requests += 1
    let now = shared.now.monotonic
    let reuse = shared.settings.limits.clientReuse
    let isLast = !reuse.allowsMore(after: requests, openedAt: acceptedAt, now: now)
    let exchange = Exchange(sent, route, isLast: isLast, now: now)
    self.exchange = exchange
    take(exchange.begin(&shared), &shared)
  }

  /// Moves a queued request to the route that new settings give it, or refuses it as they would.
  func reroute(_ shared: inout HTTPWorkerState) {
    guard let exchange, case .queued = exchange.stage else { return }
    do throws(HTTPError) {
      let route = try RoutedRequest(
        exchange.sent.head, of: id, from: host, speaksFor: exchange.route.speaksFor, shared)
      // An earlier attempt may have read a part of the body.
      if !exchange.isComplete, exchange.figures.attempts == 0 {
        try parser.limitBody(of: exchange.sent.head, to: route.destination.bodyBytesMax)
      }
      shared.queues.remove(exchange)
      exchange.route = route
      shared.queues.add(exchange)
    } catch {
      continueAfter(.refused(exchange.refusal(instead: error, shared)), &shared)
    }
  }

  // MARK: Responses

  /// Goes on after a step that no event of a connection has caused.
  func continueAfter(_ step: Exchange.Step, _ shared: inout HTTPWorkerState) {
    take(step, &shared)
    proceed(&shared)
  }

  private func take(_ step: Exchange.Step, _ shared: inout HTTPWorkerState) {
    switch step {
    case .goesOn: return
    case .over(let keepsAlive):
      record(&shared)
      if !keepsAlive { return close(&shared) }
    case .refused(let error):
      refuse(error, &shared)
    case .brokenOff:
      // A regular end would look like the end of the response.
      let aborts = exchange?.endsWithConnection ?? false
      record(&shared)
      return close(aborts: aborts, &shared)
    }
    since = shared.now.monotonic
    isBetweenRequests = parser.isBetweenRequests
  }

  /// Sends an error that the proxy makes itself.
  ///
  /// - Parameter head: that of a request which has no exchange yet.
  func refuse(
    _ error: HTTPError, head: HTTPRequestHead? = nil, speaksFor: String? = nil,
    _ shared: inout HTTPWorkerState
  ) {
    // A response that has begun can only end with the connection.
    if case .answering? = exchange?.stage {
      exchange?.abandon(&shared)
      record(&shared)
      return close(&shared)
    }
    let keepsAlive = exchange.map { $0.isComplete && $0.keepsAlive } ?? false
    let isForHEAD: Bool = exchange?.isForHEAD ?? (head?.method == "HEAD")
    let sentBytes: Int = isForHEAD ? 0 : error.body.count
    if exchange == nil {
      var record: AccessRecord = AccessRecord(head, from: address, speaksFor: speaksFor)
      record.sentBytes = sentBytes
      shared.record(record, refusedWith: error)
    }
    var writer = HTTPWriter()
    writer.write(
      error.dated(shared.now), isForHEAD: isForHEAD, keepsAlive: keepsAlive && !shared.isDraining)
    shared.send(writer.takeBytes(), on: id)
    shared.refusals[error.status, default: 0] += 1
    exchange?.abandon(&shared)
    exchange?.status = error.status
    exchange?.figures.sentBytes = sentBytes
    record(problem: error, &shared)
    if !keepsAlive || shared.isDraining { close(&shared) }
  }

  /// Records the finished request, whatever its outcome.
  ///
  /// - Parameter problem: the error that the proxy answered with.
  private func record(problem: HTTPError? = nil, _ shared: inout HTTPWorkerState) {
    guard let exchange = exchange.take() else { return }
    presence = PresenceCheck()
    if let host = exchange.route.speaksFor { shared.counts.leave(host) }
    guard shared.settings.recordsRequests else { return }
    shared.effects.records.append(exchange.record(of: address, problem: problem, shared.now))
  }

  private func close(aborts: Bool = false, _ shared: inout HTTPWorkerState) {
    if isOver { return }
    isOver = true
    exchange?.abandon(&shared)
    record(&shared)
    shared.effects.links.append(aborts ? .abort(id) : .close(id))
  }

  // MARK: Time

  func setTimer(_ shared: inout HTTPWorkerState) {
    let timeouts = shared.settings.timeouts
    let deadline: UInt64
    if let exchange {
      deadline = min(
        exchange.deadline(isClientCongested: isCongested), min(leftAt, presence.deadline))
    } else if isBetweenRequests {
      let drain = min(shared.idleGrace, timeouts.keepAlive)
      deadline = since + (shared.isDraining ? drain : timeouts.keepAlive)
    } else {
      deadline = since + timeouts.head
    }
    shared.timers.set(&timer, of: id, at: deadline)
  }

  /// When a client that may have left counts as gone, in monotonic nanoseconds. While its response
  /// flows, sending shows whether it is there; a pause would hide that.
  private var leftAt: UInt64 {
    guard mayHaveLeft, !isCongested, let exchange, case .answering = exchange.stage else {
      return .max
    }
    return exchange.since + exchange.timeouts.halfClose
  }

  func timedOut(_ shared: inout HTTPWorkerState) {
    if leftAt <= shared.now.monotonic {
      close(aborts: exchange?.endsWithConnection ?? false, &shared)
    } else if presence.deadline <= shared.now.monotonic {
      endPresenceCheck(&shared)
    } else if let step = exchange?.timedOut(&shared) {
      continueAfter(step, &shared)
    } else if parser.isBetweenRequests {
      // The client would take a response now for that to a request which it is just sending.
      close(&shared)
    } else {
      refuse(
        HTTPError(status: 408, code: "tooSlow", message: "the request did not arrive completely"),
        &shared)
    }
  }
}
