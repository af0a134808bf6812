import KVBasics
import KVShardMap
import ShardCtrler
import Testing

/// Shards that keep their owners until they are copied.
struct LiveMoveTests {
  @Test func shardsOfAJoinStayUntilTheirCopiesAreReady() throws {
    var live = try LiveController(groups: 1...2)
    #expect(live.controller.owners == [1, 1, 1, 1, 1, 2, 2, 2, 2, 2])
    #expect(live.current.goal == PlacementGoal())

    live.controller.register(3)
    live.report(3)
    live.turn()
    let join = ControlCommand.join([JoinRequest(group: GroupID(3), seeds: [])])
    guard case .change(let planned) = live.machine.preview(join, context: live.controller.context)
    else {
      Issue.record("the join changes nothing")
      return
    }
    #expect(planned.shards.count { $0.owner == GroupID(3) } == 3)
    #expect(planned.goal == PlacementGoal())

    #expect(live.controller.run(join) == .done(ConfigNumber(2)))
    #expect(live.controller.owners == [1, 1, 1, 1, 1, 2, 2, 2, 2, 2])
    #expect(live.current.groupIDs == [GroupID(1), GroupID(2), GroupID(3)])
    let wanted = live.current.shards.indices.map { live.current.nextOwner(of: ShardID($0)) }
    #expect(wanted == planned.shards.map(\.owner))
    #expect(live.turn().isEmpty)

    let shard = try #require(live.targets.keys.min())
    try live.arrive(shard)
    #expect(live.current.number == ConfigNumber(3))
    #expect(live.current.cause == .move(ShardID(shard), to: GroupID(3)))
    #expect(live.current.shards[shard].source == GroupID(1))
    #expect(live.targets.count == 2)
    try live.arriveAll()
    #expect(live.current.number == ConfigNumber(5))
    #expect(live.current.shards.map(\.owner) == wanted)
    // Only the newest has a goal.
    #expect(live.machine.configuration(ConfigNumber(2)).goal == PlacementGoal())
  }

  @Test func aMoveBackToTheOwnerCancels() throws {
    var live = try LiveController()
    live.controller.move(0, to: 2)
    #expect(live.targets == [0: 2])
    #expect(live.controller.move(0, to: 2) == .done(ConfigNumber(2)))
    live.controller.move(0, to: 3)
    #expect(live.targets == [0: 3])
    #expect(live.controller.move(0, to: 1) == .done(ConfigNumber(4)))
    #expect(live.targets.isEmpty)
    #expect(live.controller.owners[0] == 1)
  }

