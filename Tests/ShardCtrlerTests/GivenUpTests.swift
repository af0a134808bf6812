import KVBasics
import KVShardMap
import ShardCtrler
import Testing

/// Groups whose replicas are all lost, and groups that were created again.
struct GivenUpTests {
  private static func live(groups: ClosedRange<UInt32> = 1...3) throws -> LiveController {
    var live = try LiveController(groups: groups)
    live.controller.context.level = .five
    return live
  }

  @Test func shardsOfAGivenUpGroupBelongToOthersAtOnce() throws {
    var live = try Self.live()
    let lost = live.controller.owners.indices.filter { live.controller.owners[$0] == 3 }
    #expect(live.controller.run(.giveUp([GroupID(3)])) == .done(ConfigNumber(2)))
    live.controller.check(1, 2)
    #expect(live.targets.isEmpty)
    for shard in lost { #expect(live.current.shards[shard].source == GroupID(3)) }
    // Groups of earlier versions know this cause.
    #expect(live.current.cause == .leave([GroupID(3)], forced: true))
    let identity = Controller.record(3).identity
    #expect(live.machine.configuration(nil).givenUp == [identity])
    #expect(live.machine.configuration(ConfigNumber(1)).givenUp == [identity])

    // The same command again, and another one, change nothing of that.
    #expect(live.controller.run(.giveUp([GroupID(3)])) == .done(ConfigNumber(2)))
    live.controller.move(0, to: 2)
    #expect(live.machine.configuration(nil).givenUp == [identity])
  }

  @Test func aGroupThatLeftCanBeGivenUpLater() throws {
    var live = try Self.live()
    live.controller.leave(3, force: true)
    let before = live.current.shards
    #expect(live.controller.run(.giveUp([GroupID(3)])) == .done(ConfigNumber(3)))
    #expect(live.current.shards == before)
    #expect(live.machine.configuration(nil).givenUp == [Controller.record(3).identity])
  }

  @Test func refusalsSayWhatToDo() throws {
    var live = try Self.live()
    #expect(reason(live.controller.run(.giveUp([GroupID(9)]))).contains("group 9 is not a member"))
    live.controller.context.level = .four
    #expect(
      reason(live.controller.run(.giveUp([GroupID(3)]))).contains("'shardkv-cli upgrade --confirm'")
    )
    live.controller.context.level = .five
    live.controller.run(.giveUp([GroupID(3)]))
    guard case .refused(let old) = live.controller.register(3, index: 9) else {
      Issue.record("a group that was given up can register")
      return
    }
    #expect(old.contains("was given up"))
    guard case .refused(let other) = live.controller.register(3, identity: 99) else {
      Issue.record("two groups have the number 3")
      return
    }
    #expect(other.contains("Give the new group a number that is not in use"))
  }

  /// The number is free again when no shard names the group.
  @Test func theNumberOfAGivenUpGroupCanBeUsedAgain() throws {
    var live = try Self.live(groups: 1...2)
    live.controller.run(.giveUp([GroupID(2)]))
    live.controller.context.level = .zero
    live.controller.join(4)
    #expect(live.current.departed.keys.sorted() == [GroupID(2)])
    live.controller.leave(1)
    #expect(live.current.record(of: GroupID(2)) == nil)
    guard case .propose = live.controller.register(2, identity: 99) else {
      Issue.record("the number cannot be used")
      return
    }
    #expect(live.machine.configuration(nil).givenUp == [Controller.record(2).identity])
  }

  @Test func snapshotsKeepWhatWasGivenUpAndWhoHasServed() throws {
    var live = try Self.live()
    live.report(1, follows: live.current.number)
    live.turn()
    live.controller.run(.giveUp([GroupID(3)]))
    let restored = try live.machine.restored()
    #expect(restored.stateHash() == live.machine.stateHash())
    #expect(restored.configuration(nil).givenUp == live.machine.configuration(nil).givenUp)
    #expect(restored.isMadeAgain(Self.report(1, follows: .zero)))
  }

  private static func report(_ group: UInt32, follows: ConfigNumber?) -> GroupReport {
    GroupReport(
      group: GroupID(group), identity: Controller.record(group).identity, level: .five,
      follows: follows)
  }

  @Test func aGroupThatServedAndKnowsNothingWasMadeAgain() throws {
    var live = try Self.live()
    // It has joined, and does not know it yet.
    live.report(1, follows: .zero)
    live.turn()
    #expect(!live.machine.isMadeAgain(Self.report(1, follows: .zero)))
    live.report(1, follows: live.current.number)
    live.turn()
    #expect(live.machine.isMadeAgain(Self.report(1, follows: .zero)))
    #expect(!live.machine.isMadeAgain(Self.report(1, follows: ConfigNumber(1))))
    // Programs of earlier versions do not tell.
    #expect(!live.machine.isMadeAgain(Self.report(1, follows: nil)))
    #expect(!live.machine.isMadeAgain(Self.report(2, follows: .zero)))
    // It is written once.
    live.report(1, follows: live.current.number)
    #expect(live.turn().isEmpty)
  }

  @Test func controllersBelowLevelFiveWriteNothingNew() throws {
    var live = try LiveController()
    live.report(1, follows: live.current.number)
    #expect(live.turn().isEmpty)
  }
}
