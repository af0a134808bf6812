import KVSettings

/// The settings of `shardkv-proxy http`.
package enum HTTPTable {
  package static let table = SettingsTable(
    program: SharedTable.program, sections: sections,
    settings: (server + proxy + SharedTable.health + health + timeouts + limits
      + SharedTable.access + access + SharedTable.clientTLS + SharedTable.backendTLS
      + SharedTable.admin + log + lists).map(
        \.ofProxy),
    rules: [SharedTable.checkRule, SharedTable.modeRule("http")])

  private static let server = SharedTable.server(
    listen: "127.0.0.1:8080",
    timeout: "How long the proxy waits for more of a request or response, unless [timeouts] sets "
      + "another limit.", drain: "8s")

  private static let sections = [
    SettingsSection("server", "The port for clients."),
    SettingsSection("proxy", "How requests are forwarded."),
    SettingsSection("health", "Health checks of the backends."),
    SettingsSection("timeouts", "Time limits."),
    SettingsSection("limits", "Sizes and numbers that are allowed at most."),
    SettingsSection("access", "Which clients may connect, and which proxies are trusted."),
    SharedTable.tlsSection,
    SettingsSection("admin", "The port for operators and Prometheus."),
    SettingsSection("log", "The log, and records of requests."),
  ]

  private static let proxy =
    [
      SharedTable.mode("http"),
      balance, hashKey, stickyCookie, cookieSameSite, cookieSecure, failOn, retryOn,
      Setting(
        "backend-as-host", in: "proxy", .toggle,
        help: "Send the backend's address in the Host field, instead of the host that the client "
          + "requested."),
      Setting(
        "via", in: "proxy", .toggle, default: "true",
        help: "Add a Via field to requests. Some servers do not compress responses to requests "
          + "with this field."),
    ]

  private static let balance = Setting(
    "balance", in: "proxy",
    .choice([
      "weighted", "round-robin", "least-connections", "random", "response-time", "hash",
      "consistent-hash",
    ]),
    default: "weighted", example: "least-connections",
    help: "How a backend is chosen: weighted and round-robin take turns, weighted evenly mixed; "
      + "response-time prefers fast backends; hash and consistent-hash always choose the same "
      + "backend for the same hash-key, consistent-hash for most keys even when backends are "
      + "added or removed.")

  private static let hashKey = Setting(
    "hash-key", in: "proxy", .text, value: "KEY", default: "address", example: "cookie:session",
    help: "The part of a request that is hashed: address (the client's), target (path and "
      + "query), query:NAME (one argument of the query), header:NAME or cookie:NAME.")

  private static let stickyCookie = Setting(
    "sticky-cookie", in: "proxy", .text, value: "NAME", example: "backend",
    help: "Set a cookie with this name, which keeps a client at its backend for as long as that "
      + "is healthy; off: none. A pool that has no name of its own for it uses NAME-POOL. Default: "
      + "no cookie.")

  private static let cookieSameSite: Setting = Setting(
    "sticky-cookie-same-site", in: "proxy", .choice(["off", "Lax", "Strict", "None"]),
    default: "off", example: "Lax",
    help: "The SameSite attribute of the sticky cookie; off: it has none. Pages that other sites "
      + "embed need None.")

  private static let cookieSecure: Setting = Setting(
    "sticky-cookie-secure", in: "proxy", .choice(["auto", "always", "never"]), default: "auto",
    example: "always",
    help: "When the sticky cookie has the Secure attribute; auto: if the client uses TLS, to this "
      + "proxy or to a trusted one, and with SameSite=None.")

  private static let retryOn = Setting(
    "retry-on", in: "proxy", .texts("STATUS"), example: "502,503,504",
    help: "Response statuses after which GET and HEAD are tried at another backend, three backends "
      + "at most. The client gets the last response.")

  private static let failOn = Setting(
    "fail-on", in: "proxy", .texts("STATUS"), example: "503",
    help: "Response statuses that count as failures of the backend. Clients still get these "
      + "responses, unless retry-on names them.")

  private static let health = [
    Setting(
      "health-path", in: "health", .text, value: "PATH", default: "/", example: "/healthz",
      help: "The path that health checks request. A backend is healthy if it answers with 200 to "
        + "399, or, for the path /, with any status below 500."),
    Setting(
      "health-host", in: "health", .text, value: "NAME", example: "example.org",
      help:
        "The Host field of health checks, for backends that accept only their own names. Default: "
        + "the backend's address."),
    Setting(
      "health-weight-header", in: "health", .text, value: "NAME", example: "X-Weight",
      help: "The header field in which backends report their own weight, from 0 to 65535, when "
        + "they answer a health check. It replaces the weight in the settings, unless that is 0."),
  ]

  private static let timeouts = [
    timeout("head", "30s", "Time limit for the request line and all header fields of a request."),
    timeout("body", nil, "Longest pause while a request body arrives."),
    timeout(
      "queue", "10s",
      "How long a request waits while its backends have reached max-connections; 0s: it gets 503 "
        + "at once.", least: 0),
    timeout("connect", "5s", "Time limit for a backend to accept a connection."),
    timeout("first-byte", nil, "Time limit for a backend to begin its response."),
    timeout("answer", nil, "Longest pause while a response arrives."),
    timeout("keep-alive", "75s", "How long an idle client connection stays open."),
    timeout("tunnel", "1h", "Longest silence in a tunnel, such as a WebSocket."),
    timeout(
      "kept-backend", "55s",
      "How long an idle connection to a backend is kept for more requests."),
    timeout("tries", "10s", "Time limit for all attempts to send one request to a backend."),
    timeout(
      "half-close", "250ms",
      "A client that ends its direction of the connection within this time after its request "
        + "still gets the response. If it does so later, it has left, and the proxy closes the "
        + "connection to the backend.", least: 0),
  ]

  /// - Parameter least: the shortest time that is allowed, in milliseconds.
  static func timeout(
    _ key: String, _ fallback: String?, _ help: String, least: UInt64 = 1
  ) -> Setting {
    Setting(
      "\(key)-timeout", in: "timeouts", key: key, .duration(least...365 * 86_400_000),
      default: fallback, example: "60s",
      help: fallback == nil ? help + " Default: connection-timeout." : help
    ).also("\(key)-timeout")
  }

  private static let limits = [
    Setting(
      "line-bytes", in: "limits", .bytes(256...1 << 20), default: "8KiB",
      help: "Longest first line of a request or response."),
    Setting(
      "field-bytes", in: "limits", .bytes(1_024...16 << 20), default: "32KiB",
      help: "Largest size of all header fields of a message together."),
    Setting(
      "fields", in: "limits", .count(8...100_000), default: "200",
      help: "Most header fields in one message."),
    Setting(
      "body-bytes", in: "limits", .bytes(0...1 << 50), example: "10MiB",
      help: "Largest request body; 0: no limit. Default: no limit."),
    Setting(
      "kept-body-bytes", in: "limits", .bytes(0...64 << 20), default: "64KiB",
      help: "How much of a request body the proxy keeps, so that it can send the request to "
        + "another backend."),
    Setting(
      "queued-requests", in: "limits", .count(1...100_000), default: "1000",
      help: "Most requests that wait for the backends of one pool in one thread; further ones get "
        + "503."),
    Setting(
      "keep-alive-requests", in: "limits", .count(0...1_000_000_000), default: "0",
      help: "Most requests on one client connection; 0: no limit."),
    Setting(
      "keep-alive-age", in: "limits", .duration(0...365 * 86_400_000), default: "0s",
      help: "A client connection that is older than this closes after its next request; 0s: no "
        + "limit."),
    Setting(
      "kept-backend-requests", in: "limits", .count(0...1_000_000_000), default: "0",
      help: "Most requests on one connection to a backend; 0: no limit."),
    Setting(
      "kept-backend-age", in: "limits", .duration(0...365 * 86_400_000), default: "0s",
      help: "A connection to a backend that is older than this gets no more requests; 0s: no "
        + "limit."),
  ]

  /// The names of the settings that a pool or a route can override.
  private static let overridable: Set = [
    "body-timeout", "queue-timeout", "connect-timeout", "first-byte-timeout", "answer-timeout",
    "tunnel-timeout", "tries-timeout", "body-bytes",
  ]

  /// - Parameter fallback: where the value comes from if the element has none, in words.
  private static func overrides(in section: String, fallback: String) -> [Setting] {
    (timeouts + limits).filter { overridable.contains($0.name) }.map { general in
      var own = general.moved(to: section).inSeconds
      own.example = general.fallback ?? general.example
      own.help = "\(general.help.split(separator: " Default: ")[0]) Default: \(fallback)."
      return own
    }
  }

  private static let access = [
    Setting(
      "trusted-proxies", in: "access", .ranges, example: "10.0.0.1",
      help: "Proxies whose X-Forwarded-For, X-Forwarded-Proto and Forwarded fields are trusted.")
  ]

  private static let log = SharedTable.log(record: "request") + [slowRequest]

  static let slowRequest = Setting(
    "slow-request", in: "log", key: "slow-request", .duration(0...86_400_000), default: "0s",
    help: "Log requests that take at least this long, one per second at most; 0s: none.")

  // Settings with several elements: lists of tables.

  private static let lists = [
    Setting(
      "backends", in: "proxy", .tables(SettingTables(backend, typed: ["address", "weight"])),
      example: "127.0.0.1:9001=3",
      help: "The servers that get the requests. If they need only addresses and weights, write a "
        + "list before all sections: backends = [\"10.0.0.1:9001=3\", \"10.0.0.2:9001\"]"
    ).also("backend"),
    Setting(
      "pools", in: "proxy", .tables(SettingTables(pool)),
      help: "More groups of backends, for the routes that name them. Settings that a pool does not "
        + "have come from the other sections."
    ).also("pool"),
    Setting(
      "routes", in: "proxy", .tables(SettingTables(route)),
      help: "Which requests go to which pool; requests that match no route go to the backends "
        + "outside of all pools. If several routes match, the longest host wins, then the longest "
        + "path."
    ).also("route"),
  ]

  static let backend = [
    Setting(
      "address", in: "backends", .text, value: "URL", example: "127.0.0.1:9001",
      help: "HOST:PORT or http://HOST:PORT; https://HOST:PORT, or https:// and only a name, for "
        + "TLS."
    ).also("url", "addr", "server"),
    Setting(
      "weight", in: "backends", .count(0...65_535), default: "1",
      help: "The backend's share of the requests, relative to the others; 0: it gets no new "
        + "clients."),
    Setting(
      "backup", in: "backends", .toggle,
      help: "Use this backend only while no other is available."),
    Setting(
      "max-fails", in: "backends", .count(0...1_000), default: "1",
      help: "Failed requests within fail-timeout that suspend the backend; 0: it is never "
        + "suspended."),
    Setting(
      "fail-timeout", in: "backends", .duration(1...86_400_000), default: "10s",
      help: "How long the backend is suspended, and the period in which its failures are counted."
    ).inSeconds,
    Setting(
      "max-connections", in: "backends", .count(0...1_000_000), default: "0",
      help: "Most concurrent requests to this backend; 0: no limit. While all backends are "
        + "full, requests wait for up to queue-timeout."),
  ]

  private static let pool =
    [
      Setting(
        "name", in: "pools", .text, value: "NAME", example: "api",
        help: "The name by which routes refer to this pool."),
      Setting(
        "backends", in: "pools", .tables(SettingTables(backend, typed: ["address", "weight"])),
        example: "10.0.0.1:9001=3,10.0.0.2:9001",
        help: "The servers that get the requests of this pool."
      ).also("backend"),
    ]
    + ([balance, hashKey, stickyCookie, cookieSameSite, cookieSecure, failOn, retryOn] + health).map
  { $0.moved(to: "pools") }
    + overrides(in: "pools", fallback: "as in [timeouts] or [limits]")

  private static let route =
    [
      Setting(
        "host", in: "routes", .text, value: "NAME", example: "example.org",
        help: "The host that clients request, without a port; *.example.org: all names below it. "
          + "Default: any host."),
      Setting(
        "path", in: "routes", .text, value: "PATH", default: "/",
        help: "The beginning of the path: /api matches /api and /api/users, not /apis."),
      Setting(
        "pool", in: "routes", .text, value: "NAME", example: "api",
        help: "The pool that gets the matching requests; default is the name for the backends "
          + "outside of all pools."),
    ] + overrides(in: "routes", fallback: "as in the pool")
}

extension Setting {
  /// The same setting for the elements of a list, where it has its full name and no default.
  fileprivate func moved(to section: String) -> Setting {
    var setting = self
    (setting.section, setting.key, setting.fallback, setting.aliases) = (section, name, nil, [])
    return setting
  }
}
