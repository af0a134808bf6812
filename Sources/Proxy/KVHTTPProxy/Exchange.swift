import KVBalancing
import KVBasics
import KVHTTP
import KVLinks
import KVProxy

/// The attempts to have one request answered.
struct Tries: Sendable {
  /// Backends that are not tried again for this request.
  var failed: [BackendAddress] = []
  var budget = AttemptBudget()
  /// Whether a backend may have carried out the request.
  var wasSeen = false
  /// Whether a backend was already blamed for this request. A request that fails everywhere is
  /// probably itself at fault, and must not get all backends suspended.
  var isCounted = false
  /// Whether the backend that the request's cookie names could not be connected to.
  var isStickyUnreachable = false
  var lastFailure: FailureReason?
  /// The reason of the latest failure in words.
  var problem: String?
  /// The backend that was tried last.
  var last: HTTPBackend?
}

/// What the access log says about sizes and times.
struct ExchangeFigures: Sendable {
  /// The number of attempts, at all backends.
  var attempts = 0
  /// Bytes of bodies.
  var receivedBytes = 0
  var sentBytes = 0
  /// Nanoseconds until the head of the response arrived.
  var firstByteTook: UInt64 = 0
  /// Nanoseconds in the queue.
  var queueTook: UInt64 = 0
}

/// One request of a client, from its head until the response is sent, with all backends that are
/// tried.
///
/// ``take(_:_:)`` takes the request's body, ``receive(_:_:)`` a backend's bytes. A ``Step`` says
/// what the client's connection has to do next. This is a class, because a value of this size would
/// be copied several times.
final class Exchange: @unchecked Sendable {
  /// What the client's connection has to do next.
  enum Step {
    case goesOn
    /// The response has been sent, or both sides of a tunnel have ended.
    case over(keepsAlive: Bool)
    /// No response has begun, and the client gets this error.
    ///
    /// Indirect, because this is rare, and otherwise each step would be as large.
    indirect case refused(HTTPError)
    /// The response broke off after it had begun.
    case brokenOff
  }

  enum Stage {
    /// Waits in its pool's queue for room at a backend.
    case queued
    /// Waits a moment before the next attempt at the same backend.
    case waiting(HTTPBackend)
    case connecting
    /// The request is being sent, or has been sent.
    case asked
    case answering
    case tunnel
  }

  @exclusivity(unchecked) var route: RoutedRequest
  /// The request as backends get it.
  let sent: ForwardedRequest
  let version: HTTPVersion
  let keepsAlive: Bool
  /// Whether the request has the same effect when it is carried out twice.
  let isIdempotent: Bool
  let isUpgrade: Bool
  /// Whether this is a HEAD request, whose response has no body.
  let isForHEAD: Bool

  @exclusivity(unchecked) var stage = Stage.asked
  /// When the request began, when this attempt began, and when something was last sent or received,
  /// in monotonic nanoseconds.
  let beganAt: UInt64
  @exclusivity(unchecked) var askedAt: UInt64 = 0
  @exclusivity(unchecked) var since: UInt64 = 0

  // The request.
  @exclusivity(unchecked) var request = HTTPWriter()
  @exclusivity(unchecked) var isComplete = false
  @exclusivity(unchecked) var trailers = HTTPFields()
  /// The part of the body that was sent, for another attempt; `nil`: too much to keep.
  @exclusivity(unchecked) var keptBody: [UInt8]? = []

  // The backend that handles the request.
  @exclusivity(unchecked) var backend: BackendConnection?
  @exclusivity(unchecked) var tries = Tries()

  // The response.
  @exclusivity(unchecked) var response = HTTPWriter()
  @exclusivity(unchecked) var closesClient = false
  /// Whether the response ends when the client's connection ends.
  @exclusivity(unchecked) var endsWithConnection = false
  /// The time from sending the request to the head of its response, in nanoseconds.
  @exclusivity(unchecked) var answerTook: UInt64?
  @exclusivity(unchecked) var keepsBackendFor: UInt64?
  @exclusivity(unchecked) var status = 0
  @exclusivity(unchecked) var figures = ExchangeFigures()

  /// - Parameter isLast: the client's connection must close after this request.
  init(_ sent: ForwardedRequest, _ route: consuming RoutedRequest, isLast: Bool, now: UInt64) {
    self.route = route
    version = sent.head.version
    keepsAlive = sent.head.keepsAlive && !isLast
    isIdempotent =
      switch sent.head.method {
      case "GET", "HEAD", "OPTIONS", "PUT", "DELETE": true
      default: false
      }
    isUpgrade = sent.upgrade != nil
    isForHEAD = sent.head.method == "HEAD"
    isComplete = sent.head.framing == .none
    self.sent = sent
    beganAt = now
    since = now
  }

  var client: ConnectionID { route.client }
  var timeouts: HTTPProxyTimeouts { route.destination.timeouts }

  // MARK: Attempts

