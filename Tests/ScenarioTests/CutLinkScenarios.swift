import KVBasics
import KVClerk
import KVRESP
import KVReports
import KVShardMap
import KVWire
import Testing

@testable import KVSimulation

/// Links that are cut while both ends run. `shardkv-sim run --focus links` tries many more.
struct CutLinkScenarios {
  private func cut(
    _ lab: TransactionLab, _ one: SimulatedCluster.Replica, _ others: [SimulatedCluster.Replica]
  ) {
    lab.lab.simulator.changeNetwork { network in
      for other in others {
        network.cut(from: one.host.index, to: other.host.index)
        network.cut(from: other.host.index, to: one.host.index)
      }
    }
  }

  private func heal(_ lab: TransactionLab) {
    lab.lab.simulator.changeNetwork { $0.healAll(now: lab.lab.simulator.now) }
  }

  @Test(arguments: 1...3 as ClosedRange<UInt64>)
  func randomCutsAndRestarts(seed: UInt64) {
    #expect(LinkRun(seed: seed, bugs: []).run().failure == nil)
  }

  @Test func leadersReachEachOtherThroughAFollowerUntilTheirLinkWorks() throws {
    let lab = try TransactionLab(groups: 2, replicas: 3)
    let (one, other, client) = (try lab.leader(1), try lab.leader(2), try lab.client(at: 1))
    let line = "MSET \(try lab.keys(of: 1)[0]) 1 \(try lab.keys(of: 2)[0]) 1"
    _ = try client.ask(line)
    cut(lab, one, [other])
    try lab.lab.run(milliseconds: 8_000)
    for _ in 0..<5 { #expect(try client.error(of: line) == "") }
    #expect(one.node?.status().detours.map(\.address) == [other.member.peer])
    heal(lab)
    for _ in 0..<40 {
      #expect(try client.error(of: line) == "")
      try lab.lab.run(milliseconds: 100)
    }
    #expect(one.node?.status().detours == [])
  }

  @Test func aLeaderHandsOverToAReplicaThatReachesItsFollower() throws {
    let lab = try TransactionLab(groups: 1, replicas: 3)
    let (leader, servers) = (try lab.leader(1), lab.lab.servers(of: GroupID(1)))
    let follower = try #require(servers.first { $0.host !== leader.host })
    let (worker, subscriber, client) = (
      lab.lab.makeRedisClient(), lab.lab.makeRedisClient(), try lab.client(at: 1)
    )
    (worker.address, subscriber.address) = (follower.member.redis, follower.member.redis)
    var job: RESPReply?
    worker.begin("BLPOP jobs 0") { if case .reply(let reply) = $0 { job = reply } }
    _ = try subscriber.ask("SUBSCRIBE news")
    cut(lab, leader, [follower])
    for _ in 0..<16 {
      _ = try client.ask("PUBLISH news early")
      try lab.lab.run(milliseconds: 500)
    }
    #expect(try client.ask("PUBLISH news late") == .integer(1))
    _ = try client.ask("RPUSH jobs 1")
    try lab.lab.require("the job", within: 1) { job == .array([.bulk("jobs"), .bulk("1")]) }
  }

  @Test func aLeaderHandsOverAgainIfTheSameLinkIsCutAgain() throws {
    let lab = try TransactionLab(groups: 1, replicas: 3)
    let (leader, servers) = (try lab.leader(1), lab.lab.servers(of: GroupID(1)))
    let follower = try #require(servers.first { $0.host !== leader.host })
    let record = try lab.lab.query().groups[GroupID(1)]
    for _ in 0..<2 {
      cut(lab, leader, [follower])
      try lab.lab.run(milliseconds: 8_000)
      #expect(try lab.leader(1).host !== leader.host)
      heal(lab)
      try lab.lab.run(milliseconds: 3_000)
      _ = try lab.lab.makeClient().outcome(
        of: .membership(GroupID(1), record, .transfer(to: leader.member.id)))
      try lab.lab.run(milliseconds: 1_000)
      #expect(try lab.leader(1).host === leader.host)
    }
  }

  @Test func aFollowerDoesNotWriteOnAConnectionThatWasCutLongAgo() throws {
    let lab = try TransactionLab(groups: 1, replicas: 3)
    let (leader, client) = (try lab.leader(1), lab.lab.makeRedisClient())
    let follower = try #require(lab.lab.servers(of: GroupID(1)).first { $0.host !== leader.host })
    client.address = follower.member.redis
    _ = try client.ask("SET k 1")
    cut(lab, leader, [follower])
    try lab.lab.run(milliseconds: 15_000)
    #expect(try client.error(of: "INCR k") == "")
  }

  @Test func aLinkForMessagesIsWatchedWhileNoneIsPublished() throws {
    let lab = try TransactionLab(groups: 2, replicas: 3)
    let ends = try [1, 2].map { group in
      let leader = try lab.leader(group)
      return try #require(
        lab.lab.servers(of: lab.groups[group - 1]).first { $0.host !== leader.host })
    }
    let (publisher, subscriber) = (lab.lab.makeRedisClient(), lab.lab.makeRedisClient())
    (publisher.address, subscriber.address) = (ends[0].member.redis, ends[1].member.redis)
    _ = try subscriber.ask("SUBSCRIBE news")
    _ = try publisher.ask("PUBLISH news early")
    // The kernel gives up a connection only when something is sent on it.
    lab.lab.simulator.changeNetwork { $0.conditions.cutStyle = .reset }
    cut(lab, ends[0], [ends[1]])
    try lab.lab.run(milliseconds: 15_000)
    let status = try #require(ends[0].node).status()
    #expect(status.detours.map(\.address) + status.unreachable == [ends[1].member.peer])
    #expect(try publisher.ask("PUBLISH news late") == .integer(1))
  }

