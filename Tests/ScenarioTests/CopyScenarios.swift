import KVShardMap
import KVSimulation
import KVWire
import Testing

/// Groups whose folders were restored from older copies while the rest of the cluster went on.
struct CopyScenarios {
  /// Restores the disks of a group, and starts it.
  private func putBack(
    _ stage: ShardedLab, _ group: Int, _ copy: SimulatedCluster.GroupCopy, isNoticed: Bool,
    only chosen: [Int]? = nil
  ) {
    stage.stop(group)
    stage.lab.cluster.putBack(copy, isNoticed: isNoticed, only: chosen)
    stage.start(group)
  }

  /// Lets the second group take its shards, and the first one delete them.
  private func joinSecond(_ stage: ShardedLab) throws {
    try stage.join(1)
    _ = try stage.lab.settledConfiguration()
    try stage.lab.require("rest") { stage.lab.cluster.disagreement(among: stage.groups) == nil }
  }

  private func statuses(_ stage: ShardedLab, _ group: Int) -> [NodeStatus] {
    stage.lab.servers(of: stage.groups[group]).compactMap { $0.node?.status() }
  }

  /// The group would answer from its old data before it heard of the later configurations.
  @Test("a restored group does not serve shards that it gave away", arguments: 1...8)
  func shardsGivenAway(seed: UInt64) throws {
    let stage = try ShardedLab.with2025(groups: 2, seed: seed)
    let copy = stage.lab.cluster.copyDisks(of: stage.groups[0])
    try joinSecond(stage)
    let moved = try stage.keys(of: 1)
    #expect(!moved.isEmpty)
    for key in moved {
      stage.model[key] = stage.lab.randomText(5)
      try stage.client.put("\(key)", stage.model[key])
    }
    // Half of the groups cannot know that they are copies.
    putBack(stage, 0, copy, isNoticed: seed % 2 == 0)
    try stage.checkAndAppend()
    #expect(statuses(stage, 0).contains { $0.copied != nil } == (seed % 2 == 0))
    // Nothing is left behind that would stop the next moves.
    try stage.leave(1)
    _ = try stage.lab.settledConfiguration()
    try stage.checkAndAppend()
    try stage.join(1)
    _ = try stage.lab.settledConfiguration()
    try stage.checkAndAppend()
    try stage.lab.check()
  }

  /// The source has deleted what it gave away, so nobody has these keys any more.
  @Test("a restored group continues without the shards that it got later", arguments: 1...8)
  func shardsReceived(seed: UInt64) throws {
    let stage = try ShardedLab.with2025(groups: 2, seed: seed)
    try stage.lab.run(milliseconds: 1_000)
    let copy = stage.lab.cluster.copyDisks(of: stage.groups[1])
    try joinSecond(stage)
    let lost = try stage.keys(of: 1)
    putBack(stage, 1, copy, isNoticed: seed % 2 == 0)
    for key in stage.model.indices {
      if lost.contains(key) { stage.model[key] = "" }
      try stage.check(key)
    }
    try stage.checkAndAppend()
    try stage.leave(1)
    _ = try stage.lab.settledConfiguration()
    try stage.checkAndAppend()
    try stage.lab.check()
  }

  /// Without the question, that group serves shards that the other one has.
  @Test(arguments: [false, true]) func askingPreventsTwoOwners(acceptsCopies: Bool) throws {
    let stage = try ShardedLab.with2025(groups: 2) { $0.acceptsCopies = acceptsCopies }
    let copy = stage.lab.cluster.copyDisks(of: stage.groups[0])
    try joinSecond(stage)
    putBack(stage, 0, copy, isNoticed: true)
    stage.lab.simulator.run(until: stage.lab.simulator.now + 5_000_000_000)
    let failure = stage.lab.simulator.failure?.description ?? ""
    #expect(failure.contains("serves shard") == acceptsCopies, "\(failure)")
  }

  /// Two of three disks are restored as a whole, and one of their replicas wins the term again in
  /// which it led before. The third replica has to notice that its entries are not the leader's.
  /// - Returns: whether the lost write was reported, or is still there.
  private func isLossReported(seed: UInt64, skipsNoTerms: Bool) throws -> Bool {
    let stage = try ShardedLab.with2025(groups: 1, seed: seed) { $0.skipsNoTerms = skipsNoTerms }
    let lab = stage.lab
    let servers = lab.servers(of: stage.groups[0])
    let copy = lab.cluster.copyDisks(of: stage.groups[0])
    // The next leader has a term that the copies do not know.
    let first = try lab.leader(of: stage.groups[0])
    lab.stop(servers[first])
    lab.start(servers[first])
    try stage.client.put("0", "late")
    try lab.run(milliseconds: 500)
    let leader = try lab.leader(of: stage.groups[0])
    let kept = [0, 1, 2].first { $0 != leader } ?? leader
    let restored = [0, 1, 2].filter { $0 != kept }
    for place in restored { lab.stop(servers[place]) }
    lab.cluster.putBack(copy, isNoticed: false, only: restored)
    for place in restored { lab.start(servers[place]) }
    return try lab.wait(upToMilliseconds: 5_000) {
      let counters = servers[kept].node?.status().counters ?? []
      return counters.contains { $0.name == "contradictions" && $0.value > 0 }
        || (try? stage.client.get("0")) == "late"
    }
  }

  @Test("a write that a majority has forgotten is reported", arguments: 1...10)
  func forgottenWrite(seed: UInt64) throws {
    #expect(try isLossReported(seed: seed, skipsNoTerms: false))
  }

  @Test func aTermThatIsWonTwiceHidesALoss() throws {
    #expect(try !(1...10).allSatisfy { try isLossReported(seed: $0, skipsNoTerms: true) })
  }

  /// The old leader's log is as long as the committed one, but has entries that nobody
  /// acknowledged.
  /// If the simulator restored the others, it would lose the writes that it then misses.
  @Test func simulatorRestoresOnlyWhatAnotherReplicaHas() throws {
    let lab = try KeyValueLab.makeLab(servers: 3)
    let servers = lab.servers(of: KeyValueLab.group)
    let client = lab.makeClient()
    try client.put("key", "old")
    let leader = try lab.leader(of: KeyValueLab.group)
    let others = [0, 1, 2].filter { $0 != leader }
    lab.partition(KeyValueLab.group, [others, [leader]])
    let unlucky = lab.makeClient()
    unlucky.reach(only: [leader], of: KeyValueLab.group)
    for number in 0..<20 { unlucky.begin(.put([1]), key: "\(number)") { _ in } }
    try client.put("key", "new")
    for other in others { lab.stop(servers[other]) }
    #expect(!lab.cluster.canPutBack(others.map { servers[$0] }))

    lab.heal(KeyValueLab.group)
    for other in others { lab.start(servers[other]) }
    unlucky.setReachesNobody(false)
    try lab.require("the other writes") { unlucky.openCount == 0 }
    try lab.run(milliseconds: 1_000)
    for other in others { lab.stop(servers[other]) }
    #expect(lab.cluster.canPutBack(others.map { servers[$0] }))
  }
}
