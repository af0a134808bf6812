import KVBasics
import KVClusterView
import KVShardMap
import KVWire
import Testing

@testable import shardkv_cli

/// Changes that need a group without a majority. The cluster is ``TestCluster``.
struct StrandedShardsTests {
  let cluster = TestCluster()

  func stranded(_ next: Configuration, _ statuses: [String: NodeStatus]) throws -> StrandedShards {
    StrandedShards(
      from: cluster.configuration, to: next,
      ClusterView(next, nil, controllers: [], statuses))
  }

  @Test func aChangeThatNeedsADeadGroupIsRefusedWithWhatIsLost() throws {
    let next = cluster.afterLeave
    #expect(try stranded(next, cluster.statuses).isEmpty)
    #expect(
      try stranded(next, cluster.statuses(without: 1)).sentences == [
        "group 1, which has the data of shards 0-1 (unknown number of keys), has lost its "
          + "majority (h:7111, i:7112, j:7113 do not answer)"
      ])
    // One that is left cannot serve, but knows what there is.
    let found = try stranded(next, cluster.statuses(without: 1, except: "j:7113"))
    #expect(found.parts.map(\.keys) == [2])
    #expect(found.refusal.contains("Nothing was changed") && found.refusal.contains("--force"))
  }

  @Test func aChangeThatGivesShardsToADeadGroupIsRefused() throws {
    var next = cluster.configuration
    next.number = ConfigNumber(3)
    next.shards[1] = next.shards[1].handedOver(to: GroupID(2), in: next.number)
    #expect(
      try stranded(next, cluster.statuses(without: 2)).sentences == [
        "group 2, which is to get shard 1 (1 key), has lost its majority (h:7121, i:7122, j:7123 do "
          + "not answer)"
      ])
    // A dead group that has nothing to do with the change does not hold it up.
    next.shards[1].owner = GroupID(1)
    #expect(try stranded(next, cluster.statuses(without: 2)).isEmpty)
  }
}
