import KVBasics
import KVJournal
import KVRaftMessages
import KVServices
import KVShardMap
import KVShardService
import KVWire
import Raft
import Testing

@testable import KVNode
@testable import KVNodeFixtures
@testable import KVReplicaRecovery

/// Making a group anew of one replica.
struct SurvivorTests {
  /// The folder of replica 3, which has two entries of its group of three.
  private func folder() throws -> MemoryFolder {
    var seat = try Seat()
    try seat.follow()
    return seat.table.files
  }

  private func recovery(_ folder: MemoryFolder) throws -> Recovery {
    try Journal.recover(folder.reader, settings: NodeSettings().journal)
  }

  /// What another replica says of itself.
  private func status(
    _ replica: UInt64, last: UInt64, term: UInt64 = 1, role: Role = .follower,
    voters: [UInt64] = [3, 4, 5]
  ) -> NodeStatus {
    NodeStatus(
      cluster: ClusterID(rawValue: 1), group: Seat.group, replica: ReplicaID(rawValue: replica),
      role: role
    ) { status in
      status.term = Term(term)
      status.firstIndex = LogIndex(1)
      status.lastIndex = LogIndex(last)
      status.commitIndex = LogIndex(last)
      status.appliedIndex = LogIndex(last)
      status.voters = voters.map { ReplicaID(rawValue: $0) }
    }
  }

  private func obstacle(_ statuses: [UInt64: NodeStatus]) throws -> String? {
    var check = SurvivorCheck(try recovery(folder()))
    #expect(check.problem == nil)
    #expect(check.replicas.map(\.id.rawValue) == [4, 5])
    for replica in check.replicas { check.hear(statuses[replica.id.rawValue], from: replica) }
    return check.obstacle
  }

