import KVHTTP
import KVLinks
import KVProxy

/// A connection to a backend. It handles requests one after the other, each for one client.
///
/// This is a class, because the backends and the exchange both refer to it, and a value would be
/// copied several times a request.
final class BackendConnection: @unchecked Sendable {
  let id: ConnectionID
  let backend: HTTPBackend
  /// In monotonic nanoseconds.
  let openedAt: UInt64
  /// The client whose request it handles; `nil`: it is idle.
  @exclusivity(unchecked) private(set) var client: ConnectionID?
  /// The number of its requests, including the active one.
  @exclusivity(unchecked) private(set) var requests = 1
  /// Whether the backend has accepted the connection, so that it may have read what was sent.
  @exclusivity(unchecked) var isOpen = false
  @exclusivity(unchecked) var parser: HTTPResponseParser
  /// Whether any bytes of this response have arrived.
  @exclusivity(unchecked) var hasAnswered = false
  /// Whether the backend reads more slowly than the proxy sends.
  @exclusivity(unchecked) var isCongested = false
  /// Whether the proxy has stopped reading from the backend, because the client does not read.
  @exclusivity(unchecked) var isPaused = false
  /// Whether the backend has ended its direction of the connection.
  @exclusivity(unchecked) var isFinished = false
  /// Whether the backend's name now resolves to another address, so that this request is the last.
  @exclusivity(unchecked) var isOutdated = false
  /// The time of its last response, in monotonic nanoseconds.
  @exclusivity(unchecked) private(set) var answeredAt: UInt64 = 0
  /// For the time that it may be idle.
  @exclusivity(unchecked) var timer = Timers.Timer()

  init(
    _ id: ConnectionID, _ backend: HTTPBackend, for client: ConnectionID, limits: HTTPLimits,
    now: UInt64
  ) {
    openedAt = now
    self.id = id
    self.backend = backend
    self.client = client
    parser = HTTPResponseParser(limits: limits)
  }

  /// Whether the connection has answered earlier requests.
  var isKept: Bool { requests > 1 }

  /// Begins another request on the idle connection.
  func begin(for client: ConnectionID, limits: HTTPLimits) {
    self.client = client
    requests += 1
    hasAnswered = false
    isCongested = false
    isPaused = false
    parser.limits = limits
  }

  /// The response is complete.
  func rest(since now: UInt64) {
    client = nil
    answeredAt = now
  }
}
