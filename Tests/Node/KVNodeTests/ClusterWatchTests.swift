import KVBasics
import KVJournal
import KVLinks
import KVNode
import KVRedisCommands
import KVServices
import KVShardCommands
import KVShardMap
import KVShardService
import KVWire
import Raft
import ShardKV
import Testing

@testable import KVNodeFixtures

/// What a node knows of other groups and of the controllers, whether or not a client asks.
struct ClusterWatchTests {
  /// Group 4, whose replica sits here, has the first two shards, and group 6 the others.
  private static func shared() throws -> ShardCommand {
    let layout = try #require(ShardLayout(mapping: .slots, shardCount: 4))
    func record(_ identity: UInt64, _ replicas: [UInt64]) -> GroupRecord {
      GroupRecord(
        identity: GroupIdentity(rawValue: identity), membershipIndex: 1,
        replicas: replicas.map { LoneNode<ShardGroupService>.address($0) })
    }
    return .adopt(
      Configuration(
        number: ConfigNumber(2), layout: layout,
        shards: (0..<4).map {
          $0 < 2
            ? ShardAssignment(owner: Seat.group, since: ConfigNumber(1))
            : ShardAssignment(
              owner: GroupID(6), since: ConfigNumber(2), source: Seat.group, left: ConfigNumber(2))
        },
        groups: [Seat.group: record(2, [3, 4, 5]), GroupID(6): record(8, [21, 22])], departed: [:]))
  }

  /// A follower in that configuration, whose leader is well.
  private static func seat() throws -> Seat {
    var seat = try Seat()
    try seat.follow()
    let entry = Seat.entry(3, 1, try shared())
    seat.table.take([
      try seat.mail(4, term: 1, Seat.append([entry], after: Seat.id(2, 1), commit: 3))
    ])
    return seat
  }

  /// Lets time pass in which nobody listens where group 6 was.
  private static func pass(_ seat: inout Seat, milliseconds: Int) throws {
    for _ in 0..<milliseconds / 50 {
      seat.table.pass(milliseconds: 50)
      seat.table.take([try seat.mail(4, term: 1, Seat.append(after: Seat.id(3, 1), commit: 3))])
      for replica: UInt64 in [21, 22] {
        let address = LoneNode<ShardGroupService>.address(replica).peer
        guard let connection = seat.table.opened[address] else { continue }
        seat.table.take([.link(.closed(connection, reason: "connection refused"))])
      }
    }
  }

  @Test func aDeadGroupHasFailedForWhoAsksRarely() throws {
    var seat = try Self.seat()
    try Self.pass(&seat, milliseconds: 8_000)
    for number in 1...3 as ClosedRange<UInt64> {
      let client = seat.table.redis(number)
      let answer = seat.ask("CLUSTER INFO", on: client)
      #expect(answer.contains("cluster_state:fail\r\n"), "question \(number)")
      seat.table.take([.link(.closed(client, reason: "done"))])
      try Self.pass(&seat, milliseconds: 5_000)
    }
  }

  /// It takes no round of the group to say so.
  @Test func aGetForAnotherGroupIsSentThereAtOnce() throws {
    var seat = try Self.seat()
    let term = try seat.lead()
    try seat.acknowledge(seat.table.node.raft.lastIndex.rawValue, term: term)
    let client = seat.table.redis(1)
    #expect(seat.ask("GET a", on: client) == "-MOVED 15495 127.0.0.1:7329\r\n")
  }

  /// It is all that anybody can learn while the controllers have no majority either.
  @Test func whoHasNoLeaderTellsItsConfiguration() throws {
    var seat = try Self.seat()
    #expect(seat.table.node.status().controllers.configuration == nil)
    seat.table.pass(milliseconds: 3_000)
    let status = seat.table.node.status()
    #expect(status.controllers.configuration?.number == ConfigNumber(2))
    #expect(status.groupRoom == nil && status.lastStamp == Seat.stamp)
  }

  @Test func aLeaderTellsItsConfigurationWhileNoControllerAnswers() throws {
    var settings = NodeSettings()
    settings.controllers = ["127.0.0.1:7109"]
    var seat = try Seat(settings: settings)
    let term = try seat.lead()
    func pass(_ seat: inout Seat) throws {
      seat.table.pass(milliseconds: 100)
      try seat.acknowledge(seat.table.node.raft.lastIndex.rawValue, term: term)
    }
    for _ in 0..<10 { try pass(&seat) }
    #expect(seat.table.node.status().controllers.configuration == nil)
    for _ in 0..<20 { try pass(&seat) }
    let controllers = seat.table.node.status().controllers
    #expect(controllers.addresses == ["127.0.0.1:7109"])
    #expect(controllers.silentMilliseconds ?? 0 >= 2_000)
    #expect(controllers.configuration?.number == ConfigNumber(1))
    #expect(seat.table.node.status().groupRoom == .enough)
  }
}
