import KVBasics
import KVRESP
import KVRedisCommands

/// The parameters of CONFIG that clients and tools ask for, with this server's values under Redis'
/// names. None can be changed; setting one to its present value is answered with OK.
package struct ConfigParameters: Sendable {
  /// Sorted by name.
  private let entries: [(name: String, value: String)]

  /// - Parameter database: the one that the client has selected.
  package init(_ settings: RedisServerSettings, database: Int = 0) {
    let eviction = settings.eviction(of: database)
    func yesNo(_ value: Bool) -> String { value ? "yes" : "no" }
    let list = [
      // Every write is in a synced log before it is answered.
      ("appendonly", "yes"), ("appendfsync", "always"), ("save", ""),
      ("databases", "\(settings.databases)"), ("maxmemory", "\(eviction.memoryMax)"),
      ("maxmemory-policy", eviction.policy), ("maxmemory-clients", "0"),
      ("maxclients", "\(settings.clientsMax)"), ("port", "\(settings.port)"), ("timeout", "0"),
      ("proto-max-bulk-len", "\(settings.valueBytesMax)"), ("io-threads", "1"),
      ("cluster-enabled", yesNo(settings.isCluster)), ("cluster-require-full-coverage", "no"),
      ("cluster-allow-reads-when-down", "no"),
      ("enable-debug-command", yesNo(settings.allowsDebug)),
      ("latency-monitor-threshold", "0"), ("latency-tracking", "no"),
      ("slowlog-log-slower-than", "10000"), ("slowlog-max-len", "128"),
      ("notify-keyspace-events", settings.notifications.text),
      ("lua-time-limit", "5000"), ("busy-reply-threshold", "5000"), ("activedefrag", "no"),
      ("replica-read-only", "yes"), ("replica-serve-stale-data", "yes"),
      // What OBJECT ENCODING goes by; Redis still knows the old names, too.
      ("hash-max-listpack-entries", "128"), ("hash-max-listpack-value", "64"),
      ("hash-max-ziplist-entries", "128"), ("hash-max-ziplist-value", "64"),
      ("zset-max-listpack-entries", "128"), ("zset-max-listpack-value", "64"),
      ("zset-max-ziplist-entries", "128"), ("zset-max-ziplist-value", "64"),
      ("set-max-intset-entries", "512"),
    ]
    entries = list.sorted { $0.0 < $1.0 }.map { (name: $0.0, value: $0.1) }
  }

  /// The answer to CONFIG GET: each parameter that matches a pattern, once, sorted by name. A
  /// parameter that was requested by its full name keeps the spelling of the request.
  package func reply(_ patterns: [[UInt8]]) -> RESPReply {
    let globs = patterns.map { (text: $0, glob: GlobPattern($0.map(asciiLowercased))) }
    var pairs: [RESPReply.Pair] = []
    for entry in entries {
      let name = Array(entry.name.utf8)
      guard let first = globs.first(where: { $0.glob.matches(name) }) else { continue }
      let isWhole = first.text.map(asciiLowercased) == name
      pairs.append(.init(.bulk(isWhole ? first.text : name), .bulk(entry.value)))
    }
    return .map(pairs)
  }

  /// The answer to CONFIG SET with names and values in turn: OK if all parameters already have
  /// these values.
  package func setReply(_ pairs: [[UInt8]]) -> RESPReply {
    var seen: Set<String> = []
    var refusal: CommandError?
    for index in stride(from: 0, to: pairs.count - 1, by: 2) {
      let name = option(pairs[index])
      guard let entry = entries.first(where: { $0.name == name }) else {
        return .error(
          CommandError(
            "ERR Unknown option or number of arguments for CONFIG SET - '", bytes: pairs[index], "'"
          ).text)
      }
      guard seen.insert(name).inserted else { return Self.failure(name, "duplicate parameter") }
      if refusal == nil, !Self.isSame(entry, pairs[index + 1]) {
        let other =
          name == "maxmemory-policy"
          ? ": use 'shardkv-cli eviction'" : name == "maxmemory" ? ": use --memory-max" : ""
        refusal = CommandError(
          Self.failureText(
            name, "it is '\(entry.value)' on this server and cannot be changed\(other)"))
      }
    }
    return refusal.map { .error($0.text) } ?? .ok
  }

  private static func isSame(_ entry: (name: String, value: String), _ value: [UInt8]) -> Bool {
    let text = String(decoding: value, as: UTF8.self)
    return text == entry.value
      || entry.name == "notify-keyspace-events" && KeyNotifications(text)?.text == entry.value
  }

  private static func failure(_ name: String, _ why: String) -> RESPReply {
    .error(failureText(name, why))
  }

  private static func failureText(_ name: String, _ why: String) -> String {
    "ERR CONFIG SET failed (possibly related to argument '\(name)') - \(why)"
  }
}
