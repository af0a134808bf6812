import KVArguments
import KVBalancing
import KVProxy
import KVSettings

/// Reads pools of backends, for all modes.
package enum PoolReader {
  /// The name of the pool for backends that are outside of all `[[pools]]`.
  package static let restName = "default"

  /// All pools. The one with the backends outside of all `[[pools]]` comes first.
  static func pools(_ reading: inout SettingsReading) -> [PoolSettings] {
    let settings = reading.settings
    var pools: [PoolSettings] = []
    let rest = settings.tables("backends")
    if !rest.isEmpty {
      pools.append(pool(restName, rest, settings, within: settings, &reading))
    }
    for item in settings.tables("pools") {
      let name = item["name"] ?? ""
      if name.isEmpty {
        if !item.isUnreadable("name") {
          reading.complain(item.origin, "a pool needs a name: name = \"…\"")
        }
      } else if pools.contains(where: { $0.name == name }) {
        let message =
          name == restName && !rest.isEmpty
          ? "'\(name)' is the name of the backends outside of all pools: choose another name"
          : "another pool is also called '\(name)': choose another name"
        reading.complain(item.origin(of: "name"), message)
      }
      let backends = item.tables("backends")
      if backends.isEmpty, !item.isUnreadable("backends") {
        reading.complain(item.origin, "the pool '\(name)' has no backends")
      }
      var pool = pool(name, backends, item, within: settings, &reading)
      pool.overrides = RequestOverrides(item)
      if !item.isGiven("sticky-cookie") {
        // Pools behind one host name would overwrite each other's cookie.
        let suffix = String(name.map { isToken(String($0)) ? $0 : "_" })
        pool.stickyCookie?.name += "-\(suffix)"
      }
      reading.warnOfUnused(item, by: [pool])
      pools.append(pool)
    }
    reading.warnOfUnused(settings, by: pools)
    let isTold = settings.isUnreadable("backends") || settings.isUnreadable("pools")
    if pools.isEmpty, !isTold {
      reading.complain(
        settings.origin(of: "backends"),
        "no backend is set: name one, such as http://127.0.0.1:9001, or write in the settings "
          + "file, in [proxy]: backends = [\"127.0.0.1:9001\"]")
    } else if pools.count > 1, settings.tables("routes").isEmpty {
      reading.complain(
        settings.origin(of: "pools"), "no [[routes]] send requests to these pools")
    }
    return pools
  }

  /// - Parameters:
  ///   - own: the settings of this pool.
  ///   - all: the settings that apply where the pool has none.
  private static func pool(
    _ name: String, _ items: [EffectiveSettings], _ own: EffectiveSettings,
    within all: EffectiveSettings, _ reading: inout SettingsReading
  ) -> PoolSettings {
    func source(of setting: String) -> EffectiveSettings { own.isGiven(setting) ? own : all }
    var pool = PoolSettings(name: name, backends: backends(items, &reading))
    pool.balance = balance(source(of: "balance"), key: source(of: "hash-key"), &reading)
    pool.failsOn = statuses("fail-on", of: source(of: "fail-on"), &reading)
    pool.retriesOn = statuses("retry-on", of: source(of: "retry-on"), &reading)
    pool.stickyCookie = cookie(source, &reading)
    if let first = items.first { reading.warnOfBackends(of: pool, first.origin) }
    pool.sendsBackendAsHost = all.isOn("backend-as-host")
    pool.check = check(all, path: source(of: "health-path"), &reading)
    pool.check?.host = host(of: source(of: "health-host"), &reading)
    let reporting = source(of: "health-weight-header")
    let weightField = token("health-weight-header", of: reporting, &reading)
    pool.check?.weightField = weightField
    if weightField != nil, pool.check == nil {
      reading.complain(
        reporting.origin(of: "health-weight-header"),
        "health-weight-header has no effect without health checks: set health-interval")
    }
    return pool
  }

  /// - Parameters:
  ///   - scheme: the scheme that an address may begin with, such as `http`.
  ///   - port: the port that may be left out after that scheme.
  static func backends(
    _ items: [EffectiveSettings], scheme: String = "http", port: UInt16 = 80,
    _ reading: inout SettingsReading
  ) -> [Backend] {
    var backends: [Backend] = []
    for item in items {
      guard let text = item["address"] else {
        if !item.isUnreadable("address") {
          reading.complain(item.origin, "a backend needs an address: address = \"HOST:PORT\"")
        }
        continue
      }
      let origin = item.origin(of: "address")
      do throws(ValueError) {
        let address = try BackendAddress(typed: text, scheme: scheme, port: port)
        if backends.contains(where: { $0.address == address }) {
          reading.complain(origin, "the backend \(address) is listed twice: delete one")
          continue
        }
        var backend = Backend(
          address, weight: UInt16(clamping: item.integer("weight") ?? 1))
        backend.isSecure = BackendAddress.isSecure(typed: text)
        backend.limits.isBackup = item.isOn("backup")
        backend.limits.maxFails = item.integer("max-fails") ?? backend.limits.maxFails
        backend.limits.failTimeout =
          item.nanoseconds("fail-timeout") ?? backend.limits.failTimeout
        if item.has("max-connections") {
          backend.limits.maxConnections = item.integer("max-connections") ?? 0
        }
        backends.append(backend)
      } catch {
        reading.complain(origin, "backend '\(text)': \(error)")
      }
    }
    return backends
  }

  private static func balance(
    _ settings: EffectiveSettings, key source: EffectiveSettings, _ reading: inout SettingsReading
  ) -> Balance {
    let typed = source["hash-key"] ?? "address"
    let key = HashKey(typed: typed)
    if key == nil {
      reading.complain(
        source.origin(of: "hash-key"),
        "hash-key '\(typed)': write address, target, query:NAME, header:NAME or cookie:NAME")
    }
    switch key {
    case .header(let name) where !isToken(name), .cookie(let name) where !isToken(name):
      reading.warn(source.origin(of: "hash-key"), "hash-key: '\(name)' is not a valid name")
    default: break
    }
    switch settings["balance"] {
    case "round-robin": return .roundRobin
    case "least-connections": return .leastConnections
    case "random": return .random
    case "response-time": return .responseTime
    case "hash": return .hash(key ?? .address)
    case "consistent-hash": return .consistentHash(key ?? .address)
    default: return .weighted
    }
  }

  /// - Parameter source: the settings in which one with this name is looked up.
  private static func cookie(
    _ source: (String) -> EffectiveSettings, _ reading: inout SettingsReading
  ) -> CookieSettings? {
    guard let name = token("sticky-cookie", of: source("sticky-cookie"), &reading),
      !["off", "false", "no", "none"].contains(name.lowercased())
    else { return nil }
    var cookie = CookieSettings(name: name)
    let (sameSite, secure) = ("sticky-cookie-same-site", "sticky-cookie-secure")
    cookie.sameSite = source(sameSite)[sameSite].flatMap { $0 == "off" ? nil : $0 }
    cookie.isSecure = source(secure)[secure].flatMap { ["always": true, "never": false][$0] }
    let prefix: String? = ["__Host-", "__Secure-"].first {
      name.lowercased().hasPrefix($0.lowercased())
    }
    guard let reason = cookie.sameSite == "None" ? "SameSite=None" : prefix else { return cookie }
    if cookie.isSecure == false {
      reading.complain(
        source(secure).origin(of: secure),
        "browsers ignore a cookie that has \(reason) without Secure: remove \(secure)")
    }
    cookie.isSecure = true
    return cookie
  }

  private static func statuses(
    _ name: String, of settings: EffectiveSettings, _ reading: inout SettingsReading
  ) -> [Int] {
    settings.list(name).compactMap { text in
      if let status = Int(text), 400...599 ~= status { return status }
      reading.complain(
        settings.origin(of: name), "\(name) '\(text)': write a status from 400 to 599")
      return nil
    }
  }

  /// The value of a setting that names a cookie or a header field.
  private static func token(
    _ name: String, of settings: EffectiveSettings, _ reading: inout SettingsReading
  ) -> String? {
    guard let text = settings[name].map(trimmed) else { return nil }
    if isToken(text) { return text }
    reading.complain(
      settings.origin(of: name),
      "\(name) '\(text)': write only a name, of ASCII letters, digits, - and _")
    return nil
  }

  /// RFC 9110, section 5.6.2.
  private static func isToken(_ text: String) -> Bool {
    !text.isEmpty
      && text.allSatisfy {
        $0.isASCII && ($0.isLetter || $0.isNumber || "!#$%&'*+-.^_`|~".contains($0))
      }
  }

  private static func check(
    _ settings: EffectiveSettings, path source: EffectiveSettings, _ reading: inout SettingsReading
  ) -> CheckSettings? {
    let path = source["health-path"] ?? "/"
    let isPlain = path.utf8.allSatisfy { 0x21...0x7E ~= $0 && $0 != UInt8(ascii: "#") }
    if !path.hasPrefix("/") || !isPlain {
      reading.complain(
        source.origin(of: "health-path"),
        "health-path '\(path)': a path begins with /, and spaces and other special characters are "
          + "written as %20")
    }
    var check = self.check(settings)
    check?.path = path
    return check
  }

  private static func host(
    of settings: EffectiveSettings, _ reading: inout SettingsReading
  ) -> String? {
    guard let typed = settings["health-host"] else { return nil }
    let host = trimmed(typed)
    let isPlain = host.utf8.allSatisfy { $0 > 0x20 && $0 != 0x7F && !"/?#@".utf8.contains($0) }
    if let name = DomainName.ascii(host), isPlain, !host.isEmpty { return name }
    reading.complain(
      settings.origin(of: "health-host"),
      "health-host '\(typed)': write a host name as clients request it, such as example.org")
    return nil
  }

  /// How backends are checked; `nil`: there are no health checks.
  static func check(_ settings: EffectiveSettings) -> CheckSettings? {
    var check = CheckSettings()
    check.interval = settings.nanoseconds("health-interval") ?? check.interval
    check.timeout = settings.nanoseconds("health-timeout") ?? check.timeout
    if !settings.isGiven("health-timeout") {
      check.timeout = min(check.timeout, check.interval / 2)
    }
    check.thresholds.failures = settings.integer("failure-threshold") ?? 3
    check.thresholds.successes = settings.integer("success-threshold") ?? 2
    return check.interval == 0 ? nil : check
  }
}

