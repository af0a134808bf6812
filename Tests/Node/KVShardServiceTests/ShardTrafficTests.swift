import KVBasics
import KVRESP
import KVRedisCommands
import KVServices
import KVShardMap
import ShardKV
import Testing

@testable import KVNode
@testable import KVNodeFixtures
@testable import KVShardService

/// What is counted of commands on several keys, by which shards are balanced.
struct ShardTrafficTests {
  private let layout = ShardLayout(mapping: .firstByte, shardCount: 4)

  private func command(_ words: String...) throws -> KeyedCommand {
    try #require(KeyedCommand(words.map { Array($0.utf8) }))
  }

  private func traffic() throws -> ShardTraffic {
    let identity = try #require(LoneNode<ShardGroupService>.identity(group: 1, others: []))
    let service = ShardGroupService(identity: identity, settings: NodeSettings())
    return ShardTraffic(
      layout: try #require(layout), measures: service.traffic.measures, now: 1, seed: 1)
  }

  /// The letters a to d are of the shards 1, 2, 3 and 0.
  @Test func eachKeyOfMGETCountsWithItsValue() throws {
    var traffic = try traffic()
    let get = try command("MGET", "a", "b", "c")
    traffic.countReads([get], [.reply(.array([.bulk([1, 2, 3]), .null, .bulk([4])]))])
    #expect(traffic.operations == 3)
    let totals = (0..<4).map { traffic.measures[ShardID($0)] }
    #expect(totals.map(\.reads) == [0, 1, 1, 1])
    #expect(totals.map(\.bytes) == [0, 4, 1, 2])
  }

  @Test func eachKeyOfMSETCountsWithItsValue() throws {
    var traffic = try traffic()
    traffic.countWrites(.commands([try command("MSET", "a", "12345", "d", "1")]))
    traffic.countWrites(.commands([try command("SET", "b", "123"), try command("DEL", "b", "c")]))
    let totals = (0..<4).map { traffic.measures[ShardID($0)] }
    #expect(totals.map(\.writes) == [1, 1, 2, 1])
    #expect(totals.map(\.bytes) == [2, 6, 5, 1])
  }
}
