import KVBasics
import KVNode
import KVRESP
import KVRedisPort
import KVShardMap
import KVSimulation
import Testing

/// Clients of Redis at several nodes of two groups: what they hear of keys, and how they are
/// distinguished.
struct MessageScenarios {
  private static let groups = [GroupID(1), GroupID(2)]

  private static func lab(_ routing: RedisSettings.Routing) throws -> LabCluster {
    let lab = try LabCluster.with(groups: groups) { $0.redis = routing }
    _ = try lab.settledConfiguration()
    // Until all nodes know it.
    try lab.run(milliseconds: 1_000)
    return lab
  }

  /// Clients of a Redis Cluster subscribe at each master, others at any node.
  @Test(arguments: [RedisSettings.Routing.redirect, .proxy])
  func subscribersHearOfAChangeOnce(routing: RedisSettings.Routing) throws {
    let lab = try Self.lab(routing)
    let writer = lab.makeRedisClient()
    let masters = try Self.groups.enumerated().map { place, group in
      writer.addresses[3 * place + (try lab.leader(of: group))]
    }
    for address in masters {
      writer.address = address
      #expect(try writer.ask("CONFIG SET notify-keyspace-events KA") == .ok)
    }
    let readers = try masters.map { address in
      let reader = lab.makeRedisClient()
      reader.address = address
      _ = try reader.ask("PSUBSCRIBE __keyspace*")
      return reader
    }
    // Each is in another shard.
    for key in ["a", "b", "c", "d"] { #expect(try writer.ask("SET \(key) 1") == .ok) }
    try lab.run(milliseconds: 1_000)
    let counts = readers.map(\.messages.count)
    #expect(counts == (routing == .proxy ? [4, 4] : [2, 2]))
  }

  /// Both scripts use a key of group 2, and the link from the first one's leader to the subscriber
  /// is slow.
  @Test(arguments: [[1, 2], [2, 1]]) func scriptsOnTheSameKeyPublishInOrder(groups: [Int]) throws {
    let lab = try TransactionLab(groups: 3)
    let (subscriber, shared) = (try lab.client(at: 3), try lab.keys(of: 2)[0])
    _ = try subscriber.ask("SUBSCRIBE news")
    let clients = try groups.map { try lab.client(at: $0) }
    for client in clients { _ = try client.ask("PUBLISH other connects") }
    let (from, to) = (try lab.leader(groups[0]).host.index, try lab.leader(3).host.index)
    lab.lab.simulator.changeNetwork {
      $0.conditions.cutStyle = .stall
      $0.cut(from: from, to: to)
    }
    for (place, group) in groups.enumerated() {
      let keys = "2 \(try lab.keys(of: group)[1]) \(shared)"
      clients[place].begin("EVAL incr,k1;publish,news,\(place);incr,k2 \(keys)") { _ in }
      try lab.lab.run(milliseconds: 100)
    }
    let now = lab.lab.simulator.now
    lab.lab.simulator.changeNetwork { $0.heal(from: from, to: to, now: now) }
    try lab.lab.run(milliseconds: 2_000)
    let expected = ["0", "1"].map { RESPReply.array([.bulk("message"), .bulk("news"), .bulk($0)]) }
    #expect(subscriber.messages == expected)
  }

  /// CLIENT KILL and CLIENT TRACKING name a client only by its ID.
  @Test func noTwoClientsHaveTheSameID() throws {
    let lab = try Self.lab(.redirect)
    var ids: [Int64] = []
    func connect() throws {
      let before = ids.count
      for _ in 0..<8 {
        let client = lab.makeRedisClient()
        for address in client.addresses {
          client.address = address
          client.begin("CLIENT ID") { answer in
            if case .reply(.integer(let id)) = answer { ids.append(id) }
          }
        }
      }
      try lab.require("all IDs") { ids.count == before + 48 }
    }
    try connect()
    for server in Self.groups.flatMap({ lab.servers(of: $0) }) {
      lab.stop(server)
      lab.start(server)
    }
    try lab.run(milliseconds: 3_000)
    try connect()
    #expect(Set(ids).count == ids.count)
    #expect(ids.allSatisfy { $0 > 0 && $0 < 1 << 53 })
  }
}
