import KVSettings

/// The settings of `shardkv-proxy mongodb`.
package enum MongoTable {
  package static let table = SettingsTable(
    program: SharedTable.program, sections: sections,
    settings: (server + proxy + SharedTable.health
      + [HTTPTable.timeout("connect", "5s", "Time limit for a backend to accept a connection.")]
      + SharedTable.access + SharedTable.clientTLS + SharedTable.databaseTLS + SharedTable.admin
      + SharedTable.log(record: "closed connection")
      + [backends]).map(\.ofProxy),
    rules: [SharedTable.checkRule, SharedTable.modeRule("mongodb")])

  private static let sections = [
    SettingsSection("server", "The port for clients."),
    SettingsSection("proxy", "How client connections are forwarded."),
    SettingsSection("health", "Health checks of the backends, by the command hello."),
    SettingsSection("timeouts", "Time limits."),
    SettingsSection("access", "Which clients may connect."),
    SharedTable.tlsSection,
    SettingsSection("admin", "The port for operators and Prometheus."),
    SettingsSection("log", "The log, and records of connections."),
  ]

  private static let server = SharedTable.server(
    listen: "127.0.0.1:27018", timeout: "How long the proxy waits for a client's first message.")

  private static let proxy = [
    SharedTable.mode("mongodb"),
    Setting(
      "session-affinity", in: "proxy", .toggle, default: "true",
      help: "Send all connections of one client address to the same backend, which has its cursors "
        + "and transactions. Clients with loadBalanced=true do not need this, and are spread over "
        + "all backends."
    ).also("session-affinity-enabled"),
    Setting(
      "session-by-application", in: "proxy", .toggle, default: "false",
      help: "Treat applications with different names as different clients, even at the same "
        + "address."),
    Setting(
      "session-timeout", in: "proxy", .duration(0...365 * 86_400_000), default: "1h",
      help: "How long a client keeps its backend after its last connection has closed."),
    Setting(
      "send-proxy", in: "proxy", .choice(["off", "v1", "v2"]), default: "off",
      help: "Send the client's address to the backend in a PROXY protocol header, as the "
        + "loadBalancerPort of a mongos requires."),
  ]

  private static let backends = Setting(
    "backends", in: "proxy", .tables(SettingTables(backend, typed: ["address", "weight"])),
    example: "10.0.0.1:27017",
    help: "The mongos, or other servers that all have the same data. If they need only addresses, "
      + "write a list before all sections: backends = [\"10.0.0.1:27017\", \"10.0.0.2:27017\"]"
  ).also("backend", "mongos-endpoints")

  private static let backend =
    [
      Setting(
        "address", in: "backends", .text, value: "URL", example: "127.0.0.1:27017",
        help: "HOST:PORT or mongodb://HOST:PORT."
      ).also("url", "addr", "server")
    ]
    // No max-connections: a client that belongs to one backend cannot be sent to another when that
    // backend is full.
    + HTTPTable.backend.filter { !["address", "max-connections"].contains($0.name) }
}