  /// - Parameter isFresh: requires a new connection instead of a kept one.
  func ask(_ chosen: HTTPBackend, isFresh: Bool = false, _ shared: inout HTTPWorkerState) {
    let now = shared.now.monotonic
    figures.attempts += 1
    tries.last = chosen
    askedAt = now
    since = now
    let limits = shared.settings.limits.messages
    // A request that must not be carried out twice needs a connection that certainly works.
    let proven = isIdempotent ? 0 : now - min(now, Self.provenNanoseconds)
    let connection: BackendConnection
    if !isFresh, !isUpgrade,
      let kept = shared.backends.takeIdle(chosen, answeredSince: proven)
    {
      kept.begin(for: client, limits: limits)
      connection = kept
      stage = .asked
    } else {
      connection = shared.backends.open(chosen, for: client, limits: limits, now: now)
      shared.effects.links.append(.connect(connection.id, chosen.address.text))
      stage = .connecting
    }
    connection.parser.isForHEAD = isForHEAD
    backend = connection
    request = HTTPWriter()
    sent.write(to: &request, host: host(of: chosen, shared))
    if let keptBody { request.write(body: keptBody) }
    if isComplete { request.end(trailers: trailers) }
    flushRequest(&shared)
  }

  /// The `Host` for this backend; `nil`: the one that the client sent.
  private func host(of backend: HTTPBackend, _ shared: HTTPWorkerState) -> String? {
    // HTTP/1.0 does not require `Host`, but the proxy sends HTTP/1.1, which does.
    let isNamed = version == .http11 || sent.head.fields.contains(.host)
    let isReplaced = shared.backends.pools[route.pool].settings.sendsBackendAsHost
    return isNamed && !isReplaced ? nil : backend.address.text
  }

  /// For so long after its last response a kept connection is assumed to be still open.
  private static let provenNanoseconds: UInt64 = 1_000_000_000

  /// The backend has accepted the connection.
  func connected(_ shared: inout HTTPWorkerState) {
    guard case .connecting = stage else { return }
    backend?.isOpen = true
    stage = .asked
    since = shared.now.monotonic
  }

  static let largeBytesMin = 4 << 10

  // MARK: The request

  /// Whether the next part of the request can be sent.
  var takesParts: Bool {
    if isComplete { return false }
    if case .tunnel = stage { return false }
    return backend.map { $0.isOpen && !$0.isCongested } ?? false
  }

  /// Takes the next part of the request's body.
  func take(_ part: HTTPBodyPart, _ shared: inout HTTPWorkerState) {
    since = shared.now.monotonic
    switch part {
    case .bytes(let bytes):
      if isIdempotent, let count = keptBody?.count,
        count + bytes.count <= shared.settings.limits.keptBodyBytesMax
      {
        keptBody?.append(contentsOf: bytes)
      } else {
        keptBody = nil
      }
      figures.receivedBytes += bytes.count
      // Bytes that are alone in the writer are passed on without a copy.
      if bytes.count >= Self.largeBytesMin { flushRequest(&shared) }
      request.write(body: bytes)
    case .end(let trailers):
      isComplete = true
      self.trailers = trailers
      request.end(trailers: trailers)
    }
  }

  func flushRequest(_ shared: inout HTTPWorkerState) {
    guard let id = backend?.id else { return }
    shared.send(request.takeBytes(), on: id)
  }

  // MARK: Time

  /// When ``timedOut(_:)`` must be called, in monotonic nanoseconds.
  func deadline(isClientCongested: Bool) -> UInt64 {
    switch stage {
    case .queued: since + timeouts.queue
    case .waiting: since + AttemptBudget.pause
    case .connecting: since + timeouts.connect
    // No timeout while the client does not read: the proxy does not read from the backend then, and
    // the loop closes clients that never read.
    case .asked where isClientCongested, .answering where isClientCongested: .max
    case .asked: since + (isComplete ? timeouts.firstByte : timeouts.body)
    case .answering: since + timeouts.answer
    case .tunnel: since + timeouts.tunnel
    }
  }

  func timedOut(_ shared: inout HTTPWorkerState) -> Step {
    switch stage {
    // A suspension may have ended in the meantime, which is no event.
    case .queued: return resume(&shared) ?? .refused(refusal(instead: .queueTimeout, shared))
    case .waiting(let backend):
      ask(backend, &shared)
      return .goesOn
    case .tunnel:
      return fail(.timeout, &shared)
    case .asked where !isComplete && backend?.isCongested != true:
      abandon(&shared)
      return .refused(
        HTTPError(status: 408, code: "tooSlow", message: "the request did not arrive completely"))
    case .connecting, .asked, .answering: return fail(.timeout, &shared)
    }
  }

  /// The record of this request for the access log.
  ///
  /// - Parameters:
  ///   - address: the client's address and port.
  ///   - problem: the error that the proxy answered with.
  func record(of address: String, problem: HTTPError?, _ now: Moment) -> AccessRecord {
    var record = AccessRecord(sent.head, from: address, speaksFor: route.speaksFor)
    record.status = status
    record.backend = tries.last?.address
    record.attempts = figures.attempts
    record.receivedBytes = figures.receivedBytes
    record.sentBytes = figures.sentBytes
    record.firstByteTook = figures.firstByteTook
    record.queueTook = figures.queueTook
    record.problem = problem?.code
    record.detail = tries.problem ?? problem?.message
    record.took = now.monotonic - min(beganAt, now.monotonic)
    record.beganAt = now.wall - min(record.took / nanosecondsPerMillisecond, now.wall)
    return record
  }
}
