import KVBasics
import KVClusterView
import KVShardMap

/// Shards that are or become unavailable after a change, because it needs a group that has lost its
/// majority as their source or target.
struct StrandedShards: Hashable {
  /// Shards that need the same dead group.
  struct Part: Hashable {
    var group: GroupID
    /// Whether the group has the data, or would receive it.
    var isSource: Bool
    var shards: [Int]
    /// As a replica or the owner reports it; `nil`: unknown.
    var keys: Int?
    var silent: [String]
    /// The owner serves the shards until they are copied.
    var isServed = false
  }

  /// A group that a change needs.
  struct Need: Hashable {
    var shard: ShardID
    var group: GroupID
    var isSource: Bool
    var isServed = false

    /// The needs of all moves between two configurations.
    static func all(from current: Configuration, to next: Configuration) -> [Need] {
      next.shards.indices.flatMap { index -> [Need] in
        let (shard, new) = (ShardID(index), next.shards[index])
        if current.owner(of: shard) != new.owner {
          return [
            Need(shard: shard, group: new.source, isSource: true),
            Need(shard: shard, group: new.owner, isSource: false),
          ].filter { $0.group != .none }
        }
        guard let taker = next.goal.targets[shard], taker != current.goal.targets[shard] else {
          return []
        }
        return [
          Need(shard: shard, group: new.owner, isSource: true),
          Need(shard: shard, group: taker, isSource: false, isServed: true),
        ]
      }
    }
  }

  var parts: [Part] = []

  /// - Parameter view: contains the groups of both configurations.
  init(from current: Configuration, to next: Configuration, _ view: ClusterView) {
    for need in Need.all(from: current, to: next) {
      // An unknown group counts as dead.
      let party = view.view(of: need.group)
      if let party, party.survives >= 0 { continue }
      let assignment = next.shards[need.shard.index]
      let holder = next.goal.targets[need.shard] == nil ? assignment.source : assignment.owner
      let keys = view.view(of: holder)?.report(of: need.shard)?.keys
      let place = parts.firstIndex { $0.group == need.group && $0.isSource == need.isSource }
      if let place {
        parts[place].shards.append(need.shard.index)
        parts[place].keys = parts[place].keys.flatMap { sum in keys.map { sum + $0 } }
      } else {
        parts.append(
          Part(
            group: need.group, isSource: need.isSource, shards: [need.shard.index], keys: keys,
            silent: party?.silent ?? [], isServed: need.isServed))
      }
    }
  }

  var isEmpty: Bool { parts.isEmpty }

  /// One sentence per group, with its shards, their keys and the reason.
  var sentences: [String] {
    parts.map { part in
      let keys =
        part.keys.map { "\(grouped($0)) \($0 == 1 ? "key" : "keys")" }
        ?? "unknown number of keys"
      let silent =
        part.silent.isEmpty
        ? ""
        : " (\(part.silent.joined(separator: ", ")) \(part.silent.count == 1 ? "does" : "do") not "
          + "answer)"
      let shards = "\(part.shards.count == 1 ? "shard" : "shards") \(ranges(part.shards)) (\(keys))"
      let role = part.isSource ? "which has the data of \(shards)" : "which is to get \(shards)"
      return "group \(part.group), \(role), has lost its majority\(silent)"
    }
  }

  /// Whether the shards remain available while the groups are dead.
  private var areServed: Bool { parts.allSatisfy(\.isServed) }

  /// Why the change is refused, with advice.
  var refusal: String {
    let end =
      areServed
      ? "these shards would stay where they are until the group's nodes run again."
      : "these shards would be unavailable until the group's nodes run again, and lost if they "
        + "never do."
    return (sentences + ["Nothing was changed: \(end) Start the nodes first, or add --force."])
      .joined(separator: "\n")
  }

  /// The consequence after --force.
  var warning: String {
    let end =
      areServed
      ? "These shards stay where they are until the group's nodes run again."
      : "These shards are unavailable until the group's nodes run again: do not delete their data."
    return (sentences + [end]).joined(separator: "\n")
  }
}

extension App {
  /// The shards that a change strands. Nodes without an answer are asked again for some seconds.
  func stranded(by command: ControlCommand) throws(Failure) -> StrandedShards? {
    guard case .planned(let next) = try reply(.plan(command), refusedCode: .no) else {
      return nil
    }
    let current = try predecessor(of: next)
    // Only groups that take part in the change.
    var parties = next
    let names = Set(StrandedShards.Need.all(from: current, to: next).map(\.group))
    parties.groups = next.groups.filter { names.contains($0.key) }
    parties.departed = next.departed.filter { names.contains($0.key) }
    let deadline = clients.now.monotonic + min(timeout, 5_000_000_000)
    while true {
      let view = clusterView(of: parties, [], patience: min(timeout, 500_000_000))
      let found = StrandedShards(from: current, to: next, view)
      if found.isEmpty { return nil }
      guard clients.pause(milliseconds: 100, before: deadline) else { return found }
    }
  }
}
