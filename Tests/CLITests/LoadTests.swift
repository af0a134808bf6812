import KVBasics
import KVClusterView
import KVShardMap
import KVWire
import Testing

@testable import shardkv_cli

/// What people see of load. The cluster is ``TestCluster``.
struct LoadTests {
  let cluster = TestCluster()

  /// Group 1 has 1,000 requests a second, 900 of them in shard 0; group 2 has 200 in shard 2.
  func statuses(hot: UInt64) -> [String: NodeStatus] {
    var statuses = cluster.statuses.mapValues { status in
      var status = status
      status.knownLevel = .newest
      return status
    }
    statuses["h:7111"]?.loads = [
      ShardLoad(shard: ShardID(0), reads: 800, writes: 100, bytes: 2 << 20),
      ShardLoad(shard: ShardID(1), reads: 100, writes: 0, bytes: 1_000),
    ]
    statuses["h:7121"]?.loads = [
      ShardLoad(shard: ShardID(2), reads: 0, writes: 200, bytes: 100)
    ]
    if hot > 0 {
      statuses["h:7111"]?.hotKeys = [
        NodeStatus.HotKey(key: [0x61, 0x0A, 0x22], shard: ShardID(0), operations: hot)
      ]
    }
    return statuses
  }

  func load(_ statuses: [String: NodeStatus]) throws -> ClusterLoad {
    ClusterLoad(cluster.view(statuses))
  }

  @Test func theHottestComeFirst() throws {
    #expect(
      try load(statuses(hot: 120)).lines() == [
        "1,200 requests a second: group 1 83 %, group 2 17 %.",
        "SHARD  GROUP  READS/S  WRITES/S   DATA/S  SHARE",
        "    0      1      800       100  2.0 MiB   75 %",
        "    2      2        0       200    100 B   17 %",
        "    1      1      100         0   1000 B    8 %", "",
        "REQUESTS/S  SHARE  SHARD  GROUP  KEY",
        #"       120   10 %      0      1  "a\n\"""#,
      ])
    let text = try load(statuses(hot: 0)).lines().joined(separator: "\n")
    #expect(text.hasSuffix("No key stands out."))
  }

  @Test func aKeyThatIsAllTheHeatIsNamed() throws {
    #expect(try load(statuses(hot: 450)).advice == nil)
    let shard = try #require(try load(statuses(hot: 460)).advice)
    #expect(shard.hasPrefix(#"Key "a\n\"" gets 51 % of the requests to shard 0, so moving shards"#))
    let group = try #require(try load(statuses(hot: 600)).advice)
    #expect(group.contains("gets 60 % of the requests to group 1,"))
    #expect(try load(statuses(hot: 600)).json.text.contains(#""advice":"Key "#))
  }

  @Test func whatIsNotKnownIsSaid() throws {
    var statuses = statuses(hot: 0)
    statuses["h:7111"]?.role = .follower
    statuses["h:7121"]?.knownLevel = .one
    let load = try load(statuses)
    #expect(
      load.lines() == [
        "The load of group 1 is unknown: it has no leader.",
        "The load of group 2 is unknown: it runs an older version.",
      ])
    #expect(load.groups.isEmpty)
    let idle = self.statuses(hot: 0).mapValues { status in
      var status = status
      status.loads = []
      return status
    }
    #expect(try self.load(idle).lines() == ["There were almost no requests in the last seconds."])
  }

  @Test func plansShowTheLoadOfTheGroups() throws {
    let current = cluster.configuration
    var next = current
    next.number = next.number.next
    next.cause = .rebalance
    next.goal = PlacementGoal(targets: [ShardID(0): GroupID(2)], balancesLoad: true)
    let plan = PlacementPlan(from: current, to: next, load: try load(statuses(hot: 0)))
    #expect(
      plan.lines() == [
        "Configuration 3 would move 1 of 4 shards.",
        "SHARDS  COUNT  FROM  TO  WHY",
        "0           1  1     2   group 1 gets 1,000 requests a second, group 2 only 200",
        "Requests a second: group 1 1,000 -> 100, group 2 200 -> 1,100.",
        "Shards: group 1 2 -> 1, group 2 2 -> 3. Nothing was changed.",
      ])
    #expect(plan.json.text.contains(#""loads":[{"group":1,"before":1000,"after":100}"#))
  }

  @Test(arguments: [
    ("50MiB", 50 << 20), ("1.5 gib / s", 3 << 29), ("100000 B", 100_000), ("Default", 0),
  ])
  func ratesAsPeopleTypeThem(_ text: String, _ bytes: UInt64) throws {
    #expect(try App.moveRate(text) == bytes)
  }

  @Test(arguments: [
    ("50", "the unit is missing; did you mean 50MiB?"), ("50Mb/s", "may mean bits"),
    ("", "empty"), ("-5MiB", "negative"), ("50B", "the minimum is"),
  ])
  func otherRatesAreRefusedWithTheReason(_ text: String, _ reason: String) {
    let failure = #expect(throws: Failure.self) { try App.moveRate(text) }
    #expect(failure?.code == .usage)
    #expect(failure?.message.contains(reason) == true, "\(failure?.message ?? "")")
  }

  @Test func olderControllersAreNamed() {
    let known: [String: FeatureLevel?] = ["a:1": .two, "b:1": .one, "c:1": FeatureLevel?.none]
    let levels = GroupLevels(group: .none, level: .one, known: known)
    #expect(levels.older(than: .two) == ["b:1"])
  }
}