  @Test func aLeaderKnowsOfACutBetweenItsFollowers() throws {
    let lab = try TransactionLab(groups: 1, replicas: 3)
    let leader = try lab.leader(1)
    let followers = lab.lab.servers(of: GroupID(1)).filter { $0.host !== leader.host }
    cut(lab, followers[0], [followers[1]])
    try lab.lab.run(milliseconds: 5_000)
    #expect(leader.node?.status().toleratedFailures == 0)
  }

  @Test func aLeaderKeepsItsOfficeWhileAFollowerRestarts() throws {
    let lab = try TransactionLab(groups: 1, replicas: 3)
    let (leader, servers) = (try lab.leader(1), lab.lab.servers(of: GroupID(1)))
    let follower = try #require(servers.first { $0.host !== leader.host })
    lab.lab.simulator.crash(follower.host, losesUnsynced: false, silently: true)
    try lab.lab.run(milliseconds: 10_000)
    lab.lab.start(follower)
    try lab.lab.run(milliseconds: 10_000)
    #expect(try lab.leader(1).host === leader.host)
  }

  @Test func aLeaderReportsThatItReachesNoController() throws {
    let lab = try TransactionLab(groups: 1)
    let leader = try lab.leader(1)
    let controllers = lab.lab.cluster.replicas.filter { $0.host !== leader.host }
    cut(lab, leader, controllers)
    try lab.lab.run(milliseconds: 7_000)
    for _ in 0..<30 {
      try lab.lab.run(milliseconds: 1_000)
      #expect(leader.node?.status().unreachable == controllers.map(\.member.peer))
    }
    heal(lab)
    try lab.lab.require("the end of the report", within: 7) {
      leader.node?.status().unreachable == []
    }
  }

  @Test func afterOrdinaryCrashesTheLogDoesNotAdviseAMove() throws {
    let lab = try TransactionLab(groups: 1, replicas: 3)
    var lines: [String] = []
    lab.lab.simulator.tracer = { if $0.contains("this group has no leader") { lines.append($0) } }
    try lab.lab.run(milliseconds: 10_000)
    for replica in lab.lab.servers(of: GroupID(1)).prefix(2) {
      lab.lab.simulator.crash(replica.host, losesUnsynced: false, silently: false)
    }
    try lab.lab.run(milliseconds: 10_000)
    #expect(!lines.isEmpty && !lines.contains { $0.contains("move") })
  }

  @Test func aReplicaThatWasRemovedWhileCutOffSendsItsClientsAway() throws {
    let lab = try TransactionLab(groups: 1, replicas: 3)
    let (leader, servers) = (try lab.leader(1), lab.lab.servers(of: GroupID(1)))
    let removed = try #require(servers.first { $0.host !== leader.host })
    let client = lab.lab.makeRedisClient()
    client.address = removed.member.redis
    var isClosed = false
    client.begin("BLPOP jobs 0") { if case .lost = $0 { isClosed = true } }
    try lab.lab.run(milliseconds: 100)
    cut(lab, removed, servers.filter { $0.host !== removed.host })
    let record = try lab.lab.query().groups[GroupID(1)]
    _ = try lab.lab.makeClient().outcome(
      of: .membership(GroupID(1), record, .remove(removed.member.id)))
    try lab.lab.run(milliseconds: 5_000)
    heal(lab)
    try lab.lab.require("the end of the connection", within: 5) { isClosed }
    #expect(try client.error(of: "PING").contains("removed"))
  }
}
