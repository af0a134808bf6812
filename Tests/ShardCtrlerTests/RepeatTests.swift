import KVBasics
import KVSessions
import KVShardMap
import ShardCtrler
import Testing

/// Commands that arrive again or late, and configurations that are asked for later.
struct RepeatTests {
  @Test func oldConfigurationsAreAnsweredUnchanged() throws {
    var controller = try Controller()
    var recorded = [controller.machine.current]
    for step in 0..<20 {
      switch step % 4 {
      case 0: controller.join(UInt32(step + 1))
      case 1: controller.join(UInt32(step + 1), 100)
      case 2: controller.move(step % 10, to: UInt32(step - 1))
      default: controller.leave(100)
      }
      recorded.append(controller.machine.current)
    }
    #expect(recorded.map(\.number.rawValue) == Array(0...20))
    for old in recorded { #expect(controller.machine.configuration(old.number) == old) }
    #expect(controller.machine.configuration(ConfigNumber(21)) == recorded.last)
    #expect(controller.machine.configuration(ConfigNumber(.max)) == recorded.last)
    #expect(controller.machine.configuration(nil) == recorded.last)
  }

  @Test func aRepeatedCommandIsAnsweredAndNotDoneAgain() throws {
    var controller = try Controller()
    controller.register(1, 2)
    let id = controller.nextID()
    let join = ControlCommand.join([JoinRequest(group: GroupID(1), seeds: [])])
    guard case .propose(let proposal) = controller.machine.plan(id, join) else {
      Issue.record("no proposal")
      return
    }
    #expect(controller.apply(proposal) == .done(ConfigNumber(1)))
    #expect(controller.apply(proposal) == .done(ConfigNumber(1)))
    controller.join(2)
    // Asked again before being proposed, and proposed twice by two leaders.
    #expect(controller.machine.plan(id, join) == .expired)
    #expect(controller.apply(proposal) == .expired)
    #expect(controller.machine.current.number == ConfigNumber(2))
  }

  /// Another client moves the shard, before or after a command that changes nothing is applied.
  @Test(arguments: [false, true])
  func whatChangedNothingChangesNothingLater(isAppliedBefore: Bool) throws {
    var controller = try Controller()
    controller.join(1, 2)
    let owner = controller.owners[0]
    let other: UInt32 = owner == 1 ? 2 : 1
    func plan(_ id: WriteID, to group: UInt32) -> ControlPlan {
      controller.machine.plan(id, .move(ShardID(0), to: GroupID(group)))
    }
    let first = controller.nextID()
    let id = WriteID(session: first.session, sequence: first.sequence, firstUnanswered: 2)
    let session = controller.machine.issueSession(nonce: 99)
    let otherID = WriteID(session: session, sequence: 1, firstUnanswered: 1)
    guard case .propose(let nothing) = plan(id, to: owner),
      case .propose(let away) = plan(otherID, to: other)
    else {
      Issue.record("no proposal")
      return
    }
    if isAppliedBefore { #expect(controller.apply(nothing) == .done(ConfigNumber(1))) }
    #expect(controller.apply(away) == .done(ConfigNumber(2)))
    if isAppliedBefore { #expect(plan(id, to: owner) == .answered(ConfigNumber(1))) }
    #expect(controller.apply(nothing) == (isAppliedBefore ? .done(ConfigNumber(1)) : .stale))
    #expect(controller.owners[0] == other)
  }
}
