import KVBasics
import KVSessions
import KVShardMap
import Testing

@testable import ShardKV

/// Shards that came from, or went to, a group that was given up.
struct GivenUpShardTests {
  private static let groups = [GroupID(1), GroupID(2), GroupID(3)]
  private static let session = SessionID(issued: 5, nonce: 1)
  /// By the layout, keys that begin with 0 are in shard 0.
  private static let key: [UInt8] = [0, 7]

  private var controller = TestController(layout: layoutOfFour, groups: groups)
  private var machines = (1...3).map { TestMachine($0, layout: layoutOfFour) }

  /// Group 1 has a key in shard 0, which then goes to the next group, and so on. Only those in
  /// `adopting` know of a move.
  private mutating func give(to group: Int, adopting: [Int]) {
    let next = controller.move([0: Self.groups[group]])
    for place in adopting { machines[place].apply(.adopt(next), stamp: 100) }
  }

  private mutating func put(_ value: UInt8, _ sequence: UInt64, at place: Int) -> UInt64? {
    let output = machines[place].put(Self.key, [value], session: Self.session, sequence)
    if case .write(.written(let version)) = output { return version }
    return nil
  }

  private mutating func begin() {
    give(to: 0, adopting: [0, 1, 2])
    #expect(put(1, 1, at: 0) == 1)
    give(to: 1, adopting: [0, 1, 2])
  }

  private func givenUp(_ group: Int) -> Set<GroupIdentity> {
    [TestController.identity(Self.groups[group])]
  }

  @Test mutating func aShardThatWasNotFetchedComesBackWhole() throws {
    begin()
    let next = controller.move([0: Self.groups[0]])
    #expect(!machines[0].machine.canAdopt(next))
    #expect(machines[0].machine.keptShards(returningIn: next, givenUp: []) == [])
    #expect(machines[0].machine.keptShards(returningIn: next, givenUp: givenUp(2)) == [])
    let kept = machines[0].machine.keptShards(returningIn: next, givenUp: givenUp(1))
    #expect(kept == [ShardID(0)])
    machines[0].apply(.adoptKeeping(next, kept))
    #expect(machines[0].machine.configuration == next)
    #expect(machines[0].value(Self.key) == [1])
    // The session came back, too.
    #expect(put(1, 1, at: 0) == 1)
    #expect(put(2, 2, at: 0) == 2)
    try machines[0].restart()
    #expect(machines[0].value(Self.key) == [2])
  }

  /// Group 1 kept the shard for group 2, which is only slow, and not for group 3, which is lost.
  @Test mutating func aShardOfAnotherGroupIsNotTakenBack() {
    begin()
    give(to: 2, adopting: [0, 2])
    let next = controller.move([0: Self.groups[0]])
    #expect(machines[0].machine.keptShards(returningIn: next, givenUp: givenUp(2)) == [])
  }

  @Test mutating func aShardWhoseDataIsLostStartsEmpty() throws {
    begin()
    give(to: 2, adopting: [0, 2])
    let left = controller.newest.number
    machines[2].apply(.startEmpty(ShardID(0), left: ConfigNumber(1)))
    #expect(!machines[2].machine.canServe(ShardID(0)))
    machines[2].apply(.startEmpty(ShardID(0), left: left), stamp: 200)
    #expect(machines[2].machine.canServe(ShardID(0)) && machines[2].machine.duties().isEmpty)
    #expect(machines[2].value(Self.key) == nil)
    // A write from before may have been applied by the lost group.
    #expect(machines[2].put(Self.key, [1], session: Self.session, 2) == .expired)
    let new = SessionID(issued: 201, nonce: 2)
    #expect(machines[2].put(Self.key, [1], session: new, 1) == .write(.written(version: 1)))
    guard case .value(_, _, let revision) = machines[2].machine.read(key: Self.key) else {
      Issue.record("the write is gone")
      return
    }
    // More than one for each change that the lost group can have made.
    #expect(revision > 200 * 100)
    try machines[2].restart()
    #expect(machines[2].value(Self.key) == [1])
    // It can move on.
    let next = controller.move([0: Self.groups[0]])
    #expect(machines[2].machine.canAdopt(next))
  }

  @Test mutating func aShardIsFetchedFromTheGroupBefore() {
    begin()
    let since = controller.newest.number
    give(to: 2, adopting: [0, 2])
    let left = controller.newest.number
    machines[2].apply(
      .reroute(ShardID(0), left: left, to: Self.groups[0], since: since))
    for _ in 0..<5 {
      var other = machines[0]
      carryOutDuties(of: &machines[2], &other)
      machines[0] = other
    }
    #expect(machines[2].value(Self.key) == [1] && machines[2].machine.duties().isEmpty)
    #expect(machines[0].status(0) == .settled)
  }
}
