import KVAccess
import KVArguments
import KVBasics
import KVProxy
import KVSettings

/// The settings of the whole process, which are the same in all modes.
package struct ProcessSettings: Sendable {
  /// The addresses at which the proxy accepts clients, each as `host:port`.
  package var listen: [String] = []
  /// The number of threads that serve clients; `nil`: one for each core.
  package var workers: Int?
  /// The most client connections of all workers together.
  package var connectionsMax = 10_000
  /// How long active requests may take after the process was asked to stop, in nanoseconds.
  package var drainTimeout: UInt64 = 0
  /// Which addresses may connect, and how many connections each may have.
  package var rules = AddressRules()
  /// The certificates and keys for TLS with clients and backends.
  package var tls = TLSFiles()
  /// The address of the admin port; `nil`: there is none.
  package var adminListen: String?
  /// Host names that requests to the admin port may use.
  package var adminHosts: [String] = []
  /// The file whose first line is the token for changes of backends.
  package var adminTokenFile: String?
  /// The file for one line per request; `-` is standard output, `nil`: requests are not recorded.
  package var accessLog: String?
  /// Requests that took at least so many nanoseconds are logged; `nil`: none.
  package var slowRequest: UInt64?

  /// Adds mistakes to the reading.
  package init(_ reading: inout SettingsReading) {
    let settings = reading.settings
    listen = reading.listenAddresses("listen")
    if settings.list("listen").allSatisfy(SettingsReading.isNowhere) {
      reading.complain(settings.origin(of: "listen"), "listen: write at least one address")
    }
    workers = settings.integer("worker-threads")
    connectionsMax = settings.integer("max-connections") ?? connectionsMax
    drainTimeout = settings.nanoseconds("drain-timeout") ?? drainTimeout
    rules.allowed = settings.ranges("allow")
    tls = TLSFiles(&reading)
    let admin = reading.listenAddresses("admin-listen")
    adminListen = admin.first
    if admin.count > 1 {
      reading.complain(settings.origin(of: "admin-listen"), "admin-listen: write only one address")
    }
    adminHosts = settings.list("admin-hosts").map { DomainName.ascii($0) ?? $0 }
    adminTokenFile = settings["admin-token-file"]
    if settings.has("access-log") { accessLog = settings["access-log"] }
    if settings.has("slow-request") {
      slowRequest = settings.nanoseconds("slow-request").flatMap { $0 > 0 ? $0 : nil }
    }
  }
}

extension EffectiveSettings {
  /// The duration of a setting in nanoseconds, or 0 if it is not set.
  package func nanoseconds(_ name: String) -> UInt64? {
    milliseconds(name).map { $0 * nanosecondsPerMillisecond }
  }
}

extension SettingsReading {
  /// Whether this value switches a port off.
  static func isNowhere(_ address: String) -> Bool {
    ["off", "none"].contains(address.lowercased())
  }

  /// The addresses in this setting. A port alone means the loopback address, `:8080` and `*:8080`
  /// mean all addresses of this machine, and `off` means none.
  mutating func listenAddresses(_ name: String) -> [String] {
    var addresses: [String] = []
    let typed = settings[name].map { Endpoint.items(typed: $0) } ?? settings.list(name)
    for item in typed where !Self.isNowhere(item) {
      var text = item
      if UInt16(text) != nil { text = "127.0.0.1:" + text }
      if text.hasPrefix(":") || text.hasPrefix("*:") {
        text = "0.0.0.0" + text.drop { $0 != ":" }
      }
      if let endpoint = Endpoint(text), !endpoint.host.contains("/") {
        if !addresses.contains(text) || endpoint.port == 0 { addresses.append(text) }
      } else {
        complain(
          settings.origin(of: name),
          "\(name) '\(item)': write HOST:PORT, such as 127.0.0.1:8080 or [::1]:8080")
      }
    }
    return addresses
  }
}