extension RequestOverrides {
  /// - Parameter settings: those of one pool or route.
  init(_ settings: EffectiveSettings) {
    self.init()
    body = settings.nanoseconds("body-timeout")
    queue = settings.nanoseconds("queue-timeout")
    connect = settings.nanoseconds("connect-timeout")
    firstByte = settings.nanoseconds("first-byte-timeout")
    answer = settings.nanoseconds("answer-timeout")
    tunnel = settings.nanoseconds("tunnel-timeout")
    tries = settings.nanoseconds("tries-timeout")
    bodyBytesMax = settings.bodyBytesMax
  }
}

extension EffectiveSettings {
  /// The limit that `body-bytes` sets; `nil`: it is not given.
  var bodyBytesMax: Int? { integer("body-bytes").map { $0 == 0 ? .max : $0 } }
}

extension HashKey {
  /// Reads `address`, `target`, `query:NAME`, `header:NAME` or `cookie:NAME`.
  init?(typed text: String) {
    let parts = text.split(separator: ":", maxSplits: 1).map { trimmed(String($0)) }
    switch (parts.first?.lowercased(), parts.dropFirst().first) {
    case ("address", nil): self = .address
    case ("target", nil): self = .target
    case ("query", let name?) where !name.isEmpty: self = .query(name)
    case ("header", let name?) where !name.isEmpty: self = .header(name.lowercased())
    case ("cookie", let name?) where !name.isEmpty: self = .cookie(name)
    default: return nil
    }
  }
}
