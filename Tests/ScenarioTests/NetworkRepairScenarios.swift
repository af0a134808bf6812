import KVShardMap
import KVSimulation
import Testing

/// What a failure of the network leaves behind when it is over.
struct NetworkRepairScenarios {
  static let group = KeyValueLab.group

  /// Which ways between the three servers are closed: all, or one of each pair.
  enum Cut: CaseIterable { case all, oneWay }

  /// Connections through the failure would stay silent for about as long again.
  @Test(
    "Writes go on within two seconds of a repair", arguments: [30, 120], Cut.allCases)
  func writesGoOn(_ seconds: Int, _ cut: Cut) throws {
    let lab = try KeyValueLab.makeLab(servers: 3)
    lab.simulator.changeNetwork { $0.conditions.cutStyle = .stall }
    let client = lab.makeClient()
    try client.put("key", "before")
    lab.link(Self.group) { from, to in cut == .oneWay && to != (from + 1) % 3 }
    try lab.run(milliseconds: seconds * 1_000)
    lab.simulator.changeNetwork { $0.healAll(now: lab.simulator.now) }
    let repaired = lab.seconds
    try client.put("key", "after")
    #expect(lab.seconds - repaired < 2)
  }
}
