import KVJSON

/// The settings that hold for all machines of a cluster. `shardkv-cli machines set` changes them.
package struct PlannerSettings: Hashable, Sendable {
  /// Each node connects to each other group, so more groups would need too many connections.
  package static let groupsMax = 32
  package static let replicasMax = 7
  package static let replicaMemoryMin = 64 << 20
  /// From 15 s to 30 days.
  package static let replaceAfterRange = 15...2_592_000

  /// How many shard groups there are to be.
  package var groups: Int = 1
  /// Whether ``groups`` rises with new machines, and falls when machines are removed.
  package var scalesGroups: Bool = false
  /// The voters of a new group.
  package var replicas: Int = 3
  /// The memory limit of each data replica in bytes; 0: each has its own.
  package var replicaMemory: Int = 0
  /// For how many seconds a machine or replica must be absent before it is replaced.
  package var replaceAfter: Int = 600
  /// Whether leaders are spread over the hosts.
  package var spreadsLeaders: Bool = true

  package init() {}

  /// The ``replicaMemory`` for replicas that have this many bytes each on the smallest machine. It
  /// is a little less, because machines of one type differ by some megabytes.
  package static func replicaMemory(ofShare bytes: Int) -> Int {
    max(replicaMemoryMin, ((bytes / 32 * 31) >> 20) << 20)
  }

  /// The most groups whose replicas fit on different ones of the machines with these capacities.
  package func groupsThatFit(_ capacities: [Int]) -> Int {
    (0...Self.groupsMax).last { count in
      capacities.reduce(0) { $0 + min($1, count) } >= replicas * count
    } ?? 0
  }

  /// The number of groups for `auto`. It leaves room for the loss of the largest machine, unless
  /// that would use less than the largest ones alone can.
  package func automaticGroups(_ capacities: [Int]) -> Int {
    let sorted = capacities.sorted()
    return max(groupsThatFit(sorted.suffix(replicas)), groupsThatFit(sorted.dropLast()))
  }
}

extension PlannerSettings: JSONCoded {
  package var json: JSON {
    .fields([
      "groups": groups.json, "scalesGroups": scalesGroups.json, "replicas": replicas.json,
      "replicaMemory": replicaMemory.json, "replaceAfterSeconds": replaceAfter.json,
      "spreadsLeaders": spreadsLeaders.json,
    ])
  }

  package init(json: JSON) throws(DocumentError) {
    groups = try json.read("groups")
    scalesGroups = try json.read("scalesGroups")
    replicas = try json.read("replicas", in: 1...64)
    replicaMemory = try json.read("replicaMemory")
    replaceAfter = try json.read("replaceAfterSeconds", in: Self.replaceAfterRange)
    spreadsLeaders = try json.read("spreadsLeaders")
  }
}