  @Test func aGroupLeavesWithItsLastShard() throws {
    var live = try LiveController()
    live.controller.leave(3)
    #expect(live.current.goal.leaving == [GroupID(3)])
    #expect(live.current.groups[GroupID(3)] != nil)
    #expect(Set(live.targets.values) == [1, 2])
    // Asked again it changes nothing, and it gets nothing.
    #expect(live.controller.leave(3) == .done(ConfigNumber(2)))
    #expect(
      reason(live.controller.move(0, to: 3))
        == "group 3 is leaving: it must join before shards can move to it")
    #expect(
      reason(live.controller.run(.weight(GroupID(3), 2)))
        == "group 3 is leaving: to keep it, let it join again first")
    try live.arriveAll()
    #expect(live.current.goal == PlacementGoal(decidedIn: ConfigNumber(2)))
    live.controller.check(1, 2)
    #expect(live.current.departed.keys.sorted() == [GroupID(3)])
  }

  @Test func aGroupWithoutShardsLeavesAtOnce() throws {
    var live = try LiveController(groups: 1...2)
    live.controller.run(.drain([GroupID(2)]))
    try live.arriveAll()
    live.controller.leave(2)
    #expect(live.current.groupIDs == [GroupID(1)])
    #expect(live.current.goal.leaving.isEmpty)
  }

  @Test func aLeavingGroupThatJoinsIsTakenBack() throws {
    var live = try LiveController(groups: 1...2)
    let before = live.controller.owners
    live.controller.leave(2)
    #expect(live.targets.count == 5)
    try live.arrive(9)
    live.controller.join(2)
    #expect(live.current.goal.leaving.isEmpty)
    #expect(live.targets.count == 1)
    try live.arriveAll()
    live.controller.check(1, 2)
    #expect(zip(live.controller.owners, before).count { $0 != $1 } <= 2)
  }

  @Test func aForcedLeaveTakesItsShardsAwayAtOnce() throws {
    var live = try LiveController()
    live.controller.leave(3)
    #expect(live.controller.owners.contains(3))
    live.controller.leave(3, force: true)
    #expect(!live.controller.owners.contains(3))
    #expect(live.current.groups[GroupID(3)] == nil)
    #expect(live.current.goal == PlacementGoal())
    // The last ones leave, too, and nobody owns anything.
    live.controller.leave(1, 2, force: true)
    #expect(Set(live.controller.owners) == [0])
    live.controller.join(1)
    #expect(Set(live.controller.owners) == [1])
  }

  @Test func shardsOnTheirWayToADrainedGroupStay() throws {
    var live = try LiveController(groups: 1...2)
    live.controller.register(3)
    live.report(3)
    live.turn()
    live.controller.join(3)
    #expect(live.targets.count == 3)
    live.controller.run(.drain([GroupID(3)]))
    #expect(live.targets.isEmpty)
  }

  @Test func whatIsNotAtLevelTwoMovesAtOnce() throws {
    var live = try LiveController(groups: 1...2)
    live.controller.register(3)
    live.report(3, level: .one)
    live.turn()
    live.controller.join(3)
    #expect(live.targets.isEmpty)
    live.controller.check(1, 2, 3)
    // Nor does it wait for a group that comes to be below.
    let shard = try #require(live.controller.owners.firstIndex(of: 1))
    live.controller.move(shard, to: 2)
    #expect(live.targets == [shard: 2])
    live.report(2, level: .one)
    live.turn()
    #expect(live.targets.isEmpty)
    #expect(live.controller.owners[shard] == 2)
  }

  @Test func settingsMakeNoConfigurationAndStay() throws {
    var live = try LiveController()
    let id = live.controller.nextID()
    let context = live.controller.context
    guard
      case .propose(let command) = live.machine.plan(
        id, .moveRate(5_000_000), context: context)
    else {
      Issue.record("the rate is not changed")
      return
    }
    #expect(live.controller.apply(command) == .done(ConfigNumber(1)))
    #expect(live.machine.plan(id, .moveRate(9), context: context) == .answered(ConfigNumber(1)))
    #expect(live.controller.run(.balanceLoad(true)) == .done(ConfigNumber(1)))
    live.controller.move(0, to: 2)
    let wanted = PlacementGoal(
      targets: [ShardID(0): GroupID(2)], balancesLoad: true, moveRate: 5_000_000)
    #expect(live.machine.configuration(nil).goal == wanted)
    try live.arriveAll()
    live.controller.run(.moveRate(0))
    #expect(
      live.current.goal == PlacementGoal(balancesLoad: true, decidedIn: ConfigNumber(2)))
    #expect(live.current.number == ConfigNumber(3))
    live.controller.move(1, to: 2)
    let late = live.controller.nextID()
    guard case .propose(let stale) = live.machine.plan(late, .moveRate(7), context: context) else {
      Issue.record("the rate is not changed")
      return
    }
    try live.arriveAll()
    #expect(live.controller.apply(stale) == .stale)
    #expect(live.current.goal.moveRate == 0)
    live.controller.context.level = .five
    live.controller.run(.eviction(database: 1, .volatileTTL))
    live.controller.run(.eviction(database: 2, .allKeysRandom))
    live.controller.move(2, to: 2)
    live.controller.run(.eviction(database: 1, nil))
    #expect(live.current.goal.eviction == [2: .allKeysRandom])
    live.controller.context.level = .four
    #expect(reason(live.controller.run(.eviction(database: 1, nil))).contains("upgrade"))
    live.controller.context.level = .one
    #expect(reason(live.controller.run(.balanceLoad(false))).contains("shardkv-cli upgrade"))
  }

  /// The same commands come to the same owners, whether shards change hands at once or later.
  @Test func inTheEndAllIsAsWithoutCopies() throws {
    for seed in 0..<40 as Range<UInt64> {
      var random = SeededGenerator(seed: seed)
      var live = try LiveController(shardCount: random.next(in: 1...40), groups: 1...6)
      var plain = try Controller(shardCount: live.controller.owners.count)
      plain.join(1, 2, 3, 4, 5, 6)
      for _ in 0..<20 {
        let command = command(&random, shardCount: plain.owners.count)
        let isDone = plain.run(command) != .stale
        live.controller.run(command)
        try live.arriveAll()
        try #require(isDone && live.controller.owners == plain.owners, "seed \(seed), \(command)")
        #expect(live.current.groups == plain.machine.current.groups)
        #expect(live.current.shares == plain.machine.current.shares)
        #expect(live.current.departed == plain.machine.current.departed)
      }
    }
  }

  private func command(_ random: inout SeededGenerator, shardCount: Int) -> ControlCommand {
    let group = GroupID(UInt32(random.next(in: 1...6)))
    switch random.next(in: 0..<9) {
    case 0, 1: return .join([JoinRequest(group: group, seeds: [])])
    case 2: return .leave([group], force: random.chance(0.3))
    case 3: return .weight(group, UInt32(random.next(in: 0...4)))
    case 4: return .policy(PlacementPolicy.allCases[random.next(in: 0..<3)])
    case 5: return .drain([group])
    case 6: return .undrain([group])
    case 7: return .rebalance
    default: return .move(ShardID(random.next(in: 0..<shardCount)), to: group)
    }
  }
}
