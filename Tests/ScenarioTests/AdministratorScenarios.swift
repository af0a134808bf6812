import KVShardMap
import KVSimulation
import Testing

/// The scenarios of the 2025 sharded lab in which groups or administrators are gone in the middle
/// of a change (5B), and in which several administrators are at work (5C).
struct AdministratorScenarios {
  @Test("JoinLeave5B") func joinLeave() throws {
    let stage = try ShardedLab.with2025(groups: 2)
    try expectUnfinished(stage, without: 0) { try stage.join(1) }
    try expectUnfinished(stage, without: 1) { try stage.leave(0) }
  }

  /// A change that a group is needed for that is down: made at once, carried out within two seconds
  /// of the group's return.
  private func expectUnfinished(
    _ stage: ShardedLab, without group: Int, _ change: () throws -> Void
  ) throws {
    let before = try stage.lab.query()
    stage.stop(group)
    try change()
    let after = try stage.lab.query()
    #expect(after.number == before.number.next)
    try stage.lab.run(milliseconds: 2_000)
    #expect(!stage.isSettled(after.number, members: after.groupIDs))
    stage.start(group)
    try stage.settle(within: 2)
    let reached = try stage.lab.query()
    #expect(reached.isSettled)
    for shard in reached.shards.indices.map({ ShardID($0) }) {
      #expect(reached.owner(of: shard) == after.nextOwner(of: shard))
    }
    try stage.check()
  }

  @Test(
    "RecoverCtrler5B, PartitionRecoveryReliableClerks5C, PartitionRecoveryUnreliableClerks5C",
    arguments: [false, true])
  func partitionRecovery(isUnreliable: Bool) throws {
    let stage = try ShardedLab.with2025(groups: 3, isUnreliable: isUnreliable, maxLogBytes: 8_000)
    let clerks = stage.startClerks(5)
    for _ in 0..<(isUnreliable ? 3 : 5) { try partitionController(stage) }
    try stage.finish(clerks)
  }

  /// One administrator is cut off while its change waits for a group that is down. The group comes
  /// back, and the next administrator finds the change carried out. It makes another one, and the
  /// first, when it is back, changes nothing any more.
  private func partitionController(_ stage: ShardedLab) throws {
    let lab = stage.lab
    let before = try lab.query().number
    let first = Administrator(stage, of: 1)
    first.begin()
    try lab.run(milliseconds: lab.random(1_000...1_400))
    stage.stop(0)
    try lab.run(milliseconds: 1_000)
    var pending: (number: ConfigNumber, isMember: Bool)?
    try lab.require("the administrator to wait for the group") {
      guard case .moving(let number, let isMember) = first.phase else { return false }
      pending = (number, isMember)
      return true
    }
    first.setCutOff(true)
    try lab.run(milliseconds: 1_000)
    stage.start(0)

    // Whoever is next.
    let found = try lab.query()
    #expect(try found.number >= #require(pending).number && found.number > before)
    let second = stage.groups[1]
    let stays = found.groups[second] != nil && !found.goal.leaving.contains(second)
    #expect(stays == pending?.isMember)
    try stage.settle()
    try stage.joinAndSettle(2)
    let newest = try lab.query()
    first.setCutOff(false)
    try lab.require("the first administrator to notice", within: 10) { first.phase == .superseded }
    try lab.run(milliseconds: 500)
    #expect(first.refused == 1)
    #expect(try lab.query().number == newest.number)
    try stage.leaveAndSettle(2)
    first.isOver = true
    try stage.check()
    if try lab.query().groups[stage.groups[1]] != nil { try stage.leaveAndSettle(1) }
  }

  /// The clerk of an administrator that was cut off in the very moment of asking goes on asking.
  @Test("B39: a change that was asked for long ago", arguments: UInt64(1)...10)
  func lateChange(seed: UInt64) throws {
    let stage = try ShardedLab.with2025(groups: 3, seed: seed)
    let lab = stage.lab
    let first = Administrator(stage, of: 1)
    first.begin()
    try lab.require("the administrator to ask") { first.phase == .asking }
    let wasAsked = try lab.wait(upToMilliseconds: lab.random(0...2)) { false }
    #expect(!wasAsked)
    first.setCutOff(true)
    first.isOver = true
    try stage.joinAndSettle(2)
    let newest = try lab.query()
    first.setCutOff(false)
    try lab.run(milliseconds: 5_000)
    #expect(try lab.query().number == newest.number)
    // It was done before the other's, or never.
    let wasDone = newest.groups[stage.groups[1]] != nil
    #expect(first.phase == (wasDone ? .idle : .superseded))
    try stage.check()
  }

  @Test("ConcurrentReliable5C, AcquireLockConcurrentUnreliable5C", arguments: [false, true])
  func concurrentAdministrators(isUnreliable: Bool) throws {
    let stage = try ShardedLab.with2025(groups: 5, isUnreliable: isUnreliable)
    let administrators = (1...4).map { Administrator(stage, of: $0) }
    for administrator in administrators {
      administrator.goesOn = true
      administrator.begin()
    }
    try stage.lab.run(milliseconds: 2_000)
    for administrator in administrators { administrator.isOver = true }
    try stage.lab.require("the administrators to finish", within: 30) {
      administrators.allSatisfy { $0.phase == .idle || $0.phase == .superseded }
    }
    try stage.settle()
    try stage.check()
    let finished = administrators.reduce(0) { $0 + $1.finished }
    #expect(finished > 0)
    // One configuration for each change, and none for those that came second; the others are those
    // of shards that arrived.
    let newest = try stage.lab.query().number.rawValue
    let changes = try (1...newest).count { number in
      if case .move = try stage.lab.query(ConfigNumber(number)).cause { return false }
      return true
    }
    #expect(changes == 1 + finished)
  }
}
