import KVBasics
import KVRaftMessages
import KVServices
import KVShardMap
import KVShardService
import KVWire
import Raft
import Testing

@testable import KVNode
@testable import KVNodeFixtures

/// A replica that comes to another address.
struct RelocationTests {
  private static let moved = "127.0.0.1:9999"

  /// A replica whose folder the group knows, from elsewhere.
  private func claim(
    from replica: UInt64 = 5, incarnation: UInt64 = 500, previous: UInt64 = 75
  ) -> [UInt8] {
    FrameCodec.encode(
      .hello(
        Hello(
          versions: 1...1, cluster: ClusterID(rawValue: 1),
          replica: ReplicaHello(
            group: Seat.group, identity: GroupIdentity(rawValue: 2),
            from: ReplicaID(rawValue: replica),
            to: ReplicaID(rawValue: 3), incarnation: Incarnation(rawValue: incarnation),
            address: Self.moved, previous: Incarnation(rawValue: previous), level: .newest))))
  }

  private func status(_ seat: inout Seat) throws -> NodeStatus? {
    guard case .status(let status)? = try seat.table.ask(.status, on: seat.client) else {
      return nil
    }
    return status
  }

  /// Time passes in which 4 acknowledges everything, and 5 too if it is there.
  private func pass(_ seat: inout Seat, milliseconds: Int, term: UInt64, with5: Bool) throws {
    for _ in 0..<(milliseconds / 10) {
      seat.table.pass(milliseconds: 10)
      let last = try status(&seat)?.lastIndex.rawValue ?? 0
      try seat.acknowledge(last, term: term)
      if with5, seat.table.stop == nil {
        seat.table.take([try seat.mail(5, term: term, Seat.matched(last, round: 0))])
      }
    }
  }

  @Test func groupLearnsTheAddressOnceTheReplicaIsNotHeardOfWhereItWas() throws {
    var seat = try Seat()
    let term = try seat.lead()
    try pass(&seat, milliseconds: 300, term: term, with5: true)
    #expect(try status(&seat)?.replicas.map(\.peer).contains("127.0.0.1:7113") == true)
    let link = seat.table.accept(30)
    seat.table.receive(claim(), on: link)
    try pass(&seat, milliseconds: 300, term: term, with5: false)
    #expect(try seat.table.messages(on: link).isEmpty, "it is neither welcome nor sent away yet")
    try pass(&seat, milliseconds: 700, term: term, with5: false)
    let status = try status(&seat)
    #expect(status?.replicas.map(\.peer).contains(Self.moved) == true)
    #expect(status?.isMembershipSettled == true)
    #expect(seat.table.opened[Self.moved] != nil)
    // It greets again, and is let in.
    #expect(seat.table.closed.contains(link))
    let again = seat.table.accept(31)
    seat.table.receive(claim(), on: again)
    guard case .welcome? = try seat.table.messages(on: again).first else {
      Issue.record("it was not let in")
      return
    }
    // What runs where it was is another now.
    let old = seat.table.accept(32)
    seat.table.receive(Seat.hello(5, level: .newest), on: old)
    guard case .dismissal? = try seat.table.messages(on: old).first else {
      Issue.record("the folder of before was let in beside it")
      return
    }
  }

  @Test func copyBesideTheOriginalIsSentAway() throws {
    var seat = try Seat()
    let term = try seat.lead()
    try pass(&seat, milliseconds: 300, term: term, with5: true)
    let link = seat.table.accept(30)
    seat.table.receive(claim(), on: link)
    try pass(&seat, milliseconds: 3_500, term: term, with5: true)
    guard case .dismissal(let reason)? = try seat.table.messages(on: link).first else {
      Issue.record("it was not sent away")
      return
    }
    #expect(reason.contains("runs at 127.0.0.1:7113"))
    #expect(try status(&seat)?.replicas.map(\.peer).contains("127.0.0.1:7113") == true)
  }

  /// It would not connect to the leader, whose id it has itself.
  @Test func copyBesideTheLeaderIsSentAwayByAFollower() throws {
    var seat = try Seat()
    try seat.follow()
    let members = [3, 4, 5].map { (replica: UInt64) in
      (
        LoneNode<ShardGroupService>.address(replica),
        Incarnation(rawValue: replica == 3 ? 0 : 70 + replica)
      )
    }
    let bound = Entry(
      id: Seat.id(3, 1), kind: .membership, stamp: Seat.stamp,
      payload: Membership(
        voters: members.map(\.0.id),
        contexts: Dictionary(
          uniqueKeysWithValues: members.map {
            ($0.0.id, Member(address: $0.0, incarnation: $0.1).encoded())
          })
      ).encoded())
    seat.table.take([
      try seat.mail(4, term: 1, Seat.append([bound], after: Seat.id(2, 1), commit: 3))
    ])
    let link = seat.table.accept(30)
    seat.table.receive(claim(from: 4, previous: 74), on: link)
    for _ in 0..<35 {
      seat.table.pass(milliseconds: 100)
      seat.table.take([try seat.mail(4, term: 1, Seat.append(after: Seat.id(3, 1), commit: 3))])
    }
    guard case .dismissal? = try seat.table.messages(on: link).first else {
      Issue.record("it was not sent away")
      return
    }
  }

  @Test(arguments: [false, true])
  func whoFindsNobodyAndHasNoLeaderSaysWhatToDo(isSupervised: Bool) throws {
    var settings = NodeSettings()
    settings.isSupervised = isSupervised
    var seat = try Seat(settings: settings)
    try seat.follow()
    seat.table.pass(milliseconds: 6_000)
    for _ in 0..<20 {
      seat.table.pass(milliseconds: 300)
      let opened = try #require(seat.table.opened["127.0.0.1:7113"])
      seat.table.take([.link(.closed(opened, reason: "no answer in time"))])
    }
    let advice = seat.table.events.map(\.message).filter { $0.contains("shardkv-server move") }
    #expect(advice.count == (isSupervised ? 0 : 1))
  }

  @Test func folderThatTheGroupNeverKnewProvesNothing() throws {
    var seat = try Seat()
    let term = try seat.lead()
    try pass(&seat, milliseconds: 1_000, term: term, with5: false)
    let link = seat.table.accept(30)
    seat.table.receive(claim(previous: 76), on: link)
    guard case .dismissal? = try seat.table.messages(on: link).first else {
      Issue.record("it was not sent away")
      return
    }
  }
}
