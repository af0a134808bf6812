import KVBasics
import KVClusterView
import KVJSON
import KVShardMap

/// The moves between two configurations, with their reasons.
struct PlacementPlan {
  /// Shards with the same source, target and reason.
  struct Move: Hashable {
    var shards: [Int]
    /// ``GroupID/none``: no owner.
    var from: GroupID
    var to: GroupID
    var why: String
  }

  /// The planned configuration, or the newest one if nothing changes.
  var number: ConfigNumber
  var isChange: Bool
  var moves: [Move] = []
  var shardCount = 0
  var counts: [(group: GroupID, before: Int, after: Int)] = []
  /// Requests per second to each group's shards before and after; empty: unknown.
  private(set) var loads: [(group: GroupID, before: UInt64, after: UInt64)] = []

  init(unchanged number: ConfigNumber) {
    self.number = number
    isChange = false
  }

  /// Compares a configuration with the next one. A shard that is moving counts for its target.
  ///
  /// - Parameter load: set if shards move because of their load.
  init(from current: Configuration, to next: Configuration, load: ClusterLoad? = nil) {
    number = next.number
    isChange = true
    shardCount = next.shards.count
    let before = Self.counts(current)
    let after = Self.counts(next)
    counts = Set(before.keys).union(after.keys).union(next.groups.keys).sorted().map {
      ($0, before[$0] ?? 0, after[$0] ?? 0)
    }
    if let load, load.total.requests > 0 {
      let old = load.requests(in: current)
      let new = load.requests(in: next)
      loads = counts.map { ($0.group, old[$0.group] ?? 0, new[$0.group] ?? 0) }
    }
    for shard in next.shards.indices {
      let from = current.nextOwner(of: ShardID(shard))
      let to = next.nextOwner(of: ShardID(shard))
      if from == to { continue }
      if let way = moves.firstIndex(where: { $0.from == from && $0.to == to }) {
        moves[way].shards.append(shard)
      } else {
        moves.append(
          Move(shards: [shard], from: from, to: to, why: reason(from: from, to: to, next)))
      }
    }
    moves.sort { ($0.from, $0.to) < ($1.from, $1.to) }
  }

  var movedCount: Int { moves.reduce(0) { $0 + $1.shards.count } }

  private static func counts(_ configuration: Configuration) -> [GroupID: Int] {
    var counts: [GroupID: Int] = [:]
    for shard in configuration.shards.indices {
      let owner = configuration.nextOwner(of: ShardID(shard))
      if owner != .none { counts[owner, default: 0] += 1 }
    }
    return counts
  }

  private func reason(from: GroupID, to: GroupID, _ next: Configuration) -> String {
    if case .move = next.cause { return "manual move" }
    if to == .none { return "no group is left to own it" }
    if from == .none { return "no group owns it" }
    if next.groups[from] == nil || next.goal.leaving.contains(from) {
      return "group \(from) leaves"
    }
    let share = next.share(of: from)
    if share.isDrained { return "group \(from) is drained" }
    if share.weight == 0 { return "group \(from) has weight 0" }
    if next.policy == .consistentHash { return "the hash ring places it in group \(to)" }
    if let giver = loads.first(where: { $0.group == from }),
      let taker = loads.first(where: { $0.group == to }), giver.before > taker.before
    {
      return "group \(from) gets \(grouped(giver.before)) requests a second, group \(to) "
        + "only \(grouped(taker.before))"
    }
    let count = counts.first { $0.group == from }
    return "group \(from) has \(count?.before ?? 0), its share is \(count?.after ?? 0)"
  }

  func lines() -> [String] {
    guard isChange else {
      return ["Nothing would change: configuration \(number) stays in use."]
    }
    guard !moves.isEmpty else {
      return ["Configuration \(number) would move no shard."]
    }
    let rows = moves.map {
      [
        ranges($0.shards), String($0.shards.count), Self.name($0.from), Self.name($0.to), $0.why,
      ]
    }
    let ends = counts.map { "group \($0.group) \($0.before) -> \($0.after)" }
    let changes = loads.map {
      "group \($0.group) \(grouped($0.before)) -> \(grouped($0.after))"
    }
    return [
      "Configuration \(number) would move \(movedCount) of \(shardCount) shards."
    ] + table(["SHARDS", "COUNT", "FROM", "TO", "WHY"], rows, right: [1])
      + (changes.isEmpty ? [] : ["Requests a second: \(changes.joined(separator: ", "))."])
      + ["Shards: \(ends.joined(separator: ", ")). Nothing was changed."]
  }

  private static func name(_ group: GroupID) -> String { group == .none ? "none" : "\(group)" }

  var json: JSON {
    JSON.fields([
      "configuration": .count(number.rawValue), "wouldChange": .bool(isChange),
      "moves": .array(
        moves.flatMap { move in
          move.shards.map { shard in
            JSON.fields([
              "shard": .integer(shard), "from": .integer(Int(move.from.rawValue)),
              "to": .integer(Int(move.to.rawValue)), "why": .string(move.why),
            ])
          }
        }),
      "loads": .array(
        loads.map { group, before, after in
          JSON.fields([
            "group": .integer(Int(group.rawValue)), "before": .count(before),
            "after": .count(after),
          ])
        }),
    ])
  }
}
