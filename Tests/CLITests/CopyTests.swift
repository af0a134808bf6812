import KVBasics
import KVClusterView
import KVShardMap
import KVWire
import Testing

@testable import shardkv_cli

/// Output about shards that are copied before they change their owner.
struct CopyTests {
  private let before = TestCluster()

  /// The shards of group 1 move to group 2, which copies shard 0 and has not started shard 1.
  private func cluster(bytes: Int = 30 << 20, obstacle: String? = nil) -> TestCluster {
    var cluster = before
    cluster.configuration.goal.targets = [ShardID(0): GroupID(2), ShardID(1): GroupID(2)]
    for index in 1...3 {
      cluster.statuses[TestCluster.address(2, index)]?.shards.insert(
        ShardSummary(
          shard: ShardID(0), status: .copying, isOwned: false, keys: 9, bytes: bytes), at: 0)
    }
    cluster.statuses["h:7121"]?.copies = [
      NodeStatus.CopyReport(
        shard: ShardID(0), from: GroupID(1), bytes: bytes, total: 120 << 20, rate: 10 << 20,
        obstacle: obstacle)
    ]
    return cluster
  }

  @Test func aCopyIsNoUnavailableShard() {
    let view = cluster().view
    #expect(view.gaps.isEmpty && view.isHealthy && view.verdict == .done)
    #expect(
      view.sentences().map(\.text) == [
        "Every group survives 1 failure.",
        "Shards 0-1 are moving; their present groups serve them until the copies are complete: "
          + "90.0 MiB to go, about 9 s.",
      ])
    #expect(view.json.text.contains(#""available":true,"unserved":[]"#))
  }

  @Test func movesShowHowFarTheyAreAndWhyTheyWait() {
    #expect(
      cluster().view.moveTable() == [
        "MOVING SHARD  FROM  TO  STATUS   COPIED                 RATE        ",
        "0             1     2   Copying  30.0 MiB of 120.0 MiB  10.0 MiB/s  9 s left",
        "1             1     2   Waiting                                     other shards are copied "
          + "first",
      ])
    let text = cluster().view.json.text
    #expect(text.contains(#""status":"Copying","copied":31457280,"total":125829120"#))
    #expect(text.contains(#""status":"Waiting","copied":null"#))
  }

  @Test func whoCannotTakePartIsNamed() {
    func obstacles(_ change: (inout [String: NodeStatus]) -> Void) -> [String?] {
      var cluster = cluster()
      change(&cluster.statuses)
      return cluster.view.moves.map(\.obstacle)
    }
    let owner = "group 1, which has the shard, has no leader"
    #expect(obstacles { $0["h:7111"]?.role = .follower } == [owner, owner])
    let taker = "group 2, which is to get it, has lost its majority"
    #expect(
      obstacles { for index in 2...3 { $0[TestCluster.address(2, index)] = nil } } == [
        taker, taker,
      ])
    #expect(obstacles { $0["h:7121"]?.copies[0].obstacle = "no room" }.first == "no room")
    #expect(
      obstacles { $0["h:7121"]?.copies = [] }
        == Array(repeating: "starts soon", count: 2))
  }

  @Test func aWaitEndsWhenNoTargetIsLeft() throws {
    let unsettled = try #require(cluster().view.unsettled(empty: []))
    #expect(
      unsettled.text
        == "2 shards to move, shard 0 from group 1 to group 2: 30.0 MiB of 120.0 MiB, 10.0 MiB/s, "
        + "9 s left")
    var cluster = before
    cluster.configuration.goal = PlacementGoal(leaving: [GroupID(1)])
    #expect(cluster.view.unsettled(empty: [])?.text == "group 1 is about to leave")
    #expect(before.view.unsettled(empty: []) == nil)
  }

  @Test func aWaitGoesOnWhileBytesMove() throws {
    var progress = WaitProgress()
    func advances(_ cluster: TestCluster) throws -> Bool {
      progress.advances(cluster.view, try #require(cluster.view.unsettled(empty: [])))
    }
    #expect(try advances(cluster(bytes: 100)))
    #expect(try !advances(cluster(bytes: 100)))
    #expect(try advances(cluster(bytes: 101)))
    // Neither a copy that begins anew nor a leader that comes and goes is progress.
    #expect(try !advances(cluster(bytes: 50)))
    #expect(try !advances(cluster(bytes: 101, obstacle: "no room")))
    var withoutCopy = cluster()
    withoutCopy.statuses = before.statuses
    #expect(try !advances(withoutCopy))
    // All is there, and the changes since are fetched.
    #expect(try advances(cluster(bytes: 120 << 20)))
    #expect(try advances(cluster(bytes: 120 << 20)))
  }

  @Test func configurationsTellWhatIsStillToCome() {
    var configuration = cluster().configuration
    #expect(
      configuration.goalSentences == ["Shards 0-1 are moving from group 1 to group 2."])
    #expect(
      configuration.migrationSentence(after: .rebalance)
        == "2 shards are moving: their present groups serve them until the new groups have copies; "
        + "'shardkv-cli status' shows the progress.")
    #expect(
      configuration.migrationSentence(after: .move(ShardID(1), to: GroupID(2)))
        == "Group 1 serves shard 1 until group 2 has a copy; 'shardkv-cli status' shows the "
        + "progress.")
    configuration.goal = PlacementGoal(
      targets: [ShardID(1): GroupID(2)], leaving: [GroupID(1)], balancesLoad: true,
      moveRate: 50 << 20)
    #expect(
      configuration.goalSentences == [
        "Shard 1 is moving from group 1 to group 2.", "The controllers balance the groups by load.",
        "Each group copies at most 50.0 MiB a second.",
      ])
    #expect(configuration.groupRows.map { $0[1] } == ["leaving", "member"])
    #expect(
      configuration.json.text.contains(
        #""targets":[{"shard":1,"group":2}],"leaving":[1],"balancesLoad":true,"moveRate":52428800"#)
    )
    #expect(before.configuration.goalSentences == [])
    #expect(before.configuration.migrationSentence(after: nil) == nil)
  }

  @Test func historyTellsHowLongAMoveTookAndPaused() {
    var before = before.configuration
    before.number = ConfigNumber(3)
    var after = before
    after.number = ConfigNumber(4)
    after.cause = .move(ShardID(0), to: GroupID(2))
    after.shards[0] = after.shards[0].handedOver(to: GroupID(2), in: after.number)
    after.move = FinishedMove(
      shard: ShardID(0), number: after.number, duration: 65_400, pause: 38)
    let line = HistoryLine(from: before, to: after)
    #expect(
      line.cells == [
        "4", "1970-01-01T00:00:00Z", "move of shard 0 to group 2", "1", "1 min 5 s", "38 ms",
        "1:1 2:3",
      ])
    #expect(line.json.text.contains(#""moved":1,"durationMs":65400,"pauseMs":38"#))
    after.move = nil
    #expect(HistoryLine(from: before, to: after).cells[4...5] == ["-", "-"])
  }

  @Test func plansCountShardsWhereTheyGo() {
    let next = cluster().configuration
    let plan = PlacementPlan(from: before.configuration, to: next)
    #expect(plan.moves.map(\.shards) == [[0, 1]])
    #expect(plan.counts.map(\.after) == [0, 4])
    // What is on its way already is no news of the next change.
    #expect(PlacementPlan(from: next, to: next).movedCount == 0)
  }

  @Test func aDeadTakerLeavesShardsWhereTheyAre() {
    func stranded(without group: Int) -> StrandedShards {
      StrandedShards(
        from: before.configuration, to: cluster().configuration,
        cluster().view(before.statuses(without: group)))
    }
    let taker = stranded(without: 2)
    #expect(
      taker.sentences == [
        "group 2, which is to get shards 0-1 (2 keys), has lost its majority (h:7121, i:7122, j:7123 "
          + "do not answer)"
      ])
    #expect(taker.refusal.contains("these shards would stay where they are until the group's"))
    #expect(taker.warning.hasSuffix("stay where they are until the group's nodes run again."))
    #expect(stranded(without: 1).refusal.contains("would be unavailable until the group's nodes"))
    #expect(stranded(without: 0).isEmpty)
  }

  @Test func linesThatRenewThemselvesFit() {
    #expect(fitting("12345", columns: 5) == "12345")
    #expect(fitting("123456", columns: 5) == "1234…")
    #expect(lasting(milliseconds: 999) == "999 ms")
    #expect(lasting(milliseconds: 59_999) == "59.9 s")
    #expect(lasting(milliseconds: 3_600_000) == "1 h 0 min")
  }
}
