import KVBalancing
import KVHTTPProxy
import KVProxy
import KVSettings

// Settings of the HTTP proxy that hardly do what was meant. They are no mistakes, because a file
// that a released version accepts must stay valid.
extension SettingsReading {
  /// - Parameter pools: those to which the settings apply.
  mutating func warnOfUnused(_ settings: EffectiveSettings, by pools: [PoolSettings]) {
    let isHashed: Bool = pools.contains { pool in
      switch pool.balance {
      case .hash, .consistentHash: true
      default: false
      }
    }
    if settings.isGiven("hash-key"), !isHashed {
      warn(
        settings.origin(of: "hash-key"),
        "hash-key has no effect: set balance to hash or consistent-hash")
    }
    guard pools.allSatisfy({ $0.stickyCookie == nil }) else { return }
    for name in ["sticky-cookie-same-site", "sticky-cookie-secure"] where settings.isGiven(name) {
      warn(settings.origin(of: name), "\(name) has no effect without sticky-cookie")
    }
  }

  /// Warns of backends that cannot answer, or whose visitors get no cookie.
  mutating func warnOfBackends(of pool: PoolSettings, _ origin: SettingOrigin) {
    if pool.backends.isEmpty { return }
    if pool.backends.allSatisfy({ $0.weight == 0 }) {
      warn(origin, "all backends of the pool '\(pool.name)' have weight 0: new clients get 503")
    } else if pool.stickyCookie != nil, pool.backends.allSatisfy(\.limits.isBackup) {
      warn(origin, "the pool '\(pool.name)' has only backups, which set no sticky cookie")
    }
    // The settings of the process report mistakes in these addresses.
    var scratch: SettingsReading = self
    let own: [BackendAddress] = scratch.listenAddresses("listen").flatMap {
      text -> [BackendAddress] in
      let address: BackendAddress = BackendAddress(text)
      let isLocal: Bool = text.hasPrefix("0.0.0.0:") || text.hasPrefix("127.0.0.1:")
      let hosts: [String] = isLocal ? ["127.0.0.1", "localhost"] : []
      return [address] + hosts.map { BackendAddress("\($0):\(address.port)") }
    }
    for backend in pool.backends where own.contains(backend.address) {
      warn(origin, "the backend \(backend.address) is this proxy's own address")
    }
  }

  /// Warns of a route's path that was written as a pattern or as a part of a URL.
  mutating func warnOfPattern(_ path: String, _ origin: SettingOrigin) {
    let hints: [(marks: String, text: String)] = [
      ("*", "* is not a wildcard. Remove it: /api matches everything below /api"),
      (
        "%",
        "paths are compared after decoding: write the character itself, such as a space for %20"
      ),
      ("?#", "routes do not see the query or the fragment of a URL"),
    ]
    for hint in hints where path.contains(where: hint.marks.contains) {
      warn(origin, "path '\(path)': \(hint.text)")
    }
  }

  /// Warns of dots and slashes at the end that make a route useless.
  mutating func warnOfSpelling(_ route: Route, after earlier: [Route], _ origin: SettingOrigin) {
    if [".", "*."].contains(route.host) || route.host.contains("..") {
      warn(origin, "host '\(route.host)' is not a host name: write one such as example.org")
    }
    if earlier.contains(where: {
      $0.plainHost == route.plainHost && $0.plainPath == route.plainPath
    }) {
      warn(origin, "this route gets no requests: an earlier one has the same host and path")
    }
  }

  /// Warns of pools that overwrite each other's cookie. Browsers keep cookies by host.
  mutating func warnOfSharedCookies(_ pools: [PoolSettings], _ routes: [Route]) {
    func hosts(of pool: PoolSettings) -> [String] {
      routes.filter { $0.pool == pool.name }.map(\.plainHost)
    }
    func covers(_ pattern: String, _ host: String) -> Bool {
      pattern.isEmpty || pattern == host
        || pattern.hasPrefix("*") && host.hasSuffix(pattern.dropFirst())
    }
    for (place, pool) in pools.enumerated() {
      guard let name = pool.stickyCookie?.name else { continue }
      let rival: PoolSettings? = pools[..<place].first { other in
        other.stickyCookie?.name == name
          && Set(other.backends.map(\.address)) != Set(pool.backends.map(\.address))
          && hosts(of: other).contains { host in
            hosts(of: pool).contains { covers($0, host) || covers(host, $0) }
          }
      }
      guard let rival, let item = settings.tables("pools").first(where: { $0["name"] == pool.name })
      else { continue }
      warn(
        item.origin,
        "the pools '\(rival.name)' and '\(pool.name)' both set the cookie '\(name)', so a client "
          + "that uses both at one host loses its sessions: give each its own sticky-cookie")
    }
  }
}

// Host and path as they are compared.
extension Route {
  fileprivate var plainHost: String { host.hasSuffix(".") ? String(host.dropLast()) : host }
  fileprivate var plainPath: String { path.hasSuffix("/") ? String(path.dropLast()) : path }
}
