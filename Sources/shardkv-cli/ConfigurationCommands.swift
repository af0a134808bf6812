import KVBasics
import KVClerk
import KVClusterView
import KVJSON
import KVShardMap
import KVWire

extension App {
  func query() throws -> ExitCode {
    var wanted: ConfigNumber?
    if let operand = parsed.operands.first {
      wanted = ConfigNumber(
        try Self.number(operand, "the number of a configuration", max: UInt64(Int64.max)))
    }
    let found = try configuration(wanted)
    let title =
      "Configuration \(found.number)   \(found.layout.shardCount) shards   "
      + "policy \(found.policy.name)   cause: \(found.reason)"
    let header = ["GROUP", "", "WEIGHT", "COUNT", "SHARDS", "REPLICAS"]
    show(found.json, [title] + table(header, found.groupRows, right: [2, 3]) + found.goalSentences)
    return .done
  }

  /// Shows the latest configurations, newest first, with their time, reason and moves.
  func history() throws -> ExitCode {
    var newest = try configuration()
    // Future moves are not part of the history.
    newest.goal = PlacementGoal()
    let wanted = UInt64(try parsed.integer("last", in: 1...1_000) ?? 10)
    let last = newest.number.rawValue
    // The oldest one shown needs its predecessor for the comparison.
    let first = last >= wanted ? last - wanted : 0
    var all: [Configuration] = []
    let outcomes = clients.runAll(
      (first..<last).map { .query(ConfigNumber($0)) }, timeout: timeout)
    for outcome in outcomes {
      switch outcome {
      case .reply(.configuration(let configuration, _, _)): all.append(configuration)
      case .reply(let body): throw unexpected(body)
      case .failed(let error): throw Self.failure(error, .usage)
      }
    }
    all.append(newest)
    // For a configuration that was deleted, the controllers return the oldest that they have.
    var lines = zip(all, all.dropFirst()).reversed().filter { $1.number == $0.number.next }.map {
      HistoryLine(from: $0, to: $1)
    }
    let view = clusterView(of: newest, endpoints, patience: min(timeout, 1_000_000_000))
    for group in view.groups {
      guard let copied = group.copied,
        let place = lines.firstIndex(where: { $0.madeAt <= copied.since })
      else { continue }
      lines[place].copied.append((group.group, copied))
    }
    show(
      .array(lines.map(\.json)),
      lines.isEmpty
        ? ["Configuration 0: no group has joined yet."]
        : table(HistoryLine.header, lines.map(\.cells), right: [0, 3, 4, 5])
          + lines.flatMap(\.copied).map { $1.sentence(of: $0) })
    return .done
  }
}

/// A configuration compared with its predecessor.
struct HistoryLine {
  static let header = [
    "NUMBER", "MADE (UTC)", "WHY", "MOVED", "TOOK", "PAUSE", "SHARDS OF GROUPS",
  ]

  private let made: Configuration
  private let plan: PlacementPlan
  /// Groups that continued from copied folders while it was the newest.
  var copied: [(group: GroupID, copied: NodeStatus.Copies)] = []

  var madeAt: UInt64 { made.madeAt }

  init(from before: Configuration, to after: Configuration) {
    made = after
    plan = PlacementPlan(from: before, to: after)
  }

  var cells: [String] {
    [
      "\(made.number)",
      made.isReconstructed ? "-" : UniversalTime(milliseconds: made.madeAt).text, made.reason,
      String(plan.movedCount), made.move.map { lasting(milliseconds: $0.duration) } ?? "-",
      made.move.map { lasting(milliseconds: $0.pause) } ?? "-",
      plan.counts.map { "\($0.group):\($0.after)" }.joined(separator: " "),
    ]
  }

  var json: JSON {
    JSON.fields([
      "configuration": .count(made.number.rawValue), "madeAt": .count(made.madeAt),
      "cause": .string(made.reason), "policy": .string(made.policy.name),
      "moved": .integer(plan.movedCount),
      "durationMs": made.move.map { .count($0.duration) } ?? .null,
      "pauseMs": made.move.map { .count($0.pause) } ?? .null,
      "shards": .object(
        plan.counts.map { JSON.Field(name: "\($0.group)", value: .integer($0.after)) }),
      "beganFromCopies": .array(
        copied.map { group, copied in
          JSON.fields([
            "group": .integer(Int(group.rawValue)), "upTo": .count(copied.upTo),
            "since": .count(copied.since),
          ])
        }),
    ])
  }
}

