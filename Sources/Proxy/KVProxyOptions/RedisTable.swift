import KVRedisProxy
import KVSettings

/// The settings of `shardkv-proxy redis`.
package enum RedisTable {
  package static let table = SettingsTable(
    program: SharedTable.program, sections: sections,
    settings: (server + proxy + timeouts + limits + access + SharedTable.clientTLS
      + SharedTable.databaseTLS + SharedTable.admin + log)
      .map(\.ofProxy),
    rules: [SharedTable.modeRule("redis")])

  private static let sections = [
    SettingsSection("server", "The port for clients."),
    SettingsSection("proxy", "The cluster, and how commands are forwarded to it."),
    SettingsSection("timeouts", "Time limits."),
    SettingsSection("limits", "Sizes and numbers that are allowed at most."),
    SettingsSection("access", "Which clients may connect, and what they may do."),
    SharedTable.tlsSection,
    SettingsSection("admin", "The port for operators and Prometheus."),
    SettingsSection("log", "The log, and records of commands."),
  ]

  private static let server = SharedTable.server(
    listen: "127.0.0.1:6380",
    timeout: "How long a node that owes an answer may be silent before its connection is closed.")

  private static let proxy = [
    SharedTable.mode("redis"),
    Setting(
      "cluster-nodes", in: "proxy", .texts("HOST:PORT"), example: "10.0.0.1:6379,10.0.0.2:6379",
      help: "One or more nodes of the cluster; the proxy learns of the others from them. It can "
        + "also be a single server without a cluster."
    ).also("nodes", "backends"),
    Setting(
      "node-user", in: "proxy", .text, value: "NAME", example: "proxy",
      help: "The user as which the proxy logs in to the nodes. Default: their default user."),
    Setting(
      "node-password-file", in: "proxy", .secretFile, example: "/etc/shardkv/node-password",
      help: "File whose first line is the password for the nodes. Default: the proxy sends none. "
        + "Only the owner of the file may be able to read it. SIGHUP reads it again."),
    Setting(
      "slot-refresh-interval", in: "proxy", .duration(100...86_400_000), default: "60s",
      help: "How often the proxy asks which node has which keys, while nothing indicates a change."
    ),
    Setting(
      "max-redirects", in: "proxy", .count(1...100), default: "3",
      help: "How many redirections by nodes the proxy follows for one command."),
    Setting(
      "strict-order", in: "proxy", .toggle, default: "false",
      help: "Always send commands of one client for the same slot one at a time, not only while "
        + "slots move or nodes fail. This makes pipelines of such commands slower."),
    Setting(
      "replica-reads", in: "proxy", .choice(ReplicaReads.allCases.map(\.rawValue)), default: "off",
      example: "always",
      help: "Whether replicas answer reads, which may then miss the latest writes: off, on-request "
        + "(for clients that have sent READONLY) or always."),
  ]

  private static let timeouts = [
    HTTPTable.timeout(
      "hold", "5s",
      "How long commands wait while the cluster cannot serve them, for example while a master is "
        + "replaced."),
    HTTPTable.timeout(
      "connect", "2s",
      "Time limit for a node to accept a connection and the password."),
    HTTPTable.timeout(
      "question", "1s",
      "Time limit for a node to report the state of the cluster."),
    HTTPTable.timeout(
      "kept-backend", "55s",
      "How long an idle connection that served only one client, as for BLPOP, is kept for the "
        + "next."),
  ]

  private static let limits = [
    Setting(
      "request-bytes", in: "limits", .bytes(16 << 10...512 << 20), default: "512MiB",
      help: "Largest request."),
    Setting(
      "answer-bytes", in: "limits", .bytes(16 << 10...1 << 30), default: "520MiB",
      help: "Largest answer; instead of a larger one the client gets an error. The largest value "
        + "in Redis has 512 MiB, and needs three times as much memory while it passes through the "
        + "proxy."),
    Setting(
      "pipeline", in: "limits", .count(1...1_000_000), default: "1024",
      help: "Most unanswered requests of one client; above that, the proxy stops reading from the "
        + "client."),
    Setting(
      "pending-bytes", in: "limits", .bytes(64 << 10...1 << 30), default: "64MiB",
      help: "Most bytes of unanswered requests in one thread; above that, the thread starts no "
        + "more requests."),
    Setting(
      "waiting-bytes", in: "limits", .bytes(64 << 10...1 << 30), default: "64MiB",
      help: "Most bytes of a client's answers that wait for an earlier answer; above that, its "
        + "connection is closed."),
    Setting(
      "transaction-commands", in: "limits", .count(1...65_533), default: "16384",
      help: "Most commands between MULTI and EXEC."),
    Setting(
      "transaction-bytes", in: "limits", .bytes(1_024...512 << 20), default: "4MiB",
      help: "Most bytes of commands between MULTI and EXEC."),
    Setting(
      "subscriptions", in: "limits", .count(1...10_000_000), default: "10000",
      help: "Most channels and patterns that one client may subscribe to."),
  ]

  private static let access =
    SharedTable.access + [
      Setting(
        "password-file", in: "access", .secretFile, example: "/etc/shardkv/redis-password",
        help: "File whose first line is the password that clients must send. Without it, and "
          + "without users, everybody who reaches the port can use all keys. Only the owner of the "
          + "file may be able to read it. SIGHUP reads it again."),
      Setting(
        "allow-admin", in: "access", .toggle, default: "false",
        help: "Allow commands that manage servers, such as CONFIG SET, to clients that are not "
          + "logged in as one of the users."),
      AccessSettings.users(),
    ]

  private static let log =
    SharedTable.log(record: "command, without values") + [HTTPTable.slowRequest]
}
