import KVBasics
import KVClerk
import KVClusterView
import KVShardMap
import KVWire
import Testing

@testable import shardkv_cli

/// What `status` and `health` make of dead groups. The cluster is ``TestCluster``.
struct AvailabilityTests {
  let cluster = TestCluster()

  @Test func aReplicaCountsOnceAndAnOldEndpointNotAtAll() {
    var statuses = cluster.statuses
    statuses["localhost:7101"] = statuses["h:7101"]
    let view = ClusterView(
      cluster.configuration, nil, controllers: ["localhost:7101", "gone:7109"], statuses)
    #expect(view.groups.first?.replicas.map(\.address) == ["h:7101", "i:7102", "j:7103"])
    #expect(view.sentences().map(\.text) == ["Every group survives 1 failure."])
    #expect(view.isHealthy && view.verdict == .done)
  }

  @Test func shardsThatWaitForADeadGroupAreUnavailable() {
    var statuses = cluster.statuses(without: 1)
    for address in ["h:7121", "i:7122", "j:7123"] {
      statuses[address]?.configuration = ConfigNumber(3)
      statuses[address]?.shards += [0, 1].map {
        ShardSummary(
          shard: ShardID($0), status: .pulling, isOwned: true, keys: 0, bytes: 0)
      }
    }
    let view = ClusterView(cluster.afterLeave, nil, controllers: ["h:7101"], statuses)
    #expect(
      view.sentences().map(\.text) == [
        "Shards 0-1 are unavailable: group 2 waits for their data from group 1, which has lost its "
          + "majority (h:7111, i:7112, j:7113 do not answer). Start the nodes of group 1 again. "
          + "If all folders are lost for good, 'shardkv-cli leave 1 --give-up-data' lets its shards "
          + "start empty: see docs/guides/disaster-recovery.md.",
        "The controllers survive 1 failure.", "Group 2 survives 1 failure.",
      ])
    #expect(!view.isHealthy && !view.isAvailable && view.verdict == .unavailable)
    #expect(view.json.text.contains(#""healthy":false,"available":false,"unserved":[0,1]"#))
  }

  @Test func aShardIsServedUntilItIsFetched() {
    // Nobody has heard of the new configuration yet.
    let before = ClusterView(cluster.afterLeave, nil, controllers: ["h:7101"], cluster.statuses)
    #expect(before.gaps.isEmpty)
    var statuses = cluster.statuses
    for index in 1...3 { statuses[TestCluster.address(1, index)]?.shards[0].status = .bePulling }
    let moving = ClusterView(cluster.afterLeave, nil, controllers: ["h:7101"], statuses)
    #expect(moving.gaps.map { "\($0.shards) \($0.source)-\($0.owner)" } == ["[0] 1-2"])
    #expect(
      moving.sentences().first?.text == "Shard 0 is unavailable until group 2 has fetched it.")
  }

  @Test func aMissingReplicaIsNotHealthyThoughAllIsAvailable() {
    var statuses = cluster.statuses
    statuses["i:7112"] = nil
    let view = cluster.view(statuses)
    #expect(view.isAvailable && !view.isHealthy && view.verdict == .no)
    // The configuration cannot be changed without the controllers.
    let leaderless = cluster.view(cluster.statuses(without: 0))
    #expect(leaderless.gaps.isEmpty && leaderless.verdict == .unavailable)
  }

  /// `status --check` and `health --check` end with this.
  @Test func aGroupThatDoesNotCommitIsUnavailableWhateverItSays() {
    var report = HealthReport(view: cluster.view(cluster.statuses))
    #expect(report.code == .done && report.problems.isEmpty)
    report.failures = ["group 1: not done in time"]
    #expect(report.code == .unavailable && !report.isServing)
    #expect(report.problems == ["group 1: not done in time"])
    var statuses = cluster.statuses
    statuses["h:7111"]?.groupRoom = .low
    let full = HealthReport(view: cluster.view(statuses))
    // A cluster can be started though its disks are full.
    #expect(full.code == .unavailable && full.isServing)
  }
}
