import KVBasics
import KVClerk
import KVClusterView
import KVShardMap
import KVWire
import Raft
import Testing

@testable import shardkv_cli

struct StatusTests {
  private let cluster = TestCluster()

  @Test func aWholeClusterInOneSentence() {
    let view = cluster.view
    #expect(view.sentences().map(\.text) == ["Every group survives 1 failure."])
    #expect(view.isHealthy)
    #expect(view.moves.isEmpty)
    #expect(view.unsettled(empty: []) == nil)
  }

  @Test func aFullDiskHasAnExitCodeAndSaysWhatToDo() {
    let failure = App.failure(
      ClerkError(code: .noRoom, message: "too full", endpoint: "h:7111", attempts: 1), .usage)
    #expect(failure.code.rawValue == 73)
    #expect(
      failure.message
        == "too full (attempts: 1, last asked: h:7111)\nNothing was applied. Delete keys, free disk "
        + "space on these servers, or move shards to another group, then try again. "
        + "'shardkv-cli status' shows the free disk space.")
  }

  @Test func movesAreSeenFromBothSidesAndBeforeTheyBegin() {
    var cluster = cluster
    cluster.statuses["h:7111"]?.shards[1].status = .bePulling
    cluster.statuses["h:7121"]?.shards[0].status = .pulling
    for (shard, from, to, number) in [(1, 1, 2, 2), (2, 1, 2, 2), (3, 2, 1, 3)]
      as [(Int, UInt32, UInt32, UInt64)]
    {
      cluster.configuration.shards[shard] = ShardAssignment(
        owner: GroupID(to), since: ConfigNumber(number), source: GroupID(from),
        left: ConfigNumber(number))
    }
    let view = cluster.view
    #expect(
      view.moves.map { "\($0.shard) \($0.from)-\($0.to) \($0.state)" } == [
        "1 1-2 BePulling", "2 1-2 Pulling", "3 2-1 Waiting",
      ])
    #expect(view.unsettled(empty: []) != nil)
  }
}
