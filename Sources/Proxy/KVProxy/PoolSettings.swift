import KVBalancing

/// Backends that are interchangeable, and the rule by which one is chosen.
package struct PoolSettings: Hashable, Sendable {
  package var name: String
  package var balance = Balance.weighted
  /// The backends, each address only once.
  package var backends: [Backend]
  /// Response statuses that count as failures of the backend, such as 503. Clients still get these
  /// responses.
  package var failsOn: [Int] = []
  /// Response statuses after which GET and HEAD are tried at another backend, such as 503.
  package var retriesOn: [Int] = []
  /// The cookie that keeps a client at its backend; `nil`: the proxy sets none.
  package var stickyCookie: CookieSettings?
  package var overrides = RequestOverrides()
  /// The health checks; `nil`: only failed requests show that a backend is down.
  package var check: CheckSettings? = CheckSettings()
  /// Whether requests get the backend's address as `Host`, instead of the host that the client
  /// sent.
  package var sendsBackendAsHost = false

  package init(name: String, backends: [Backend]) {
    self.name = name
    self.backends = backends
  }
}

/// The name and attributes of a sticky cookie.
package struct CookieSettings: Hashable, Sendable {
  package var name: String
  /// The value of `SameSite`; `nil`: the cookie has no such attribute.
  package var sameSite: String?
  /// Whether it has `Secure`; `nil`: if the client uses TLS.
  package var isSecure: Bool?

  package init(name: String) { self.name = name }
}

/// The timeouts, in nanoseconds, and the body limit of one HTTP pool or route; `nil`: the more
/// general setting applies.
package struct RequestOverrides: Hashable, Sendable {
  package var body: UInt64?
  package var queue: UInt64?
  package var connect: UInt64?
  package var firstByte: UInt64?
  package var answer: UInt64?
  package var tunnel: UInt64?
  package var tries: UInt64?
  package var bodyBytesMax: Int?

  package init() {}
}

/// How a backend is chosen from a pool.
package enum Balance: Hashable, Sendable {
  /// Each backend in turn, as many times in a row as its weight.
  case roundRobin
  /// Each backend in turn by weight, evenly mixed.
  case weighted
  case leastConnections
  case random
  /// Each backend in turn, by weights that follow response times and active requests.
  case responseTime
  /// A fixed backend for each key. Adding or removing a backend changes that of most keys.
  case hash(HashKey)
  /// A fixed backend for each key. Adding or removing a backend changes that of few keys.
  case consistentHash(HashKey)
}

/// The part of a request that is hashed. Requests without it are distributed by weight.
package enum HashKey: Hashable, Sendable {
  /// The client's address, without its port.
  case address
  case header(String)
  case cookie(String)
  /// The value of one argument of the query.
  case query(String)
  /// Path and query.
  case target
}

/// How the backends of a pool are checked.
package struct CheckSettings: Hashable, Sendable {
  /// The path that checks request. A backend is healthy if it answers with 200 to 399, or, for `/`,
  /// where many servers have no page, with any status below 500.
  package var path = "/"
  /// The `Host` of checks, with or without a port; `nil`: the backend's address.
  package var host: String?
  /// The header field in which backends report their weight; `nil`: they do not.
  package var weightField: String?
  /// The PROXY header that is sent first, if backends require one on every connection.
  package var proxyHeader: ProxyHeader.Version?
  /// The time between two checks of one backend, in nanoseconds.
  package var interval: UInt64 = 10_000_000_000
  /// How long a whole check may take, in nanoseconds; less than the interval.
  package var timeout: UInt64 = 5_000_000_000
  package var thresholds = HealthThresholds(successes: 2, failures: 3)

  package init() {}
}