  @Test func healthyGroupIsLeftAlone() throws {
    #expect(try obstacle([:]) == nil)
    #expect(
      try obstacle([5: status(5, last: 2)])
        == "a majority of group 4 still exists: 0000000000000005 at 127.0.0.1:7113 runs. Start "
        + "this replica, too, and nothing is lost")
    // Folders that were made anew at the old addresses have nothing.
    #expect(try obstacle([4: status(4, last: 0), 5: status(5, last: 0)]) == nil)
    var damaged = status(5, last: 1)
    damaged.doubt = .damage
    #expect(try obstacle([5: damaged]) == nil)
    let elsewhere = status(9, last: 8, role: .leader, voters: [7, 8, 9])
    #expect(try obstacle([5: elsewhere])?.contains("leads group 4 without this replica") == true)
    let recovered = status(9, last: 8, term: 1_000_000_001, role: .leader, voters: [9])
    #expect(try obstacle([5: recovered])?.contains("was already used to recover group 4") == true)
    #expect(try obstacle([5: recovered])?.contains("but keep it") == true)
  }

  @Test(arguments: [1, 8] as [UInt64])
  func newerDataInTheMemoryOfAReplicaIsNotThrownAway(last: UInt64) throws {
    var (check, other) = (SurvivorCheck(try recovery(folder())), status(5, last: last))
    other.disk = .init(free: 0, total: 0, room: .out, isFolderLost: true)
    for replica in check.replicas {
      check.hear(replica.id == other.replica ? other : nil, from: replica)
    }
    #expect(check.obstacle == nil && (check.unsavedData != nil) == (last == 8))
  }

  @Test func aReplicaThatJoinedLaterIsCompared() throws {
    func check(_ known: NodeStatus?, _ further: NodeStatus) throws -> SurvivorCheck {
      var check = SurvivorCheck(try recovery(folder()))
      for replica in check.replicas {
        check.hear(replica.id.rawValue == 5 ? known : nil, from: replica)
      }
      check.hear(ofFurther: ["new:7111": further])
      return check
    }
    var newer = status(9, last: 8, voters: [4, 5, 9])
    let advice = "replica 0000000000000009 at new:7111 has newer data"
    #expect(try check(nil, newer).obstacle?.hasPrefix(advice) == true)
    // This replica and number 5 were a majority, but only before this one was replaced.
    #expect(try check(status(5, last: 2), newer).obstacle?.hasPrefix(advice) == true)
    let older = try check(nil, status(9, last: 1, voters: [4, 5, 9]))
    #expect(older.obstacle == nil)
    #expect(older.consequences { "\($0)" }.contains { $0.contains("at new:7111") })
    newer.cluster = ClusterID(rawValue: 77)
    #expect(try check(nil, newer).obstacle == nil)
  }

  @Test func theControllersWaitForGroupsWithoutALeader() {
    var nodes = [
      "a": status(4, last: 9), "b": status(5, last: 3, term: 2), "c": status(6, last: 0, term: 3),
    ]
    nodes["b"]?.lastTerm = Term(2)
    nodes["a"]?.lastTerm = Term(1)
    #expect(ControllerCheck(nodes, settled: []).pending?.address == "b")
    #expect(ControllerCheck(nodes, settled: [Seat.group]).pending == nil)
    for node in ["a", "b"] { nodes[node]?.lastStamp = 10_000 }
    #expect(ControllerCheck(nodes, settled: [], lastStamp: 11_000).pending != nil)
    #expect(ControllerCheck(nodes, settled: [], lastStamp: 13_000).pending == nil)
    nodes["b"]?.role = .leader
    #expect(ControllerCheck(nodes, settled: []).pending == nil)
    // A recovered leader knows its configurations only when it has applied its log.
    nodes["b"]?.recovered = NodeStatus.Recovered(at: 1, last: LogIndex(4), isBehind: true)
    #expect(ControllerCheck(nodes, settled: []).pending?.group == Seat.group)
  }

  @Test func foldersThatCannotMakeAGroupAreRefused() throws {
    let empty = try Seat()
    #expect(
      SurvivorCheck(try recovery(empty.table.files)).problem?.contains("has no data") == true)
    var alone = try LoneNode<ShardGroupService>(group: 4)
    alone.pass(milliseconds: 2_000)
    #expect(SurvivorCheck(try recovery(alone.files)).problem?.contains("start it") == true)
  }

  @Test func peopleAreToldWhatMayBeMissing() throws {
    var check = SurvivorCheck(try recovery(folder()))
    for replica in check.replicas { check.hear(nil, from: replica) }
    let text = check.consequences { "at \($0)" }.joined(separator: "\n")
    #expect(text.contains("0000000000000004 at 127.0.0.1:7112: it does not answer"))
    #expect(text.contains("up to entry 2 of term 1, written at at \(Seat.stamp)"))
  }

  /// It leads at once, and answers nobody before the controllers have told it what it missed.
  @Test func survivorLeadsAndWaitsForTheControllers() throws {
    var files = try folder()
    let before = try recovery(files)
    let survivor = try #require(before.survivor(as: ReplicaID(rawValue: 99), now: 5))
    #expect(survivor.lost.map(\.id.rawValue) == [4, 5])
    files.perform(survivor.effects)
    var table = try LoneNode<ShardGroupService>(files)
    table.pass(milliseconds: 2_000)
    #expect(table.node.raft.role == .leader)
    #expect(table.node.raft.term.recoveries == 1)
    let client = try table.client(1)
    #expect(try table.ask(.get(key: Seat.key), on: client) == .refused(.notReady))
    guard case .status(let status)? = try table.ask(.status, on: client) else {
      Issue.record("it has no status")
      return
    }
    #expect(status.recovered == NodeStatus.Recovered(at: 5, last: LogIndex(2), isBehind: true))
    #expect(status.voters == [ReplicaID(rawValue: 99)])
    // The replicas of before look for one that is not there any more.
    let link = table.accept(30)
    table.receive(Seat.hello(4, level: .newest), on: link)
    guard case .goodbye? = try table.messages(on: link).first else {
      Issue.record("a replica that was given up is spoken to")
      return
    }
    // And again after a restart.
    let again = SurvivorCheck(try recovery(table.files))
    #expect(again.problem?.contains("since entry 2@1") == true)
  }

  @Test func laterMembershipsOfARecoveredGroupAreNewer() {
    let before = GroupRecord.number(ofMembershipAt: 4_000_000, recoveries: 0)
    let after = GroupRecord.number(ofMembershipAt: 7, recoveries: 1)
    #expect(before == 4_000_000 && after > before)
    let record = GroupRecord(
      identity: GroupIdentity(rawValue: 1), membershipIndex: after, replicas: [])
    #expect(record.recoveries == 1)
    #expect(Term(3).afterRecovery == Term(1_000_000_000))
    #expect(Term(1_000_000_007).afterRecovery == Term(2_000_000_000))
    #expect(Term(.max / 2).afterRecovery == nil)
  }
}
