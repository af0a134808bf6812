import KVArguments
import KVClusterView
import KVShardMap
import KVWire
import Testing

@testable import shardkv_cli

/// What is said to be lost with a group that has no replica left. The cluster is that of
/// ``TestCluster``: group 1 had shards 0 and 1.
struct GiveUpTests {
  private let cluster = TestCluster()

  private func data(
    _ number: UInt64, _ change: (inout NodeStatus) -> Void = { _ in }
  ) throws -> GivenUpData {
    var statuses = cluster.statuses(without: 1)
    for address in ["h:7121", "i:7122", "j:7123"] {
      if let status = statuses[address] {
        var status = status
        change(&status)
        statuses[address] = status
      }
    }
    var next = cluster.afterLeave
    let view = ClusterView(next, nil, controllers: ["h:7101"], statuses)
    next.number = ConfigNumber(number)
    return GivenUpData([GroupID(1)], in: next, view)
  }

  private func summary(_ shard: Int, _ status: ShardStatus, isOwned: Bool) -> ShardSummary {
    ShardSummary(shard: ShardID(shard), status: status, isOwned: isOwned, keys: 3, bytes: 9)
  }

  @Test func shardsOfTheGroupAreLost() throws {
    #expect(try data(3).lost == [0, 1])
    #expect(try data(3).kept == [])
  }

  @Test func whatHadArrivedElsewhereIsNotLost() throws {
    let found = try data(4) { status in
      status.shards += [summary(0, .settled, isOwned: true), summary(1, .pulling, isOwned: true)]
    }
    #expect(found.lost == [1] && found.kept == [])
  }

  @Test func whatTheGroupHadNotFetchedIsNotLost() throws {
    let found = try data(3) { $0.shards.append(summary(1, .bePulling, isOwned: false)) }
    #expect(found.lost == [0] && found.kept == [1])
  }

  @Test func shardsAreGivenAsNumbersAndRanges() throws {
    #expect(try App.shardNumbers("0-2,7") == [0, 1, 2, 7])
    #expect(try App.shardNumbers("5") == [5])
    for text in ["", "3-", "2-1", "a", "1,,2", "-1", "99999999"] {
      #expect(throws: UsageError.self) { try App.shardNumbers(text) }
    }
  }
}
