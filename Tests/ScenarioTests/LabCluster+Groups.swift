import KVBasics
import KVShardMap
import KVSimulation
import Testing

/// Clusters whose groups are at work when a scenario begins.
extension LabCluster {
  /// Groups of three servers, of which `members` have joined; by default all.
  static func with(
    groups: [GroupID] = [GroupID(1)], members: [GroupID]? = nil, shards: Int = 4, seed: UInt64 = 1,
    _ change: (inout Settings) -> Void = { _ in }
  ) throws -> LabCluster {
    var settings = Settings(layout: try #require(ShardLayout(mapping: .slots, shardCount: shards)))
    settings.groups = groups.map { ($0, 3) }
    settings.seed = seed
    change(&settings)
    let lab = LabCluster(settings)
    let members = members ?? groups
    if !members.isEmpty { try lab.join(members) }
    return lab
  }

  /// Groups 1 and 2, of which the first has as many of the four shards, and the second the others.
  static func withTwoGroups(
    shardsOfFirst count: Int = 4, seed: UInt64, _ change: (inout Settings) -> Void
  ) throws -> LabCluster {
    let (first, second) = (GroupID(1), GroupID(2))
    let lab = try with(groups: [first, second], members: [first], seed: seed, change)
    try lab.join([second])
    for shard in 0..<4 { try lab.move(ShardID(shard), to: shard < count ? first : second) }
    try lab.awaitShards(of: [first, second])
    return lab
  }

  /// Waits until these groups have what the newest configuration gives them, and no more.
  func awaitShards(of groups: [GroupID]) throws {
    let newest = try settledConfiguration()
    try require("the shards to arrive") {
      groups.allSatisfy { group in
        servers(of: group).allSatisfy { server in
          guard let node = server.node, node.observation.configuration >= newest.number else {
            return false
          }
          let serving = node.shardReports().count { $0.isOwned && $0.status == .settled }
          return serving == newest.shards.count { $0.owner == group }
        }
      }
    }
  }
}
