import KVArguments
import KVBalancing
import KVHTTPProxy
import KVProxy
import KVSettings

extension HTTPProxySettings {
  /// The settings of an HTTP proxy. Adds mistakes to the reading.
  package init(_ reading: inout SettingsReading) {
    let settings = reading.settings
    self.init(pools: PoolReader.pools(&reading))
    routes = reading.routes(to: pools)
    reading.warnOfSharedCookies(pools, routes)
    timeouts = HTTPProxyTimeouts(settings)
    limits = HTTPProxyLimits(settings)
    forwarding.trustedProxies = reading.settings.ranges("trusted-proxies")
    forwarding.sendsVia = settings.isOn("via")
    forwarding.clientsUseTLS = settings["tls-cert"] != nil
    recordsRequests =
      settings["access-log"] != nil || settings.nanoseconds("slow-request") ?? 0 > 0
  }
}

extension HTTPProxyTimeouts {
  fileprivate init(_ settings: EffectiveSettings) {
    self.init()
    let idle = settings.nanoseconds("connection-timeout")
    head = settings.nanoseconds("head-timeout") ?? head
    body = settings.nanoseconds("body-timeout") ?? idle ?? body
    connect = settings.nanoseconds("connect-timeout") ?? connect
    firstByte = settings.nanoseconds("first-byte-timeout") ?? idle ?? firstByte
    answer = settings.nanoseconds("answer-timeout") ?? idle ?? answer
    keepAlive = settings.nanoseconds("keep-alive-timeout") ?? keepAlive
    tunnel = settings.nanoseconds("tunnel-timeout") ?? tunnel
    keptBackend = settings.nanoseconds("kept-backend-timeout") ?? keptBackend
    tries = settings.nanoseconds("tries-timeout") ?? tries
    queue = settings.nanoseconds("queue-timeout") ?? queue
    halfClose = settings.nanoseconds("half-close-timeout") ?? halfClose
  }
}

extension HTTPProxyLimits {
  fileprivate init(_ settings: EffectiveSettings) {
    self.init()
    messages.lineBytesMax = settings.integer("line-bytes") ?? messages.lineBytesMax
    messages.fieldBytesMax = settings.integer("field-bytes") ?? messages.fieldBytesMax
    messages.fieldsMax = settings.integer("fields") ?? messages.fieldsMax
    messages.bodyBytesMax = settings.bodyBytesMax ?? messages.bodyBytesMax
    keptBodyBytesMax = settings.integer("kept-body-bytes") ?? keptBodyBytesMax
    queuedMax = settings.integer("queued-requests") ?? queuedMax
    clientReuse.requestsMax = settings.integer("keep-alive-requests") ?? 0
    clientReuse.ageMax = settings.nanoseconds("keep-alive-age") ?? 0
    backendReuse.requestsMax = settings.integer("kept-backend-requests") ?? 0
    backendReuse.ageMax = settings.nanoseconds("kept-backend-age") ?? 0
    connectionsPerAddressMax =
      settings.integer("connections-per-address") ?? connectionsPerAddressMax
  }
}

extension SettingsReading {
  fileprivate mutating func routes(to pools: [PoolSettings]) -> [Route] {
    var routes: [Route] = []
    for item in settings.tables("routes") {
      var route = Route(path: item["path"] ?? "/", pool: item["pool"] ?? "")
      route.overrides = RequestOverrides(item)
      let host = item["host"] ?? ""
      route.host = DomainName.ascii(host) ?? host
      if DomainName.ascii(host) == nil {
        complain(item.origin(of: "host"), "host '\(host)': a part between two dots is too long")
      }
      if item["pool"] == nil, !item.isUnreadable("pool") {
        complain(item.origin, "a route needs a pool: pool = \"NAME\"")
      } else if let name = item["pool"], !pools.contains(where: { $0.name == name }) {
        let guess = closest(to: name, among: pools.map(\.name))
        complain(
          item.origin(of: "pool"),
          "there is no pool '\(name)'" + (guess.map { ": did you mean '\($0)'?" } ?? ""))
      }
      if !route.path.hasPrefix("/") {
        complain(item.origin(of: "path"), "path '\(route.path)': a path begins with /")
      }
      warnOfPattern(route.path, item.origin(of: "path"))
      if route.host.contains(where: { ":/ ".contains($0) }) {
        complain(
          item.origin(of: "host"),
          "host '\(route.host)': write only the name, without scheme, port and path")
      } else if route.host.dropFirst(route.host.hasPrefix("*.") ? 1 : 0).contains("*") {
        complain(
          item.origin(of: "host"),
          "host '\(route.host)': a * is allowed only at the beginning, as in *.example.org")
      }
      if routes.contains(where: { $0.host == route.host && $0.path == route.path }) {
        complain(item.origin, "another route has the same host and path: delete one")
      }
      warnOfSpelling(route, after: routes, item.origin)
      routes.append(route)
    }
    // Backends that belong to no pool get the requests that match no route.
    let hasRest = routes.contains { $0.host.isEmpty && $0.path == "/" }
    if !routes.isEmpty, !hasRest, pools.first?.name == PoolReader.restName {
      routes.append(Route(pool: PoolReader.restName))
    }
    return routes
  }
}
