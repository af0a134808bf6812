import KVArguments
import KVShardMap

/// The settings of `shardkv-server run`.
package enum ServerSettings {
  /// Not a setting, because it names the settings file.
  package static let fileFlag = Flag(
    "config", short: "c", value: "FILE",
    help:
      "Settings file in TOML, or in JSON if its name ends in .json. Flags and variables "
      + "override it.")

  package static let runFlags =
    [fileFlag] + table.flags.filter { $0.name != level.name }

  /// Flags of all commands.
  package static let generalFlags = [level.flag]

  package static let table = SettingsTable(
    program: "shardkv-server", sections: sections,
    settings: node + listen + cluster + raft + storage + limits + access + redis + http + tls + log,
    rules: [electionRule] + tlsRules)

  private static let sections = [
    SettingsSection("node", "This replica."),
    SettingsSection("listen", "The addresses of this replica."),
    SettingsSection("cluster", "The rest of the cluster."),
    SettingsSection("raft", "How the replicas of a group elect a leader and answer reads."),
    SettingsSection("storage", "The journal and its snapshots."),
    SettingsSection("limits", "Limits on what the node uses of the machine."),
    SettingsSection("access", "Who may connect, and with which rights."),
    SettingsSection("redis", "Redis clients."),
    SettingsSection("http", "HTTP clients: metrics, the dashboard, keys for curl."),
    tlsSection,
    SettingsSection("log", "The log."),
  ]

  private static let node = [
    Setting(
      "data", in: "node", .path, value: "DIR", example: "/var/lib/shardkv/n1",
      help: "Data folder: for 'start' that of the machine, for 'run' one that 'init' has created.")
  ]

  private static let listen = [
    Setting(
      "listen", in: "listen", key: "address", .listenAddress, example: "0.0.0.0:7111",
      help: "Address to listen on. If not set, the replica's own address."),
    Setting(
      "advertise", in: "listen", .replicaAddress, example: "10.0.0.1:7111+7311",
      help:
        "New address at which nodes and clients reach this replica, if its group knows "
        + "another. The replica does not count until its group has learnt the new address. The "
        + "folder remembers it."),
  ]

  private static let cluster = [
    Setting(
      "controllers", in: "cluster", .addresses,
      example: "10.0.0.1:7101,10.0.0.2:7101,10.0.0.3:7101",
      help:
        "Addresses of the controllers, which 'run' needs for all other groups. 'start' finds them "
        + "by itself.")
  ]

  /// The controllers' addresses in a node's settings file; empty if there are none or the value is
  /// invalid.
  package static func controllers(in file: SettingsFile) -> [String] {
    guard case .list(let addresses) = SettingsOfFile(file, cluster).lines["controllers"]?.value
    else { return [] }
    return addresses
  }

  /// The valid addresses for Redis and HTTP clients in a node's settings file.
  package static func clientAddresses(in file: SettingsFile) -> [String] {
    let lines = SettingsOfFile(file, redis + http).lines
    return ["redis-listen", "http-listen"].compactMap {
      if case .text(let address) = lines[$0]?.value { address } else { nil }
    }
  }

  private static let raft = [
    Setting(
      "heartbeat", in: "raft", .duration(10...60_000), default: "100ms",
      help: "Time between two heartbeats of a leader."),
    Setting(
      "election-timeout", in: "raft", .duration(30...600_000), default: "500ms",
      help: "Without a leader for this long, or up to twice as long by chance, a replica starts an "
        + "election. At least 3 heartbeats."),
    Setting(
      "read-lease", in: "raft", .toggle,
      help:
        "Let a leader answer reads without asking the others each time, while a majority has "
        + "promised not to elect another leader. This relies on the clocks: see --clock-drift-max. "
        + "Set it on all replicas of a group, because those without it promise nothing."),
    Setting(
      "clock-drift-max", in: "raft", .count(0...1_000), value: "PERCENT", default: "25",
      help:
        "With --read-lease: the most by which one machine's clock may run faster than "
        + "another's. If it can be more, or a virtual machine can be paused together with its "
        + "clock, a read may miss writes."),
  ]

  private static let storage = [
    Setting(
      "snapshot-bytes", in: "storage", .bytes(1 << 16...1 << 40), value: "N", default: "16777216",
      isReloadable: true,
      help: "Make a snapshot after this many bytes of journal, if they are at least 1.25 times the "
        + "size of the last snapshot; a fifth of that while the disk is nearly full."),
    Setting(
      "sync", in: "storage", .choice(["thread", "loop"]), value: "WHERE", default: "thread",
      help: "Where the journal is written and synced: thread, so that a slow disk delays neither "
        + "heartbeats nor reads, or loop."),
  ]

  private static let limits = [
    Setting(
      "move-rate", in: "limits", .rate(64 << 10...1 << 50), example: "50MB/s", isReloadable: true,
      help:
        "The most that this node, while it leads, copies per second of shards that move to its "
        + "group. If not set, as much as possible, but 16 MiB while clients keep a leader "
        + "busy. 'shardkv-cli move-rate' overrides it while the cluster runs."),
    Setting(
      "disk-reserve", in: "limits", .bytes(0...1 << 50), example: "256MiB", isReloadable: true,
      help:
        "If less than this is free on the disk, the node refuses writes that make the data "
        + "grow; reads, deletes and changes of the cluster continue. 0 switches this off. If not "
        + "set, 256 MiB, or 5 % of the file system if that is less."),
    Setting(
      "memory-max", in: "limits", .bytes(0...1 << 50), example: "4GiB",
      help: "Memory that the process may use. Without it, or if it is not below the limit of the "
        + "control group and the memory of the machine: the lower of those, less a margin. "
        + "If the data leaves less than an eighth of it (at least 32 MiB, or a "
        + "quarter if that is less), the node refuses writes that make the data grow; reads and "
        + "deletes continue. 0: no limit at all. For 'start' it is the memory of the whole machine."
    ),
    Setting(
      "value-max", in: "limits", .bytes(1 << 10...Limits.valueBytesMax), example: "1MiB",
      help: "The longest value, element or message that this node accepts from its clients. If not "
        + "set, 16 MiB, which is also the highest limit."),
    Setting(
      "command-max", in: "limits", .bytes(1 << 10...Limits.payloadBytesMax), example: "4MiB",
      help: "The largest command or transaction that this node accepts from its clients. If not "
        + "set, 64 MiB, which is also the highest limit."),
  ]

  private static let access = [
    AccessSettings.allow,
    Setting(
      "connections-per-address", in: "access", .count(1...1_000_000), example: "256",
      isReloadable: true,
      help:
        "Connections from one address to each port at the same time. If not set, any number. Nodes "
        + "that this one knows are not counted."),
    AccessSettings.users(with: [
      Setting(
        "rules", in: "users", .text, value: "RULES", example: "~shop:* &shop:* +@all -@dangerous",
        help:
          "Instead of a right: the keys, channels, commands and databases that the user may use, "
          + "as in Redis' ACL SETUSER. etcd~PREFIX* allows keys of its namespace."),
      Setting(
        "namespace", in: "users", .text, value: "NAME", default: "default",
        help: "The keys, revisions and leases that the user has in etcd's API."),
      Setting(
        "certificate-name", in: "users", .text, value: "NAME", example: "kube-apiserver",
        help:
          "Clients of gRPC whose certificate has this common name are this user, who then needs no "
          + "password. Without require-login, so are native clients. "
          + "It requires tls-http = \"mutual\"."),
    ]),
    Setting(
      "acl-file", in: "access", .secretFile, example: "/etc/shardkv/users.acl", isReloadable: true,
      help:
        "File with further users and their rules, as Redis' ACL SAVE writes it. Only its owner may "
        + "be able to read it, unless it belongs to root."),
    Setting(
      "node-password-file", in: "access", .secretFile, example: "/etc/shardkv/node-password",
      help:
        "File whose first line is the password with which nodes log in to each other, the same on "
        + "all nodes. Only its owner may be able to read it, unless it belongs to root. If not "
        + "set, the variable SHARDKV_NODE_PASSWORD can hold the password."),
    Setting(
      "other-node-password-file", in: "access", .secretFile,
      example: "/etc/shardkv/other-node-password", isReloadable: true,
      help:
        "File with a second password that is accepted from nodes, while the node password is being "
        + "changed. If not set, the variable SHARDKV_OTHER_NODE_PASSWORD can hold it."),
    Setting(
      "require-login", in: "access", .toggle, isReloadable: true,
      help:
        "Require a login at the port for nodes and native clients, too. Nodes log in with "
        + "node-password-file, others with the password of Redis clients or of a user. Switch it "
        + "on when all nodes run with that file."),
  ]

  private static let redis = [
    Setting(
      "redis-listen", in: "redis", .listenAddress, example: "0.0.0.0:7311",
      help: "Address for Redis clients. If not set, the replica's own address for them."),
    Setting(
      "redis-routing", in: "redis", .choice(["redirect", "proxy"]), default: "redirect",
      help: "What happens when a Redis client asks for keys of another group. redirect: the node "
        + "tells the client where they are, as Redis Cluster does. proxy: the node asks that group "
        + "itself, so that clients need not know about clusters. The default of 'start' is proxy."),
    Setting(
      "redis-pipeline-order", in: "redis", .choice(["all", "key"]), default: "all",
      help: "Which commands of a pipeline keep their order with routing proxy and several groups. "
        + "all: every command, as with one Redis server. key: those with the same key or hash tag, "
        + "as with Redis Cluster; this is faster, and takes no locks."),
    Setting(
      "redis-password-file", in: "redis", .secretFile, example: "/etc/shardkv/redis-password",
      isReloadable: true,
      help: "File whose first line is the password of Redis clients, with all rights. Without a "
        + "password and without users, only clients on this machine are served. Only its owner "
        + "may be able to read the file, unless it belongs to root. SIGHUP reads it again; the "
        + "old password works for 5 more minutes. If not set, the variable SHARDKV_REDIS_PASSWORD "
        + "can hold the password."),
    Setting(
      "redis-clients-max", in: "redis", .count(1...1_000_000), default: "10000",
      help: "Redis clients that can be connected at the same time."),
    Setting(
      "redis-clients-per-address-max", in: "redis", .count(1...1_000_000), example: "256",
      isReloadable: true,
      help: "Redis clients from one address other than this machine's own. If not set, as many as "
        + "redis-clients-max."
    ),
    Setting(
      "redis-idle-timeout", in: "redis", .duration(0...365 * 86_400_000), default: "0s",
      isReloadable: true,
      help: "Close connections of Redis clients that send nothing for this long; 0s: never."),
    Setting(
      "redis-scripts", in: "redis", .choice(["on", "off"]), default: "on",
      help: "Whether Redis clients may run scripts in Lua. They need the library of the package "
        + "liblua5.1-0. All servers of a group need the same setting."),
    Setting(
      "redis-notify", in: "redis", .text, value: "LETTERS", example: "KEA",
      help: "Keyspace notifications for subscribers: the letters of Redis' notify-keyspace-events. "
        + "If not set, none. All servers need the same setting."),
    Setting(
      "redis-master-name", in: "redis", .text, value: "NAME", default: "mymaster",
      help: "The name under which clients of Redis Sentinel find the leader. All servers need the "
        + "same setting."),
    Setting(
      "redis-sentinel-offset", in: "redis", .count(1...65_534), example: "20000",
      help: "Open a port for clients of Redis Sentinel, this far above the port for Redis clients: "
        + "20000 gives 26379 for 6379. If not set, there is none. All servers need the same "
        + "setting."),
    Setting(
      "redis-debug", in: "redis", .toggle,
      help: "Allow the command DEBUG, which the tests of Redis clients use."),
  ]

  private static let http = [
    Setting(
      "http-listen", in: "http", key: "address", .listenAddress, example: "0.0.0.0:7211",
      help:
        "Address for HTTP: browsers, curl and Prometheus. If not set, 'start' uses port 7200, and "
        + "'run' serves no HTTP."),
    Setting(
      "http-hosts", in: "http", key: "hosts", .text, value: "NAME,…", example: "db1.example.org",
      help: "More host names for this node in browsers, besides its own addresses."),
    Setting(
      "etcd-history-max", in: "http", .bytes(1 << 10...1 << 40), value: "N", default: "268435456",
      isReloadable: true,
      help:
        "In etcd's API: compact the older half of a namespace's history when it takes this much "
        + "memory, or an eighth of the node's limit."),
    Setting(
      "etcd-request-max", in: "http", .bytes(3 << 19...10 << 20), value: "N", default: "1572864",
      help: "In etcd's API: the largest request, like etcd's max-request-bytes."),
    Setting(
      "etcd-operations-max", in: "http", .count(128...16_384), default: "128",
      help: "In etcd's API: the most operations of a transaction, like etcd's max-txn-ops."),
  ]

  private static let level = Setting(
    "log-level", in: "log", .choice(["debug", "info", "warning", "error"]), value: "LEVEL",
    default: "info", isReloadable: true,
    help: "The least important lines to log: debug, info, warning or error.")

  private static let log = [
    level,
    Setting(
      "log-format", in: "log", .choice(["auto", "text", "json", "journal"]), value: "FORMAT",
      default: "auto",
      help:
        "Format of log lines: text, json (one object per line), or journal (with a priority "
        + "for systemd, and without the time). auto: journal if systemd's journal reads the log, "
        + "otherwise text."),
    Setting(
      "log-file", in: "log", .path, value: "FILE", example: "/var/log/shardkv/n1.log",
      help: "File for the log. If not set, standard error. SIGHUP reopens it."),
    AccessSettings.auditLog,
    Setting(
      "slow-request", in: "log", key: "slow-request", .duration(0...86_400_000), default: "100ms",
      isReloadable: true,
      help: "Log requests that take at least this long, at most one a second; 0s: none."),
  ]

  /// Both are rounded down to Raft ticks before the comparison.
  private static let electionRule = SettingsRule(
    "election-timeout", with: ["heartbeat"]
  ) { settings in
    let tick: UInt64 = 10
    let timeout = (settings.milliseconds("election-timeout") ?? 0) / tick
    let heartbeat = (settings.milliseconds("heartbeat") ?? 0) / tick
    return timeout >= 3 * heartbeat ? nil : "it must be at least 3 heartbeats"
  }
}
