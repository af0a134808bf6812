import KVBasics
import KVClerk
import KVRESP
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
