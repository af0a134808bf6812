import KVBasics
import KVRESP
import KVShardMap
import Testing

@testable import KVSimulation

/// Two groups whose databases 1 to 15 stay in one shard each. Databases 1 and 3 begin in one group,
/// and 2 in the other.
struct DatabaseLayoutScenarios {
  private let lab: LabCluster
  private let groups = [GroupID(1), GroupID(2)]
  private let layout: ShardLayout

  init() throws {
    let layout = try #require(ShardLayout(mapping: .databases, shardCount: 16))
    lab = try LabCluster.with(groups: groups) { [groups] in
      ($0.layout, $0.redis, $0.controllers) = (layout, .proxy, 1)
      $0.groups = groups.map { ($0, 1) }
    }
    self.layout = layout
    try lab.awaitShards(of: groups)
    try lab.run(milliseconds: 2_000)
  }

  private func owner(_ database: Int) throws -> GroupID {
    try lab.query().owner(of: try #require(layout.shard(ofDatabase: database)))
  }

  private func client(of database: Int, at group: GroupID) throws -> LabRedisClient {
    let client = lab.makeRedisClient()
    client.address = lab.servers(of: group)[0].member.redis
    #expect(try client.ask("SELECT \(database)") == .ok)
    return client
  }

  @Test(arguments: [1, 2], [1, 2] as [UInt32])
  func aDatabaseWorksAsWithOneGroup(database: Int, group: UInt32) throws {
    let client = try client(of: database, at: GroupID(group))
    _ = try client.ask("MSET w1 30 w2 20 w3 10")
    _ = try client.ask("SADD s 1 2 3")
    let names = RESPReply.array(["w1", "w2", "w3"].map { .bulk($0) })
    #expect(try client.ask("SORT s BY w* GET w*") == .array(["10", "20", "30"].map { .bulk($0) }))
    #expect(try client.ask("KEYS w*") == names)
    #expect(try client.ask("SCAN 0 MATCH w*") == .array([.bulk("0"), names]))
    #expect(try client.ask("EVAL keys,w* 0") == names)
    #expect(try client.ask("EVAL scan,0,match,w* 1 s") == .array([.bulk("0"), names]))
    #expect(
      try client.execute("DBSIZE", "FLUSHDB", "RANDOMKEY") == .array([.integer(4), .ok, .null]))
  }

  @Test func aDatabaseNeedsNoOtherGroup() throws {
    try #require(try owner(1) != owner(2))
    let client = try client(of: 1, at: try owner(1))
    lab.stop(try owner(2))
    #expect(try client.ask("MSET a 1 b 2 c 3 d 4", repeats: false) == .ok)
    #expect(try client.ask("DBSIZE", repeats: false) == .integer(4))
    #expect(try client.ask("FLUSHDB", repeats: false) == .ok)
    #expect(try client.ask("KEYS *", repeats: false) == .array([]))
  }

  @Test func otherDatabasesStayApart() throws {
    let (one, zero) = (try client(of: 1, at: groups[0]), try client(of: 0, at: groups[0]))
    _ = try one.ask("SET a 1")
    _ = try zero.ask("SADD s 1")
    #expect(try one.ask("MOVE a 2") == .integer(1))
    #expect(try client(of: 2, at: groups[0]).ask("GET a") == .bulk("1"))
    #expect(try zero.error(of: "SORT s BY w*").contains("one group"))
    #expect(try zero.error(of: "EVAL keys,* 0").contains("one group"))
    #expect(try one.error(of: "EVAL select,0;keys,* 0").contains("one group"))
    _ = try one.ask("MULTI")
    #expect(try one.error(of: "FLUSHALL").contains("one group"))
  }

  @Test(arguments: [0, 1]) func aNodeThatHasJustStartedListsAllKeys(database: Int) throws {
    let stage = try TransactionLab(groups: 1, replicas: 3)
    let select = "SELECT \(database)"
    _ = try stage.pipeline([select, "SET a 1"], by: stage.client(at: 1))
    let leader = try stage.leader(1)
    let node = try #require(stage.lab.servers(of: groups[0]).first { $0.host !== leader.host })
    stage.lab.stop(node)
    stage.lab.start(node)
    let client = stage.lab.makeRedisClient()
    client.address = node.member.redis
    let replies = try stage.pipeline([select, "KEYS *"].suffix(1 + database), by: client)
    #expect(replies.last == .array([.bulk("a")]))
  }

  @Test func twoLargeDatabasesPart() throws {
    try #require(try owner(1) == owner(3))
    for database in [1, 3] {
      let client = try client(of: database, at: groups[0])
      for key in 0..<2 { _ = try client.ask("SETRANGE large\(key) \(15 << 20) x") }
    }
    try lab.run(milliseconds: 45_000)
    let owners = [try owner(1), try owner(3)]
    #expect(owners[0] != owners[1])
    try lab.run(milliseconds: 90_000)
    #expect([try owner(1), try owner(3)] == owners)
  }
}
