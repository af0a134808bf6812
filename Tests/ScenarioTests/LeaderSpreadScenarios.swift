import KVBasics
import KVClerk
import KVShardMap
import KVWire
import Testing

@testable import KVSimulation

/// Three groups made by hand on three hosts, and the orders that the controllers give them.
struct LeaderSpreadScenarios {
  private let groups = (1...3).map { GroupID($0) }
  private let lab: LabCluster

  init() throws {
    let groups = groups
    lab = try LabCluster.with(groups: groups, shards: 3) {
      ($0.controllers, $0.sharesHosts, $0.groups) = (1, true, groups.map { ($0, 3) })
    }
    try lab.awaitShards(of: groups)
  }

  private var leaders: [Int] { get throws { try groups.map(lab.leader).sorted() } }

  private func order(_ command: MembershipCommand, _ group: GroupID) throws -> ClerkOutcome {
    try lab.makeClient().outcome(of: .membership(group, try lab.query().groups[group], command))
  }

  @Test func leadersSpreadAfterARollingRestart() throws {
    for host in 0..<3 {
      for group in groups { lab.terminate(lab.servers(of: group)[host]) }
      try lab.run(milliseconds: 2_000)
      for group in groups { lab.start(lab.servers(of: group)[host]) }
      try lab.run(milliseconds: 2_000)
    }
    try lab.run(milliseconds: 50_000)
    #expect(try !leaders.contains(2))
    try lab.run(milliseconds: 18_000)
    #expect(try leaders == [0, 1, 2])
  }

  @Test func theChoiceOfAnOperatorHolds() throws {
    for group in groups {
      // The leader would refuse to hand over to itself.
      for place in [1, 0] {
        _ = try order(.transfer(to: lab.servers(of: group)[place].member.id), group)
      }
    }
    try lab.run(milliseconds: 75_000)
    #expect(try leaders == [0, 0, 0])
  }

  @Test func aLateOrderGivesARestartedReplicaNoLeadership() throws {
    try lab.run(milliseconds: 1_000)
    let (servers, leader) = (lab.servers(of: groups[0]), try lab.leader(of: groups[0]))
    let (number, target) = (
      try #require(servers[leader].node).status().membershipNumber, servers[(leader + 1) % 3]
    )
    lab.terminate(target)
    try lab.run(milliseconds: 1_000)
    lab.start(target)
    try lab.run(milliseconds: 3_000)
    _ = try order(.fenced(.transfer(to: target.member.id), membership: number), groups[0])
    try lab.run(milliseconds: 1_000)
    #expect(try lab.leader(of: groups[0]) == leader)
  }

  @Test func theConfigurationNamesTheLeaders() throws {
    try lab.run(milliseconds: 3_000)
    let wanted = try groups.map { lab.servers(of: $0)[try lab.leader(of: $0)].member.peer }
    guard
      case .reply(.configuration(_, _, let named)) = try lab.makeClient().outcome(of: .query(nil))
    else { throw LabFailure("there is no configuration") }
    #expect(named == wanted.sorted())
  }

  @Test func anOrderForAnotherMembershipIsVoid() throws {
    func status() throws -> NodeStatus {
      try #require(lab.servers(of: groups[0])[try lab.leader(of: groups[0])].node).status()
    }
    try lab.run(milliseconds: 1_000)
    let (number, new) = (
      try status().membershipNumber, ReplicaAddress(id: ReplicaID(rawValue: 9), peer: "h9:1")
    )
    #expect(
      try order(.fenced(.remove(new.id), membership: number), groups[0]) == .reply(.done(.zero)))
    try lab.run(milliseconds: 500)
    guard case .failed(let error) = try order(.fenced(.add(new), membership: number), groups[0])
    else {
      throw LabFailure("the late order was carried out")
    }
    #expect(try error.code == .invalid && status().learners.isEmpty)
  }
}
