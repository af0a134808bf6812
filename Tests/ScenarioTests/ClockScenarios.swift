import KVBasics
import KVNode
import KVRESP
import KVShardMap
import KVSimulation
import Testing

/// Most machines of a group have a wrong clock for a while: keys live as long as they were given
/// all the same, there and wherever their shard goes.
struct ClockScenarios {
  private static let first = GroupID(1)
  private static let second = GroupID(2)
  private static let hour: Int64 = 3_600_000

  /// All shards but the last are the first group's.
  private static func lab(seed: UInt64) throws -> LabCluster {
    try LabCluster.withTwoGroups(shardsOfFirst: 3, seed: seed) { $0.redis = .proxy }
  }

  private static func shift(_ lab: LabCluster, _ group: GroupID, _ replicas: Int, by step: Int64) {
    for server in lab.servers(of: group).prefix(replicas) { server.host.clock.wallOffset += step }
  }

  /// Milliseconds that a key has, by virtual time and by what it says.
  private static func left(_ client: LabRedisClient, _ key: String) throws -> Int64 {
    guard case .integer(let left) = try client.ask("PTTL \(key)") else { return -3 }
    return left
  }

  /// A key that is named for its shard.
  private static func key(in shard: Int) throws -> String {
    let layout = try #require(ShardLayout(mapping: .slots, shardCount: 4))
    return try #require(
      (0..<100).map { "k\($0)" }.first { layout.shard(of: Array($0.utf8)) == ShardID(shard) })
  }

  /// A key of 1.5 s is there after one, and gone after two.
  private static func checkShortKey(_ lab: LabCluster, _ client: LabRedisClient, _ key: String)
    throws
  {
    #expect(try client.ask("SET \(key) 1 PX 1500") == .ok)
    try lab.run(milliseconds: 1_000)
    #expect(try client.ask("EXISTS \(key)") == .integer(1))
    try lab.run(milliseconds: 1_000)
    #expect(try client.ask("EXISTS \(key)") == .integer(0))
  }

  @Test(arguments: [hour, -hour, -20_000] as [Int64], [false, true])
  func keysLiveTheirTimeWhileMostClocksAreWrong(by step: Int64, changesLeader: Bool) throws {
    let lab = try Self.lab(seed: 1)
    let client = lab.makeRedisClient()
    let (lock, short) = (try Self.key(in: 0), try Self.key(in: 1))
    #expect(try client.ask("SET \(lock) 1 EX 600") == .ok)
    let start = lab.seconds
    Self.shift(lab, Self.first, 2, by: step)
    try lab.run(milliseconds: 500)
    if changesLeader {
      let leader = lab.servers(of: Self.first)[try lab.leader(of: Self.first)]
      lab.stop(leader)
      try lab.run(milliseconds: 2_000)
      lab.start(leader)
    }
    try Self.checkShortKey(lab, client, short)
    Self.shift(lab, Self.first, 2, by: -step)
    try Self.checkShortKey(lab, client, short)
    let passed = Int64((lab.seconds - start) * 1_000)
    #expect(try abs(Self.left(client, lock) - (600_000 - passed)) < passed / 16 + 200)
  }

  /// The clock of the first group was an hour ahead when all its replicas began, and is since.
  @Test func aShardTakesNoWrongClockAlong() throws {
    let lab = try Self.lab(seed: 2)
    let client = lab.makeRedisClient()
    let (lock, other) = (try Self.key(in: 0), try Self.key(in: 3))
    lab.stop(Self.first)
    Self.shift(lab, Self.first, 3, by: Self.hour)
    lab.start(Self.first)
    try lab.run(milliseconds: 3_000)
    #expect(try client.ask("SET \(lock) 1 EX 600") == .ok)
    #expect(try client.ask("SET \(other) 1 EX 600") == .ok)
    Self.shift(lab, Self.first, 3, by: -Self.hour)
    let start = lab.seconds
    try Self.checkShortKey(lab, client, try Self.key(in: 1))
    try lab.move(ShardID(0), to: Self.second)
    try lab.awaitShards(of: [Self.first, Self.second])
    let passed = Int64((lab.seconds - start) * 1_000)
    for key in [lock, other] {
      #expect(try abs(Self.left(client, key) - (600_000 - passed)) < passed / 16 + 1_000)
    }
    try Self.checkShortKey(lab, client, try Self.key(in: 3))
  }
}