extension GroupShare {
  var text: String { isDrained ? "\(weight) drained" : "\(weight)" }
}

extension Configuration {
  var replicaAddresses: [String] { groupIDs.flatMap { record(of: $0)?.peerAddresses ?? [] } }

  /// The table of `query`.
  var groupRows: [[String]] {
    var rows = allGroups.map { group, record, word in
      let owned = shards.indices.filter { shards[$0].owner == group }
      return [
        "\(group)", goal.leaving.contains(group) ? "leaving" : word,
        word == "member" ? share(of: group).text : "", String(owned.count), ranges(owned),
        record.replicas.map(\.peer).joined(separator: " "),
      ]
    }
    let unowned = shards.indices.filter { shards[$0].owner == .none }
    if !unowned.isEmpty {
      rows.append(["none", "", "", String(unowned.count), ranges(unowned), ""])
    }
    return rows
  }

  var json: JSON {
    JSON.fields([
      "number": .count(number.rawValue), "policy": .string(policy.name),
      "cause": .string(reason), "madeAt": .count(madeAt),
      "mapping": .string(layout.mapping.name),
      "shards": .array(
        shards.enumerated().map { index, shard in
          JSON.fields([
            "shard": .integer(index), "group": .integer(Int(shard.owner.rawValue)),
            "since": .count(shard.since.rawValue),
            "source": .integer(Int(shard.source.rawValue)), "left": .count(shard.left.rawValue),
          ])
        }),
      "groups": .array(
        allGroups.map { group, record, word in
          JSON.fields([
            "group": .integer(Int(group.rawValue)), "member": .bool(word == "member"),
            "weight": .integer(Int(share(of: group).weight)),
            "drained": .bool(share(of: group).isDrained),
            "identity": .string("\(record.identity)"),
            "replicas": .array(
              record.replicas.map {
                JSON.fields(["id": .string("\($0.id)"), "address": .string($0.peer)])
              }),
          ])
        }),
      "targets": .array(
        goal.targets.sorted { $0.key < $1.key }.map { shard, group in
          JSON.fields([
            "shard": .integer(shard.index), "group": .integer(Int(group.rawValue)),
          ])
        }),
      "leaving": .array(goal.leaving.map { .integer(Int($0.rawValue)) }),
      "balancesLoad": .bool(goal.balancesLoad), "moveRate": .count(goal.moveRate),
      "eviction": .array(
        goal.eviction.sorted { $0.key < $1.key }.map { database, policy in
          JSON.fields(["database": .integer(database), "policy": .string(policy.name)])
        }),
      "durationMs": move.map { .count($0.duration) } ?? .null,
      "pauseMs": move.map { .count($0.pause) } ?? .null,
    ])
  }

  /// The next steps for shards that a command moves and that must be copied first; `nil`: there are
  /// none.
  func migrationSentence(after command: ControlCommand?) -> String? {
    var shards = goal.targets.keys.sorted()
    if case .move(let shard, _) = command { shards = shards.filter { $0 == shard } }
    guard let first = shards.first, let taker = goal.targets[first] else { return nil }
    let more = "'shardkv-cli status' shows the progress."
    if shards.count == 1 {
      return "Group \(owner(of: first)) serves shard \(first) until group \(taker) has a copy; "
        + more
    }
    return
      "\(shards.count) shards are moving: their present groups serve them until the new groups "
      + "have copies; \(more)"
  }

  /// Sentences about pending moves and changed settings.
  var goalSentences: [String] {
    var ways: [(from: GroupID, to: GroupID, shards: [Int])] = []
    for (shard, to) in goal.targets.sorted(by: { $0.key < $1.key }) {
      let from = owner(of: shard)
      if let place = ways.firstIndex(where: { $0.from == from && $0.to == to }) {
        ways[place].shards.append(shard.index)
      } else {
        ways.append((from, to, [shard.index]))
      }
    }
    var lines = ways.map { way in
      let isOne = way.shards.count == 1
      return "\(isOne ? "Shard" : "Shards") \(ranges(way.shards)) \(isOne ? "is" : "are") moving "
        + "from group \(way.from) to group \(way.to)."
    }
    if goal.balancesLoad { lines.append("The controllers balance the groups by load.") }
    if goal.moveRate > 0 {
      lines.append("Each group copies at most \(sized(goal.moveRate)) a second.")
    }
    return lines
      + goal.eviction.sorted { $0.key < $1.key }.map { EvictionPolicy.sentence($0, $1) }
  }
}
