import KVAccess
import KVBasics
import KVHTTP
import KVProxy

/// The settings of an HTTP proxy, checked and complete. All workers have the same ones, and can get
/// new ones while they serve.
package struct HTTPProxySettings: Hashable, Sendable {
  /// The pools of backends, with unique names.
  package var pools: [PoolSettings]
  /// Which pool gets a request. Without routes the first pool gets all requests.
  package var routes: [Route] = []
  package var timeouts = HTTPProxyTimeouts()
  package var limits = HTTPProxyLimits()
  /// The fields that tell backends about clients and this proxy.
  package var forwarding = ForwardingSettings()
  /// Whether each finished request is reported as an ``AccessRecord``.
  package var recordsRequests = false

  package init(pools: [PoolSettings]) { self.pools = pools }

  /// The longest time that any request may wait for a backend to accept a connection, in
  /// nanoseconds.
  package var longestConnectTimeout: UInt64 {
    (pools.map(\.overrides) + routes.map(\.overrides)).reduce(timeouts.connect) {
      max($0, $1.connect ?? 0)
    }
  }
}

/// The requests that go to a pool. If several routes match, the longest host wins, then the longest
/// path.
package struct Route: Hashable, Sendable {
  /// The host in lower case without a port: `example.org`; `*.example.org` for all names below it;
  /// empty for any host.
  package var host = ""
  /// The beginning of the decoded path, up to its end or a slash; `/` matches all.
  package var path = "/"
  /// The name of the pool.
  package var pool: String
  /// They take precedence over those of the pool.
  package var overrides = RequestOverrides()

  package init(host: String = "", path: String = "/", pool: String) {
    self.host = host
    self.path = path
    self.pool = pool
  }
}

/// Timeouts in nanoseconds.
package struct HTTPProxyTimeouts: Hashable, Sendable {
  /// For the whole head of a request; then the client gets 408.
  package var head: UInt64 = 30_000_000_000
  /// For a pause within a request's body; then the client gets 408.
  package var body: UInt64 = 60_000_000_000
  /// For a request to wait while its backends are full; then the client gets 503. 0: it does not
  /// wait.
  package var queue: UInt64 = 10_000_000_000
  /// For a backend to accept a connection.
  package var connect: UInt64 = 5_000_000_000
  /// For the head of the response after the request was sent; then the client gets 504.
  package var firstByte: UInt64 = 60_000_000_000
  /// For a pause within a response.
  package var answer: UInt64 = 60_000_000_000
  /// For the next request on a client's connection.
  package var keepAlive: UInt64 = 75_000_000_000
  /// For silence in a tunnel.
  package var tunnel: UInt64 = 3_600_000_000_000
  /// For an idle connection to a backend.
  package var keptBackend: UInt64 = 55_000_000_000
  /// For all attempts to send one request to a backend.
  package var tries: UInt64 = 10_000_000_000
  /// For a client to end its direction of the connection after its last bytes, and still get its
  /// response. If it does so later, it has left.
  package var halfClose: UInt64 = 250_000_000

  package init() {}
}

/// Limits for sizes and numbers.
package struct HTTPProxyLimits: Hashable, Sendable {
  /// Limits of one message. Bodies are unlimited by default.
  package var messages: HTTPLimits = {
    var limits = HTTPLimits.standard
    limits.bodyBytesMax = .max
    return limits
  }()
  /// The most client connections from one address to one worker; 0: no limit.
  package var connectionsPerAddressMax = 0
  /// How many bytes of a request's body are kept, so that they can be sent again.
  package var keptBodyBytesMax = 64 << 10
  /// The most requests that wait in the queue of one pool in one worker.
  package var queuedMax = 1_000
  /// How long connections of clients, and those to backends, are used for more requests.
  package var clientReuse = ReuseLimits()
  package var backendReuse = ReuseLimits()

  package init() {}
}

/// When a connection is no longer kept for another request. Active requests are never interrupted.
package struct ReuseLimits: Hashable, Sendable {
  /// The most requests on one connection; 0: no limit.
  package var requestsMax = 0
  /// The longest time since the connection was opened, in nanoseconds; 0: no limit.
  package var ageMax: UInt64 = 0

  package init() {}

  /// When a connection becomes too old, in monotonic nanoseconds.
  func end(openedAt: UInt64) -> UInt64 { ageMax == 0 ? .max : openedAt.addingClamped(ageMax) }

  /// Whether a connection that has had so many requests may get another.
  func allowsMore(after requests: Int, openedAt: UInt64, now: UInt64) -> Bool {
    (requestsMax == 0 || requests < requestsMax) && now < end(openedAt: openedAt)
  }
}

/// Which fields tell backends about clients and this proxy.
package struct ForwardingSettings: Hashable, Sendable {
  /// Proxies whose statements about their clients are trusted.
  package var trustedProxies: [AddressRange] = []
  /// Whether requests get a `Via` field. Some servers do not compress responses to requests with
  /// it.
  package var sendsVia = true
  /// Whether new clients connect by TLS.
  package var clientsUseTLS = false

  package init() {}

  /// Whether this address belongs to a trusted proxy.
  /// - Parameter host: an address without a port.
  func trusts(_ host: String) -> Bool { trustedProxies.contains { $0.contains(host) } }
}
