import KVBasics
import KVNode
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
