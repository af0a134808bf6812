import KVBasics
import KVRESP

/// The only client of a database that stays in one group. It adds and removes keys at any node, and
/// compares what it knows with the commands that need the whole database.
final class SwarmDatabaseClient: SwarmRedisUser {
  private let database: Int
  private var written = 0
  /// The latest one, for messages.
  private var request = ""
  /// The keys that certainly exist, and those that may.
  private var certain: Set<String> = []
  private var possible: Set<String> = []

  init(
    _ database: Int, _ cluster: SimulatedCluster, _ options: SwarmOptions,
    generator: SeededGenerator
  ) {
    self.database = database
    super.init(cluster, options, generator: generator)
  }

  private func call(_ commands: [String]..., then: @escaping (RESPReply?) -> Void) {
    let replica = anyReplica()
    request = "\(commands) at \(replica?.host.name ?? "no node")"
    send([["SELECT", "\(database)"]] + commands, to: replica) { [unowned self] replies in
      defer { begin() }
      // A node that does not know its group's feature level yet refuses SELECT.
      guard replies?.first == .ok else { return }
      if case .error(let text, _)? = replies?.last,
        case let words = String(decoding: text, as: UTF8.self),
        words.contains("one group") || words.hasPrefix("CROSSSLOT")
      {
        cluster.simulator.fail(
          .wrongResult, "database \(database) answers \(request) with \(words)")
      }
      then(replies?.last)
    }
  }

  override func step() {
    switch generator.next(in: 0..<8) {
    case 0: call(["KEYS", "key*"], then: compare)
    case 1: call(["EVAL", "keys,key*", "0"], then: compare)
    case 2:
      call(["EVAL", "scan,0,match,key*,count,9999", "0"]) { [unowned self] in
        if case .array(let parts)? = $0 { compare(parts.last) }
      }
    case 3: call(["SORT_RO", "members", "BY", "nosort", "GET", "key*"], then: compare)
    default: if certain.count < 12 { add() } else { remove() }
    }
  }

  /// Each key has its name as its value, and its number in a set.
  private func add() {
    written += 1
    let key = "key\(written)"
    possible.insert(key)
    call(["MULTI"], ["SET", key, key], ["SADD", "members", "\(written)"], ["EXEC"]) {
      [unowned self] in if case .array? = $0 { certain.insert(key) }
    }
  }

  private func remove() {
    guard let key = certain.min() else { return }
    certain.remove(key)
    call(["MULTI"], ["DEL", key], ["SREM", "members", String(key.dropFirst(3))], ["EXEC"]) {
      [unowned self] in if case .array? = $0 { possible.remove(key) }
    }
  }

  private func compare(_ reply: RESPReply?) {
    guard case .array(let elements)? = reply else { return }
    let names = elements.map { element in
      if case .bulk(let name) = element { String(decoding: name, as: UTF8.self) } else { "(nil)" }
    }
    counters[.listedDatabases] += 1
    guard !certain.isSubset(of: names) || !possible.isSuperset(of: names) else { return }
    cluster.simulator.fail(
      .wrongResult,
      "database \(database) lists \(names.sorted()) for \(request), but has \(certain.sorted())")
  }
}
