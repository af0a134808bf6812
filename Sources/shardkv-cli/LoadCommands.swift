import KVArguments
import KVBasics
import KVClerk
import KVClusterView
import KVJSON
import KVShardMap
import KVWire

let loadCommands = [
  Command(
    "hot", summary: "Show the shards and keys with the most requests.",
    details: """
      Rates are averages of the last seconds. Keys are found by sampling, and only the hottest. If a
      single key causes most of the load of a shard or group, the output says so: moving shards
      cannot help then.
      Example: shardkv-cli hot
      """),
  Command(
    "balance", operands: "load|shards", count: 1...1,
    summary: "Balance the groups by load, or only by their number of shards.",
    details: """
      load     the controllers move shards from busy groups to idle ones, a few at a time
      shards   shards move only when groups or settings change (the default)

      'rebalance --dry-run' shows what would move, and the load of the groups before and after.
      Example: shardkv-cli balance load
      """),
  Command(
    "move-rate", operands: "RATE|default", count: 1...3,
    summary: "Limit how fast each group copies shards that move to it.",
    details: """
      RATE needs a unit: 50MiB, '50 MB/s' or 1GiB/s. 'default' returns to the setting of each node.
      The limit also applies to moves that have begun.
      Example: shardkv-cli move-rate 50MiB
      """),
]

extension App {
  func hot() throws -> ExitCode {
    let load = ClusterLoad(try clusterView(needsConfiguration: true))
    show(load.json, load.lines())
    guard load.groups.isEmpty else { return .done }
    if load.gaps.isEmpty {
      throw Failure(
        .no,
        "no group has joined the cluster: there is no load")
    }
    throw Failure(.unavailable, "no group reports its load")
  }

  func balance() throws -> ExitCode {
    let word = trimmed(parsed.operands[0]).lowercased()
    guard ["load", "shards"].contains(word) else {
      throw Failure(.usage, "'\(parsed.operands[0])' must be 'load' or 'shards'")
    }
    let isOn = word == "load"
    return try set(
      .balanceLoad(isOn), [.init(name: "balancesLoad", value: .bool(isOn))],
      isOn
        ? "the controllers now balance the groups by load"
        : "the controllers no longer balance by load: the policy alone places the shards")
  }

  func moveRate() throws -> ExitCode {
    let rate = try Self.moveRate(trimmed(parsed.operands.joined(separator: " ")))
    return try set(
      .moveRate(rate), [.init(name: "moveRate", value: .count(rate))],
      rate == 0
        ? "each group copies as fast as the settings of its nodes allow"
        : "each group copies at most \(sized(rate)) a second")
  }

  /// Parses `50MiB`, `1.5 GiB/s` or `50 MB/s`. Returns 0 for `default`.
  static func moveRate(_ typed: String) throws(Failure) -> UInt64 {
    if typed.lowercased() == "default" { return 0 }
    do throws(ValueError) {
      if typed.allSatisfy(\.isNumber), !typed.isEmpty {
        throw ValueError("the unit is missing; did you mean \(typed)MiB?")
      }
      let rate = try Quantity.bytes(typed, isRate: true)
      // At a lower rate, moving an average shard would take days.
      guard rate >= 64 << 10 else {
        throw ValueError("the minimum is 64KiB a second; 'default' removes a limit")
      }
      return UInt64(rate)
    } catch {
      throw Failure(.usage, "'\(typed)' is not a rate: \(error)")
    }
  }

  /// Changes a setting of the controllers, which creates no configuration.
  /// - Parameters:
  ///   - level: the first one that has the setting.
  ///   - members: of the object for programs.
  func set(
    _ command: ControlCommand, since level: FeatureLevel = .loadBalancing, _ members: [JSON.Field],
    _ text: String
  ) throws -> ExitCode {
    let old = try levels(of: GroupParty(self, .none)).older(than: level)
    guard old.isEmpty else {
      // Older versions may know the command, but not this value.
      let words = [parsed.command] + (level > .eviction ? parsed.operands : [])
      let typed = words.joined(separator: " ")
      throw Failure(
        .no,
        "\(old.joined(separator: ", ")) \(old.count == 1 ? "runs" : "run") an older version, which "
          + "does not support '\(typed)'. Nothing was changed: upgrade the controllers "
          + "first ('shardkv-cli upgrade' lists the nodes that are left).")
    }
    switch try reply(.control(command, expected: nil), refusedCode: .no) {
    case .done: return done(text, .object(members))
    case let body: throw unexpected(body)
    }
  }
}

extension ClusterLoad {
  /// The `count` hottest shards and keys.
  func lines(_ count: Int = 10) -> [String] {
    guard total.requests > 0 else {
      return gaps + (groups.isEmpty ? [] : ["There were almost no requests in the last seconds."])
    }
    let parts = groups.map {
      "group \($0.group) \(Self.share($0.sum.requests, of: total.requests))"
    }
    var lines = gaps
    lines.append("\(grouped(total.requests)) requests a second: \(parts.joined(separator: ", ")).")
    lines += shardTable("SHARD", Array(shards.prefix(count)))
    if keys.isEmpty {
      lines.append("No key stands out.")
    } else {
      let rows = keys.prefix(count).map { key in
        [
          grouped(key.hot.operations), Self.share(key.hot.operations, of: total.requests),
          "\(key.hot.shard)", "\(key.group)", shown(stored: key.hot.key),
        ]
      }
      lines +=
        [""]
        + table(
          ["REQUESTS/S", "SHARE", "SHARD", "GROUP", "KEY"], rows, right: [0, 1, 2, 3])
    }
    if let advice = advice(naming: shown(stored:)) { lines += ["", advice] }
    return lines
  }

  func shardTable(_ title: String, _ shards: [(group: GroupID, load: ShardLoad)]) -> [String] {
    let rows = shards.map { group, load in
      [
        "\(load.shard)", "\(group)", grouped(load.reads), grouped(load.writes), sized(load.bytes),
        Self.share(load.reads + load.writes, of: total.requests),
      ]
    }
    return table(
      [title, "GROUP", "READS/S", "WRITES/S", "DATA/S", "SHARE"], rows, right: [0, 1, 2, 3, 4, 5])
  }
}

extension GroupLevels {
  /// The addresses of replicas with a program older than `level`.
  func older(than level: FeatureLevel) -> [String] {
    known.filter { $0.value.map { $0 < level } ?? false }.keys.sorted()
  }
}
