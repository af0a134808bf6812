import KVBasics
import KVClerk
import KVShardMap
import KVSimulation
import Testing

/// One replica of group 1 and one controller were down while group 2 took shards. They are all that
/// is left, until group 2 returns whole.
struct RecoveryFenceScenarios {
  private let stage: ShardedLab
  private var lab: LabCluster { stage.lab }

  init() throws { stage = try ShardedLab.with2025(groups: 2) }

  private func missMovesAndRecover(
    isLost: Bool = true, milliseconds: Int = 10_000, _ move: () throws -> Void
  ) throws {
    _ = try lab.settledConfiguration()
    try lab.run(milliseconds: 500)
    let survivors = [GroupID.none, stage.groups[0]].map { lab.servers(of: $0)[2] }
    for survivor in survivors { lab.stop(survivor) }
    try move()
    _ = try lab.settledConfiguration()
    for group in [GroupID.none] + stage.groups {
      for server in lab.servers(of: group) where server.host.isUp { lab.stop(server) }
    }
    if isLost { lab.cluster.abandon(stage.groups[1]) }
    for survivor in survivors {
      _ = try lab.cluster.recoverGroup(from: survivor)
      lab.start(survivor)
    }
    try lab.run(milliseconds: milliseconds)
  }

  private func moveOneMoreShard() throws {
    let shard = try #require(lab.query().shards.firstIndex { $0.owner == stage.groups[0] })
    try lab.move(ShardID(shard), to: stage.groups[1])
  }

  private var isServing: Bool {
    lab.cluster.leader(of: stage.groups[0])?.node?.status().recovered?.isBehind == false
  }

  @Test func aRecoveredGroupWaitsForAMemberThatMayHaveItsShards() throws {
    try stage.join(1)
    try missMovesAndRecover(isLost: false, moveOneMoreShard)
    #expect(!isServing)
    let notices = try #require(lab.cluster.leader(of: .none)?.node?.status().notices)
    #expect(notices.contains { $0.text.hasPrefix("Group 1 serves no clients until group 2") })
    stage.start(1)
    try stage.checkAndAppend()
    #expect(isServing && stage.servedShards(of: 1) == 7)
  }

  @Test(arguments: [0, 2_000])
  func anUnknownGroupThatStartsWithTheRecoveredOnesKeepsItsShards(delay: Int) throws {
    try missMovesAndRecover(isLost: false, milliseconds: delay) {
      try stage.join(1)
      try stage.checkAndAppend()
    }
    stage.start(1)
    try lab.run(milliseconds: 15_000)
    #expect(lab.servers(of: stage.groups[1]).allSatisfy { $0.host.dismissal == nil })
    #expect(isServing && stage.servedShards(of: 1) == 6)
  }

  @Test(arguments: [true, false])
  func aGroupThatReturnsTooLateTakesNoWritesAway(wasMember: Bool) throws {
    if wasMember {
      try stage.join(1)
      try missMovesAndRecover {
        for _ in 0..<3 { try moveOneMoreShard(); _ = try lab.settledConfiguration() }
      }
      try lab.control(.giveUp([stage.groups[1]]))
    } else {
      try missMovesAndRecover { try stage.join(1) }
    }
    try stage.put(keys: 60)
    let before = try lab.query()
    stage.start(1)
    try lab.run(milliseconds: 15_000)
    #expect(try lab.query().shards == before.shards)
    #expect(lab.servers(of: stage.groups[1]).contains { $0.host.dismissal != nil })
    try stage.checkAndAppend()
    // The controllers still decide.
    try lab.control(.policy(.weighted))
  }
}
