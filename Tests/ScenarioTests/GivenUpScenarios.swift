import KVBasics
import KVShardMap
import KVSimulation
import Testing

/// Groups that are lost with all their replicas, and what is left of the cluster.
struct GivenUpScenarios {
  /// The keys whose shards a group has owned in any configuration.
  private func touched(_ stage: ShardedLab, by group: GroupID) throws -> Set<Int> {
    let newest = try stage.lab.query()
    var shards: Set<ShardID> = []
    for number in 0...newest.number.rawValue {
      let old = try stage.lab.query(ConfigNumber(number))
      shards.formUnion(
        old.shards.indices.map { ShardID($0) }.filter { old.owner(of: $0) == group })
    }
    return Set(
      stage.model.indices.filter {
        shards.contains(newest.layout.shard(of: Array("\($0)".utf8)))
      })
  }

  /// A group is lost at any moment of the migrations to it and from it. The others serve all
  /// shards, and every shard can move again.
  @Test("no shard waits for a group that was given up", arguments: 1...12)
  func migrations(seed: UInt64) throws {
    let stage = try ShardedLab.with2025(groups: 4, seed: seed)
    let lab = stage.lab
    let lost = stage.groups[1]
    if seed % 2 == 0 { try stage.join(1, 2) } else { try stage.join(1) }
    try lab.run(milliseconds: lab.random(0...700))
    if seed % 3 == 0 { try stage.join(3) }
    try lab.run(milliseconds: lab.random(0...300))
    // First, or it could get more shards while the configurations are read.
    lab.stop(lost)
    let had = try touched(stage, by: lost)
    // What an operator may have tried before.
    if seed % 4 < 2 {
      try stage.leave(1)
      try lab.run(milliseconds: lab.random(0...2_000))
    }
    lab.cluster.abandon(lost)
    try lab.control(.giveUp([lost]))
    for key in stage.model.indices {
      let value = try stage.client.get("\(key)")
      #expect(value == stage.model[key] || had.contains(key) && value.isEmpty, "key \(key)")
      try stage.client.put("\(key)", stage.model[key])
    }
    // The lost replicas turn up again, change nothing, and stop.
    lab.start(lost)
    try stage.checkAndAppend()
    try lab.require("the end of the old replicas", within: 20) {
      lab.servers(of: lost).allSatisfy { $0.host.dismissal != nil }
    }
    _ = try lab.settledConfiguration()
    for group in [2, 3] where try lab.query().groups[stage.groups[group]] == nil {
      try stage.join(group)
    }
    _ = try lab.settledConfiguration()
    try lab.control(.leave([stage.groups[0]], force: false))
    _ = try lab.settledConfiguration()
    try stage.checkAndAppend()
    try lab.check()
  }

  /// The lost group owned shards that it had not fetched yet, so the groups before it still have
  /// them.
  @Test("nothing is lost that another group still has", arguments: 1...8)
  func frozenShards(seed: UInt64) throws {
    let stage = try ShardedLab.with2025(groups: 3, seed: seed)
    let lab = stage.lab
    try stage.join(2)
    _ = try lab.settledConfiguration()
    let lost = stage.groups[1]
    lab.simulator.changeNetwork { network in
      for server in lab.servers(of: lost) {
        for source in [0, 2].flatMap({ lab.servers(of: stage.groups[$0]) }) {
          network.cut(from: server.host.index, to: source.host.index)
        }
      }
    }
    try stage.join(1)
    // The other groups get what this one has at once, before they have copies.
    try stage.leave(0)
    try lab.run(milliseconds: 1_000)
    #expect(try lab.query().shards.contains { $0.owner == lost && $0.source == stage.groups[0] })
    if seed % 2 == 0 { try stage.join(0) }
    lab.stop(lost)
    if seed % 4 < 2 { try stage.leave(1) }
    lab.cluster.abandon(lost)
    try lab.control(.giveUp([lost]))
    try stage.checkAndAppend()
    _ = try lab.settledConfiguration()
    try stage.checkAndAppend()
    try lab.check()
  }

  /// An operator who does not reach a group asks the others.
  @Test func nodesTellWhomTheyReach() throws {
    let stage = try ShardedLab.with2025(groups: 2)
    let lab = stage.lab
    try stage.join(1)
    let group = stage.groups[1]
    let record = try #require(try lab.query().groups[group])
    let places = [lab.servers(of: .none)[1], lab.servers(of: stage.groups[0])[2]]
    func reached(_ asked: SimulatedCluster.Replica) throws -> [String] {
      let outcome = try stage.client.outcome(
        of: .reach(address: asked.member.peer, group, record))
      guard case .reply(.reached(let replicas)) = outcome else { throw LabFailure("\(outcome)") }
      return replicas
    }
    let all = record.replicas.map(\.peer).sorted()
    for place in places { #expect(try reached(place) == all) }
    let servers = lab.servers(of: group)
    for server in servers.dropFirst() { lab.stop(server) }
    lab.simulator.changeNetwork { network in
      network.cut(from: places[0].host.index, to: servers[0].host.index)
    }
    #expect(try reached(places[0]) == [])
    #expect(try reached(places[1]) == [servers[0].member.peer])
  }

  @Test("a group that was created again is refused", arguments: 1...3)
  func madeAgain(seed: UInt64) throws {
    let stage = try ShardedLab.with2025(groups: 2, seed: seed)
    let lab = stage.lab
    try stage.join(1)
    _ = try lab.settledConfiguration()
    try lab.run(milliseconds: 200)
    let lost = stage.groups[1]
    lab.stop(lost)
    lab.cluster.remake(lost)
    lab.start(lost)
    try lab.require("the end of the new replicas", within: 20) {
      lab.servers(of: lost).allSatisfy {
        $0.host.dismissal?.contains("was created again") == true
      }
    }
    let keys = try stage.keys(of: 0)
    for key in keys { try stage.check(key) }
    try lab.control(.giveUp([lost]))
    for key in stage.model.indices where !keys.contains(key) {
      #expect(try stage.client.get("\(key)") == "")
    }
    try lab.check()
  }

  /// Its successor may have received the shards that it does not know of.
  @Test func aLeaderThatCannotCommitDoesNotEndItsGroup() throws {
    let stage = try ShardedLab.with2025(groups: 2)
    let lab = stage.lab
    try stage.join(1)
    _ = try lab.settledConfiguration()
    try lab.run(milliseconds: 200)
    let group = stage.groups[1]
    lab.stop(group)
    lab.cluster.remake(group)
    for controller in lab.servers(of: .none) {
      lab.simulator.changeNetwork { $0.setExtraLatency(10_000_000, of: controller.host.index) }
    }
    lab.start(group)
    let servers = lab.servers(of: group)
    for _ in 0..<10_000 where servers.allSatisfy({ $0.node?.observation.commitIndex == .zero }) {
      try lab.run(milliseconds: 1)
    }
    let leader = try #require(servers.first { $0.node?.observation.commitIndex != .zero })
    let others = servers.filter { $0.host.index != leader.host.index }
    for server in others { lab.stop(server) }
    try lab.run(milliseconds: 2_000)
    #expect(leader.host.dismissal == nil)
    for server in others { lab.start(server) }
    try lab.require("the end of the new replicas", within: 20) {
      servers.allSatisfy { $0.host.dismissal != nil }
    }
  }
}
