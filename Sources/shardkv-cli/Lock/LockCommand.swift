import Glibc
import KVArguments
import KVBasics
import KVClient
import KVDaemon
import KVEtcdMessages
import KVShardMap

let lockCommand: Command = Command(
  "lock", operands: "NAME -- COMMAND …", count: 2...Int.max,
  summary: "Run a command while holding a lock.",
  flags: [
    requestOption("ttl", "DURATION", "How long the lock outlives a dead holder. Default: 10s."),
    requestOption(
      "wait", "DURATION", "Give up if it is still held after this time; 0s tries once."),
    requestOption("as", "TEXT", "Who holds it, for the dashboard. Default: host and process id."),
    Flag("namespace", value: "NAME", default: "default", help: "The namespace of the lock."),
  ],
  details: """
    It is the lock of 'etcdctl lock'. COMMAND gets the fencing token in SHARDKV_LOCK_TOKEN, and the
    value for 'transact --if-lock' in SHARDKV_LOCK. If the lock is lost, COMMAND and the processes
    that it has started get SIGTERM, and SIGKILL after 1/32 of --ttl; the exit code is then 75. It
    is 1 if --wait is over, 126 or 127 if COMMAND cannot be started, and otherwise that of COMMAND.

    The lock counts as lost when its lease was not renewed for 15/16 of --ttl, or at the next
    renewal after somebody has revoked the lease or deleted the key. The exit code is 69 if the
    cluster is unavailable at the start, or for about --ttl while the command waits.

    SIGTERM, SIGINT, SIGHUP and SIGQUIT are passed on to COMMAND; when it has ended, its processes
    get SIGTERM, and SIGKILL after --ttl. If this command is killed, so is COMMAND, but not the
    processes that it has started, nor a program such as sudo. What COMMAND leaves in the
    background runs on without the lock. COMMAND inherits the addresses, the login and the options
    for TLS as variables.

    Examples: shardkv-cli lock nightly -- ./report.sh
              shardkv-cli lock stock --wait 5s -- \\
                sh -c 'shardkv-cli transact --if-lock "$SHARDKV_LOCK" "INCRBY stock -1"'
    """)

/// A lock as the text `NAMESPACE:TOKEN:KEY`.
enum LockText {
  static func text(_ lock: KVLock, in namespace: String) -> String {
    "\(namespace):\(lock.fence):\(String(decoding: lock.key, as: UTF8.self))"
  }

  /// The condition that this lock is held.
  static func condition(_ text: String) throws(Failure) -> KeyCondition {
    let parts: [ArraySlice<UInt8>] = Array(text.utf8).split(separator: 0x3A, maxSplits: 2)
    guard parts.count == 3, let name = NamespaceName(parts[0]),
      let token = Int64(String(decoding: parts[1], as: UTF8.self))
    else {
      throw Failure(
        .usage, "--if-lock needs the value of SHARDKV_LOCK, which 'shardkv-cli lock' sets")
    }
    return KeyCondition(key: name.fence(of: Array(parts[2])), .namespaceKey(created: token))
  }
}

extension App {
  /// The flags that commands under a lock inherit, so that they reach the same cluster.
  private static let inheritedFlags: Set<String> = [
    "endpoints", "user", "password-file", "tls", "cacert", "cert", "key",
  ]

  func lock() throws -> ExitCode {
    // The arguments as they were given, which need not be UTF-8.
    let first: Int = Int(CommandLine.argc) - (parsed.operands.count - 1)
    guard CommandLine.arguments[first - 1] == "--" else {
      throw Failure(.usage, "put '--' between NAME and the command: lock NAME -- COMMAND …")
    }
    guard let namespace = NamespaceName((parsed["namespace"] ?? "").utf8) else {
      throw Failure(.usage, "--namespace: a name has \(NamespaceName.rule)")
    }
    let life: Duration = .milliseconds(try parsed.milliseconds("ttl") ?? 10_000)
    guard life >= .seconds(2) else { throw Failure(.usage, "--ttl must be at least 2s") }
    let patience: Duration? = try parsed.milliseconds("wait").map { .milliseconds($0) }
    // This explains wrong addresses and logins as other commands do.
    let probe: [UInt8] = NamespaceRequest(namespace, [.revision]).encoded()
    _ = try reply(.namespace(key: namespace.key, work: probe, isNumbered: false))
    var configuration: KVClient.Configuration = .init(requestTimeout: .nanoseconds(timeout))
    configuration.tls = Self.tls(parsed)
    configuration.login = try Self.credentials(parsed, processEnvironment())
    // Threads inherit the mask of signals, so this comes before the client.
    let signals: AwaitedSignals = AwaitedSignals()
    let keys: KVNamespace = KVClient(endpoints: endpoints, configuration: configuration)
      .namespace(namespace.description)
    let holder: LockHolder = LockHolder(
      parsed.operands[0], in: keys, as: parsed["as"] ?? Self.ownName, life: life, waiting: patience)
    let run: LockRun = LockRun(holder, signals, life: life)
    try run.run(CommandLine.unsafeArgv + first) { lock in
      inheritedVariables.merging([
        "SHARDKV_LOCK": LockText.text(lock, in: keys.name), "SHARDKV_LOCK_TOKEN": "\(lock.fence)",
      ]) { $1 }
    }
  }

  private var inheritedVariables: [String: String] {
    var variables: [String: String] = [:]
    for flag in commandTable.flags
    where Self.inheritedFlags.contains(flag.name) && parsed.isGiven(flag.name) {
      let value: String = parsed[flag.name] ?? ""
      // The command may change its folder.
      let path: UnsafeMutablePointer<CChar>? =
        flag.placeholder == "FILE" && !value.hasPrefix("/") ? realpath(value, nil) : nil
      variables[flag.environmentName] = path.map { String(cString: $0) } ?? value
      free(path)
    }
    return variables
  }

  private static var ownName: String {
    var name: [UInt8] = Array(repeating: 0, count: 256)
    gethostname(&name, name.count - 1)
    return "\(String(decoding: name.prefix { $0 != 0 }, as: UTF8.self)), process \(getpid())"
  }
}
