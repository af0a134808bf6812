import KVBasics
import KVJSON
import KVShardMap
import KVWire

/// What clients ask of the cluster, as the leaders of the groups count it.
package struct ClusterLoad: Sendable {
  /// Each a second.
  package struct Sum: Hashable, Sendable {
    package var reads: UInt64 = 0
    package var writes: UInt64 = 0
    /// Of keys and values, both ways.
    package var bytes: UInt64 = 0

    package var requests: UInt64 { reads.addingClamped(writes) }

    static func += (sum: inout Sum, load: ShardLoad) {
      sum.reads = sum.reads.addingClamped(load.reads)
      sum.writes = sum.writes.addingClamped(load.writes)
      sum.bytes = sum.bytes.addingClamped(load.bytes)
    }
  }

  package struct Key: Hashable, Sendable {
    package var group: GroupID
    package var hot: NodeStatus.HotKey
  }

  /// The hottest first.
  package private(set) var shards: [(group: GroupID, load: ShardLoad)] = []
  package private(set) var keys: [Key] = []
  /// All groups whose load is known, ascending.
  package private(set) var groups: [(group: GroupID, sum: Sum)] = []
  package private(set) var total = Sum()
  /// Why the load of some groups is not known, in sentences.
  package private(set) var gaps: [String] = []

  package init(_ view: ClusterView) {
    for party in view.groups where party.group != .none {
      guard let leader = party.leader else {
        if party.isMember {
          gaps.append("The load of group \(party.group) is unknown: it has no leader.")
        }
        continue
      }
      guard leader.knownLevel.allowsLoadBalancing else {
        gaps.append("The load of group \(party.group) is unknown: it runs an older version.")
        continue
      }
      var sum = Sum()
      for load in leader.loads {
        sum += load
        total += load
        shards.append((party.group, load))
      }
      groups.append((party.group, sum))
      keys += leader.hotKeys.map { Key(group: party.group, hot: $0) }
    }
    shards.sort {
      let (left, right) = ($0.load.reads + $0.load.writes, $1.load.reads + $1.load.writes)
      return left != right ? left > right : $0.load.shard < $1.load.shard
    }
    keys.sort {
      let (left, right) = ($0.hot.operations, $1.hot.operations)
      return left != right ? left > right : $0.hot.key.lexicographicallyPrecedes($1.hot.key)
    }
  }

  /// Requests a second of each group, were the shards where that configuration is to have them.
  package func requests(in configuration: Configuration) -> [GroupID: UInt64] {
    var requests: [GroupID: UInt64] = [:]
    for (_, load) in shards {
      let owner = configuration.nextOwner(of: load.shard)
      requests[owner] = (requests[owner] ?? 0).addingClamped(load.reads + load.writes)
    }
    return requests
  }

  /// What to do about a key that gets most of the requests to a group or shard, so that moving
  /// shards cannot help; `nil`: there is no such key.
  package var advice: String? { advice(naming: shown) }

  /// The same, with the key as `name` shows it.
  package func advice(naming name: ([UInt8]) -> String) -> String? {
    guard let key = keys.first, let group = groups.first(where: { $0.group == key.group }),
      let shard = shards.first(where: { $0.load.shard == key.hot.shard && $0.group == key.group })
    else { return nil }
    let ofShard = shard.load.reads + shard.load.writes
    let place: String
    let whole: UInt64
    if key.hot.operations > group.sum.requests / 2 {
      (place, whole) = ("group \(key.group)", group.sum.requests)
    } else if key.hot.operations > ofShard / 2 {
      (place, whole) = ("shard \(key.hot.shard)", ofShard)
    } else {
      return nil
    }
    return "Key \(name(key.hot.key)) gets \(Self.share(key.hot.operations, of: whole)) of the "
      + "requests to \(place), so moving shards does not help. Spread its data over several keys, "
      + "or let all replicas answer its reads ('get --from-any')."
  }

  /// `61 %`
  package static func share(_ part: UInt64, of whole: UInt64) -> String {
    guard whole > 0 else { return "0 %" }
    return "\(fixed(min(100, Double(part) / Double(whole) * 100), 0)) %"
  }

  package var json: JSON {
    JSON.fields([
      "requests": .count(total.requests),
      "groups": .array(
        groups.map { group, sum in
          JSON.fields([
            "group": .integer(Int(group.rawValue)), "reads": .count(sum.reads),
            "writes": .count(sum.writes), "bytes": .count(sum.bytes),
          ])
        }),
      "shards": .array(
        shards.map { group, load in
          JSON.fields([
            "shard": .integer(load.shard.index), "group": .integer(Int(group.rawValue)),
            "reads": .count(load.reads), "writes": .count(load.writes),
            "bytes": .count(load.bytes),
          ])
        }),
      "keys": .array(
        keys.map { key in
          JSON.fields([
            "key": .bytes(key.hot.key), "shard": .integer(key.hot.shard.index),
            "group": .integer(Int(key.group.rawValue)), "requests": .count(key.hot.operations),
          ])
        }),
      "unknown": .array(gaps.map { .string($0) }),
      "advice": advice.map { .string($0) } ?? .null,
    ])
  }
}
