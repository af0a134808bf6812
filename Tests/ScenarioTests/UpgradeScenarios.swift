import KVBasics
import KVClerk
import KVShardMap
import KVSimulation
import KVWire
import Testing

/// Nodes get a newer program one after the other, while clients go on.
struct UpgradeScenarios {
  private static let group = GroupID(1)

  private func status(
    _ server: SimulatedCluster.Replica, _ client: LabClient
  ) throws -> NodeStatus? {
    guard
      case .reply(.status(let status)) = try client.outcome(
        of: .status(address: server.member.peer))
    else { return nil }
    return status
  }

  private func ask(_ command: MembershipCommand, _ lab: LabCluster, _ client: LabClient) throws
    -> ClerkOutcome
  {
    let record = try lab.query().groups[Self.group]
    return try client.outcome(of: .membership(Self.group, record, command))
  }

  /// Every replica leads once, and clients write to each.
  private func rotate(_ lab: LabCluster, _ client: LabClient) throws {
    for (place, server) in lab.servers(of: Self.group).enumerated() {
      try lab.require("\(server.host.name) leads") {
        _ = try? ask(.transfer(to: server.member.id), lab, client)
        return (try? lab.leader(of: Self.group)) == place
      }
      try client.append("key", "\(place)")
    }
  }

  @Test func groupUsesNewFeaturesOnceAllAreUpgradedAndThatIsConfirmed() throws {
    let lab = try LabCluster.with { $0.programLevel = .zero }
    let client = lab.makeClient()
    let servers = lab.servers(of: Self.group)
    try rotate(lab, client)
    lab.upgrade(servers[0])
    try rotate(lab, client)
    guard case .failed = try ask(.raise(to: .newest), lab, client) else {
      Issue.record("a mixed group was raised")
      return
    }
    lab.upgrade(servers[0], to: .zero)
    try rotate(lab, client)
    for server in servers { lab.upgrade(server); try rotate(lab, client) }
    #expect(try status(servers[0], client)?.level == .zero, "nobody confirmed it")
    guard case .reply(.done) = try ask(.raise(to: .newest), lab, client) else {
      Issue.record("the group was not raised")
      return
    }
    try rotate(lab, client)
    for server in servers { #expect(try status(server, client)?.level == .newest) }
    #expect(try client.get("key") == String(repeating: "012", count: 7))
    try lab.check()
  }
}
