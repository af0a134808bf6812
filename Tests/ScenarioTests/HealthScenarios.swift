import KVBasics
import KVClusterView
import KVMachines
import KVNode
import KVShardMap
import KVWire
import Testing

@testable import KVSimulation

/// A follower answers, but does not store what its leader sends.
struct HealthScenarios {
  private let lab: LabCluster
  private let leader: SimulatedCluster.Replica
  private let follower: SimulatedCluster.Replica

  init() throws {
    let cluster = try TransactionLab(groups: 1, replicas: 3)
    let leader = try cluster.leader(1)
    (lab, self.leader) = (cluster.lab, leader)
    lab.simulator.syncsInThread = true
    follower = try #require(
      cluster.lab.servers(of: GroupID(1)).first { $0.member.id != leader.member.id })
  }

  private func view() throws -> ClusterView {
    let statuses = lab.cluster.replicas.compactMap { replica in
      replica.node.map { (replica.member.peer, $0.status()) }
    }
    return ClusterView(
      try lab.query(), nil, controllers: lab.cluster.plan.controllerAddresses,
      Dictionary(uniqueKeysWithValues: statuses))
  }

  private var fault: ReplicaFault? { leader.node?.status().faults[follower.member.id] }

  private func mayStop(_ replica: SimulatedCluster.Replica) throws -> Bool {
    let view = try view()
    return try #require(StopCheck(replica.member.peer, in: view)).obstacles(in: view).isEmpty
  }

  @Test func aDiskThatHangsUnderWritesFailsTheChecksUntilItGoesOn() throws {
    #expect(try view().isHealthy && mayStop(leader))
    follower.host.syncStall = 20_000_000_000
    try lab.makeClient().put("key", "value")
    // The check does not wait for the lag to last.
    #expect(try !mayStop(leader) && mayStop(follower))
    func awaitsWrite(_ replica: SimulatedCluster.Replica) throws -> Bool? {
      try StopCheck(replica.member.peer, in: view())?.awaitsWrite(in: view())
    }
    #expect(try awaitsWrite(leader) == true && awaitsWrite(follower) == false)
    try lab.run(milliseconds: 5_500)
    #expect(fault == .behind && follower.node?.status().faults == [follower.member.id: .behind])
    #expect(try !view().isHealthy && view().view(of: GroupID(1))?.survives == 0)
    try lab.run(milliseconds: 18_000)
    #expect(try fault == nil && view().isHealthy && mayStop(leader))
  }

  @Test func theCheckWaitsForAReportOnTheNewestFiles() throws {
    var overview = MachineOverview(settings: PlannerSettings(), isManaged: true)
    overview.machines = [
      MachineOverview.Entry(
        id: MachineID(rawValue: 1), name: "a", address: "a:7100", zone: "", state: .steady,
        capacity: 1)
    ]
    var view = try view()
    view.groups[0].replicas[try lab.leader(of: .none)].status?.machines = overview.encoded()
    let check = try #require(StopCheck("a", in: view))
    func awaits(age: Int?, after elapsed: Int) -> Bool {
      overview.machines[0].reportAge = age
      return check.awaitsReport(in: overview, after: elapsed)
    }
    #expect(awaits(age: 0, after: 1_000) && !awaits(age: 400, after: 2_000))
    #expect(awaits(age: 4_000, after: 4_000), "a supervisor that is slow")
    #expect(awaits(age: nil, after: 2_900) && !awaits(age: nil, after: 3_000))
    overview.machines[0].condition.hasUnreadSettings = true
    #expect(awaits(age: 0, after: 9_000))
    overview.machines[0].state = .absent
    #expect(!awaits(age: 9_000, after: 0))
    // A replica that still answers shows that the machine is not down.
    overview.machines[0].replicas = [
      .init(group: GroupID(1), address: follower.member.peer, role: .voter, problem: nil)
    ]
    view.groups[0].replicas[try lab.leader(of: .none)].status?.machines = overview.encoded()
    #expect(
      StopCheck("a", in: view)?.obstacles(in: view).first?.hasPrefix("Its supervisor") == true)
  }

  @Test(arguments: [ReplicaFault.diskHangs, .diskFails, .folderLost])
  func aBadDiskOfAnIdleFollowerReachesItsLeader(kind: ReplicaFault) throws {
    follower.host.inbox.append(kind == .folderLost ? .folderLost : .diskProbed(kind))
    try lab.run(milliseconds: 2_000)
    #expect(try fault == kind && !view().isHealthy && !mayStop(leader))
  }

  @Test func aFollowerThatCannotCatchUpDoesNotDelayReadsOfDataThatIsOnlyInMemory() throws {
    let client = lab.makeClient()
    lab.stop(follower)
    try client.put("key", "value")
    for server in lab.servers(of: GroupID(1)) where server.host.isUp {
      server.host.inbox.append(.folderLost)
    }
    lab.start(follower)
    follower.host.syncStall = 60_000_000_000
    for _ in 0..<5 {
      try lab.run(milliseconds: 700)
      let begin = lab.simulator.now
      #expect(try client.get("key") == "value")
      #expect(lab.simulator.now - begin < 200_000_000)
    }
  }

  @Test func aFullDiskFailsTheChecks() throws {
    lab.simulator.leaveRoom(0, on: follower.host)
    try lab.run(milliseconds: 2_500)
    #expect(try fault?.isOfDisk == true && !view().isHealthy && !mayStop(leader))
  }

  /// Its answers take longer than a silence may, as those to the sections of a copy can.
  @Test func aFollowerThatCatchesUpSlowlyIsBehindAndNotCutOff() throws {
    lab.stop(follower)
    try lab.makeClient().put("key", "value")
    try lab.run(milliseconds: 1_000)
    lab.start(follower)
    follower.host.syncStall = 60_000_000_000
    try lab.require("an answer", within: 3) { [leader, follower] in
      leader.node?.status().followers.first { $0.replica == follower.member.id }?.silentMilliseconds
        ?? .max < 100
    }
    #expect(fault == .behind)
    let (from, to) = (leader.host.index, follower.host.index)
    lab.simulator.changeNetwork { $0.cut(from: from, to: to) }
    try lab.run(milliseconds: 5_000)
    #expect(try fault == .behind && view().view(of: GroupID(1))?.cutLinks.isEmpty == true)
  }
}
