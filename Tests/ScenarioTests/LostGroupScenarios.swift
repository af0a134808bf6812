import KVBasics
import KVShardMap
import KVSimulation
import Testing

/// Groups whose servers never come back, and what the others do for each other all the same.
struct LostGroupScenarios {
  /// All shards that the lost groups had go to the two healthy groups, and so do some that one of
  /// these gives to the other. Only the first have lost their data.
  @Test(arguments: [1, 8])
  func shardsOfHealthyGroupsMove(lost count: UInt32) throws {
    var settings = LabCluster.Settings(
      layout: try #require(ShardLayout(mapping: .slots, shardCount: 256)))
    let (old, new) = (GroupID(1), GroupID(2))
    let lost = (0..<count).map { GroupID(3 + $0) }
    settings.groups = ([old, new] + lost).map { ($0, 1) }
    settings.controllers = 1
    let lab = LabCluster(settings)
    try lab.join([old] + lost)
    let before = try lab.settledConfiguration(within: 60)
    for group in lost { lab.stop(group) }
    try lab.join([new])
    try lab.leave(lost)
    // The groups now request what the lost ones had.
    try lab.run(milliseconds: 3_000)
    let moving = (0..<256).map(ShardID.init).filter { before.owner(of: $0) == old }.prefix(12)
    for shard in moving { try lab.move(shard, to: new) }
    try lab.require("the shards of group \(old) in group \(new)", within: 20) {
      let reports = lab.cluster.leader(of: new)?.node?.shardReports() ?? []
      return moving.allSatisfy { shard in
        reports.contains { $0.shard == shard && $0.isOwned && $0.status == .settled }
      }
    }
  }
}
