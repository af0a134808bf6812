import KVSettings

/// The settings that several modes of the proxy have in common.
package enum SharedTable {
  static let program = "shardkv-proxy"

  /// The settings whose new values only count after a restart.
  fileprivate static let needingRestart: Set = [
    "mode", "listen", "worker-threads", "admin-listen", "log-format", "log-file", "audit-log",
  ]

  /// All modes.
  private static let modes = ["http", "mongodb", "redis"]

  static func mode(_ mode: String) -> Setting {
    Setting(
      "mode", in: "proxy", .choice(modes), default: mode,
      help: "The protocol of the clients.")
  }

  /// Refuses settings that were written for another mode.
  static func modeRule(_ mode: String) -> SettingsRule {
    SettingsRule("mode", with: []) { settings in
      settings["mode"] == mode ? nil : "this command only serves \(mode); use 'run' for other modes"
    }
  }

  /// Only the setting `mode`, which is read first to find the table for all others.
  package static let modeOnly = SettingsTable(
    program: program, sections: [SettingsSection("proxy", "")],
    settings: [mode(modes[0]).ofProxy])

  /// - Parameters:
  ///   - listen: the default address.
  ///   - timeout: the help of `connection-timeout`.
  ///   - drain: the default `drain-timeout`. It is short where clients stay connected for as long
  ///     as they run, because waiting would only delay the end.
  static func server(listen: String, timeout: String, drain: String = "2s") -> [Setting] {
    [
      Setting(
        "listen", in: "server", .texts("HOST:PORT"), default: listen,
        help: "The addresses at which the proxy accepts clients; :8080 means every address of this "
          + "machine."
      ).also("listen-addr", "listen-address", "address", "addr"),
      Setting(
        "max-connections", in: "server", .count(1...10_000_000), default: "10000",
        help: "Most client connections at one time."),
      Setting(
        "connection-timeout", in: "server", .duration(1_000...86_400_000), default: "60s",
        help: timeout),
      Setting(
        "worker-threads", in: "server", .count(1...1_024), example: "4",
        help: "Threads that serve clients. Default: one for each processor that the process may "
          + "use."
      ).also("workers", "threads"),
      Setting(
        "drain-timeout", in: "server", .duration(0...3_600_000), default: drain,
        help: "How long active requests may take to finish after SIGTERM, before the process ends."
      ),
    ]
  }

  static let health = [
    Setting(
      "health-interval", in: "health", .duration(0...86_400_000), default: "10s",
      help: "Time between two health checks of a backend; 0s: no checks, only failed requests show "
        + "that a backend is down."),
    Setting(
      "health-timeout", in: "health", .duration(1...86_400_000), default: "5s",
      help:
        "Time limit for a whole health check; it must be shorter than health-interval. The default "
        + "is at most half of health-interval."),
    Setting(
      "failure-threshold", in: "health", .count(1...1_000), default: "3",
      help: "After this many failed checks in a row a backend gets no more requests."),
    Setting(
      "success-threshold", in: "health", .count(1...1_000), default: "2",
      help: "After this many successful checks in a row a backend gets requests again."),
  ]

  static let checkRule = SettingsRule(
    "health-timeout", with: ["health-interval"]
  ) { settings in
    // The default depends on the interval, so it is always short enough.
    guard settings.isGiven("health-timeout") else { return nil }
    let interval = settings.milliseconds("health-interval") ?? 0
    let timeout = settings.milliseconds("health-timeout") ?? 0
    return interval == 0 || timeout < interval ? nil : "it must be shorter than health-interval"
  }

  static let access = [
    AccessSettings.allow,
    Setting(
      "connections-per-address", in: "access", .count(0...10_000_000), default: "0",
      help: "Most connections of one address to one worker thread; 0: no limit but "
        + "max-connections."),
  ]

  static let clientTLS = [
    Setting(
      "tls-cert", in: "tls", .path, value: "FILE", example: "/etc/shardkv/proxy.pem",
      help: "The certificate for clients, followed by the intermediate certificates. With it, all "
        + "client ports accept only TLS, version 1.2 or later."
    ).also("certificate"),
    Setting(
      "tls-key", in: "tls", .path, value: "FILE", example: "/etc/shardkv/proxy.key",
      help: "The certificate's private key, without a passphrase. Default: it is in the file of "
        + "the certificate."),
    Setting(
      "tls-client-ca", in: "tls", .path, value: "FILE", example: "/etc/shardkv/clients.pem",
      help: "Authorities that sign client certificates. With this setting every client needs a "
        + "certificate."),
  ]

  static let tlsSection = SettingsSection(
    "tls", "Encryption. Files are in PEM format, and are read again when they change.")

  static let backendTLS = [
    Setting(
      "tls-backend-ca", in: "tls", .path, value: "FILE", example: "/etc/shardkv/backends.pem",
      help: "Authorities that sign the certificates of backends that use TLS. Default: those that "
        + "the system trusts."),
    Setting(
      "tls-backend-name", in: "tls", .text, value: "NAME", example: "db.example.org",
      help: "The name that the certificates of all backends must contain. Default: the host name "
        + "or IP address at which the proxy reaches each one."),
    Setting(
      "tls-backend-cert", in: "tls", .path, value: "FILE", example: "/etc/shardkv/client.pem",
      help: "The certificate that the proxy shows to backends which ask for one, followed by the "
        + "intermediate certificates."),
    Setting(
      "tls-backend-key", in: "tls", .path, value: "FILE", example: "/etc/shardkv/client.key",
      help: "The private key of tls-backend-cert, without a passphrase. Default: it is in the file "
        + "of that certificate."),
  ]

  /// For the modes whose backends all use TLS, or none.
  static let databaseTLS =
    [
      Setting(
        "tls-to-backends", in: "tls", .toggle,
        help: "Connect to all servers behind the proxy by TLS, and verify their certificates.")
    ] + backendTLS

  static let admin = [
    Setting(
      "admin-listen", in: "admin", .text, value: "HOST:PORT", default: "127.0.0.1:7900",
      help: "Where the proxy serves its status and accepts changes of backends; off: no admin port."
    ).also("listen-addr", "listen-address", "address", "addr"),
    Setting(
      "admin-token-file", in: "admin", .secretFile, example: "/etc/shardkv/proxy-token",
      help: "File whose first line is the token for changes of backends. Without it, only programs "
        + "on this machine can make changes. Only the owner of the file may be able to read it."),
    Setting(
      "admin-hosts", in: "admin", .texts("NAME"), example: "proxy.example.org",
      help: "Host names by which clients may address the admin port, besides localhost and IP "
        + "addresses."),
  ]

  /// - Parameter record: the event that gets a line in the access log.
  static func log(record: String) -> [Setting] {
    [
      level,
      Setting(
        "log-format", in: "log", .choice(["auto", "text", "json", "journal"]), value: "FORMAT",
        default: "auto",
        help: "Format of log lines: text, json (one object per line), or journal (with a priority "
          + "for systemd, without the time); auto: journal if systemd's journal reads the log, "
          + "otherwise text."),
      Setting(
        "log-file", in: "log", .path, value: "FILE", example: "/var/log/shardkv/proxy.log",
        help: "The log file. Default: standard error. SIGHUP opens the file again."),
      Setting(
        "access-log", in: "log", .path, value: "FILE", example: "/var/log/shardkv/access.log",
        help: "File for one line of JSON per \(record); - is standard output. Default: none. "
          + "SIGHUP opens the file again."),
      AccessSettings.auditLog,
    ]
  }

  static let level = Setting(
    "log-level", in: "log", .choice(["debug", "info", "warning", "error"]), value: "LEVEL",
    default: "info", help: "The least important lines to log: debug, info, warning or error.")
}

extension Setting {
  /// The setting with more names that files may use for it.
  func also(_ names: String...) -> Setting {
    var setting = self
    setting.aliases += names
    return setting
  }

  var inSeconds: Setting {
    var setting = self
    if case .duration = kind { setting.isInSeconds = true }
    return setting
  }

  /// The setting with a `SHARDKV_PROXY_…` variable, which no other program of the project reads.
  /// A running proxy takes new values of most settings, and durations without a unit are seconds.
  var ofProxy: Setting {
    var setting = self
    let usual = flag.environmentName
    setting.variable = "SHARDKV_PROXY_" + usual.dropFirst("SHARDKV_".count)
    setting.isReloadable = !SharedTable.needingRestart.contains(name)
    return setting.inSeconds
  }
}
