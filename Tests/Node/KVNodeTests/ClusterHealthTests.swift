import KVBasics
import KVNode
import KVServices
import KVShardMap
import KVWire
import Raft
import Testing

@testable import KVNodeFixtures

/// What a node tells of others that have failed, and how many of them have a client's writes.
struct ClusterHealthTests {
  /// Lets time pass while 4 goes on to answer its leader, and 5 is silent.
  private static func pass(_ seat: inout Seat, _ milliseconds: Int, term: UInt64) throws {
    for _ in 0..<milliseconds / 100 {
      seat.table.pass(milliseconds: 100)
      try seat.acknowledge(seat.table.node.raft.lastIndex.rawValue, term: term)
    }
  }

  private static func matched(_ seat: inout Seat, by replica: UInt64, term: UInt64) throws {
    let last = seat.table.node.raft.lastIndex.rawValue
    seat.table.take([try seat.mail(replica, term: term, Seat.matched(last, round: 0))])
  }

  @Test func leaderTellsOfItsFollowers() throws {
    var seat = try Seat()
    let term = try seat.lead()
    let client = seat.table.redis(1)
    func line(_ seat: inout Seat) -> String {
      let nodes = seat.ask("CLUSTER NODES", on: client)
      return nodes.split(separator: "\n").first { $0.contains(":7313@") }.map(String.init) ?? ""
    }
    func isOffered(_ seat: inout Seat) -> Bool {
      seat.ask("CLUSTER SLOTS", on: client).contains(":7313\r\n")
    }
    // It has said nothing of its log yet.
    let shards = seat.ask("CLUSTER SHARDS", on: client)
    #expect(shards.contains("loading") && !isOffered(&seat))
    try Self.matched(&seat, by: 5, term: term)
    try Self.pass(&seat, 600, term: term)
    #expect(line(&seat).contains(" slave ") && isOffered(&seat))
    try Self.pass(&seat, 1_200, term: term)
    #expect(line(&seat).contains(" slave,fail? ") && line(&seat).hasSuffix(" disconnected"))
    try Self.pass(&seat, 2_400, term: term)
    #expect(line(&seat).contains(" slave,fail ") && !isOffered(&seat))
    let information = seat.ask("INFO replication", on: client)
    #expect(information.contains("\r\nconnected_slaves:1\r\n"))
    let well = seat.ask("CLUSTER INFO", on: client)
    #expect(well.contains("cluster_state:ok\r\n"))
    try Self.matched(&seat, by: 5, term: term)
    try Self.pass(&seat, 600, term: term)
    #expect(line(&seat).contains(" slave ") && isOffered(&seat))
  }

  /// Nobody leads the group any more: its slots have failed.
  @Test func groupWithoutALeaderFails() throws {
    var seat = try Seat()
    _ = try seat.lead()
    let client = seat.table.redis(1)
    seat.table.pass(milliseconds: 600)
    let before = seat.ask("CLUSTER INFO", on: client)
    #expect(before.contains("cluster_state:ok\r\n"))
    seat.table.pass(milliseconds: 6_000)
    let after = seat.ask("CLUSTER INFO", on: client)
    #expect(after.contains("cluster_state:fail\r\n"))
    #expect(after.contains("cluster_slots_fail:16384\r\n"))
  }

  @Test func waitCountsReplicasThatHaveTheWrites() throws {
    var seat = try Seat()
    let term = try seat.lead()
    let client = seat.table.redis(1)
    #expect(seat.ask("SET a 1", "WAIT 1 0", "WAIT 2 200", "PING", on: client) == "")
    try seat.acknowledge(seat.table.node.raft.lastIndex.rawValue, term: term)
    seat.table.pass(milliseconds: 100)
    #expect(seat.table.text(on: client) == "+OK\r\n:1\r\n")
    seat.table.pass(milliseconds: 120)
    #expect(seat.table.text(on: client) == ":1\r\n+PONG\r\n")
    #expect(seat.ask("WAIT 2 1000", on: client) == "")
    try Self.matched(&seat, by: 5, term: term)
    seat.table.pass(milliseconds: 20)
    #expect(seat.table.text(on: client) == ":2\r\n")
    let role = seat.ask("ROLE", on: client)
    #expect(role.hasPrefix("*3\r\n$6\r\nmaster\r\n"))
  }

  @Test func replicaSaysWhomItFollows() throws {
    var seat = try Seat()
    try seat.follow()
    let client = seat.table.redis(1)
    #expect(
      seat.ask("ROLE", on: client)
        == "*5\r\n$5\r\nslave\r\n$9\r\n127.0.0.1\r\n:7312\r\n$9\r\nconnected\r\n:2\r\n")
    let answer = seat.ask("WAIT 1 0", on: client)
    #expect(answer.hasPrefix("-ERR WAIT cannot be used with replica instances."))
  }

  /// Clients that know nothing of clusters take only a master.
  @Test func proxyIsAMasterAndTakesTransactionsWithinAShard() throws {
    var settings = NodeSettings()
    settings.redis.routing = .proxy
    var seat = try Seat(settings: settings)
    try seat.follow()
    let client = seat.table.redis(1)
    let role = seat.ask("ROLE", "WAIT 0 0", on: client)
    #expect(role == "*3\r\n$6\r\nmaster\r\n:2\r\n*0\r\n:0\r\n")
    let information = seat.ask("INFO replication", on: client)
    #expect(information.contains("role:master\r\n"))

    var leader = try Seat(settings: settings)
    let term = try leader.lead()
    let layout = try #require(ShardLayout(mapping: .slots, shardCount: 4))
    let near = try #require(
      (0..<100).map { "k\($0)" }.first {
        layout.shard(of: Array($0.utf8)) == layout.shard(of: [97])
      })
    #expect(ShardLayout.slot(of: Array(near.utf8)) != ShardLayout.slot(of: [97]))
    let writer = leader.table.redis(1)
    _ = leader.ask("MULTI", "SET a 1", "SET \(near) 2", "MGET a \(near)", "EXEC", on: writer)
    try leader.acknowledge(leader.table.node.raft.lastIndex.rawValue, term: term)
    let answer = leader.table.text(on: writer)
    #expect(answer.hasSuffix("*3\r\n+OK\r\n+OK\r\n*2\r\n$1\r\n1\r\n$1\r\n2\r\n"))
  }
}
