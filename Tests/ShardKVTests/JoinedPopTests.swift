import KVBasics
import KVDataCommands
import KVRESP
import KVShardMap
import Testing

@testable import KVRedisCommands
@testable import KVShardCommands
@testable import ShardKV

/// Equal pops of a transaction over several groups, beside the same pops one by one.
struct JoinedPopTests {
  private static let long = String(repeating: "x", count: 300)

  private static func group(_ level: FeatureLevel) -> TestMachine {
    var limits = MachineLimits()
    limits.replyBytesMax = 1_000
    var group = TestMachine.alone(limits: limits)
    group.level = level
    _ = group.run("RPUSH 0a 1 2 3", "RPUSH 0b 4 5 6", "SET 0text 1")
    for number in 1...5 { _ = group.run("RPUSH 0long \(number)\(long)") }
    group.machine.listsEvents = true
    return group
  }

  private static func lock(_ group: inout TestMachine) -> LockOwner {
    let id = TransactionID(coordinator: GroupID(2), number: 1)
    let owner = LockOwner(id: id, record: TestController.record(GroupID(2)), began: 1)
    let keys = ["0a", "0b", "0text", "0long", "0none"].map { Array($0.utf8) }
    group.apply(.locks(.lock(owner, keys: keys)))
    return owner
  }

  @Test(arguments: [
    [("BRPOP 0a 2", 2)], [("BLPOP 0a 2", 3)], [("BLPOP 0a 0", 5)], [("BRPOP 0none 2", 2)],
    [("BRPOP 0text 2", 2)], [("BRPOP 0a never", 2)], [("BZPOPMIN 0a 2", 2)],
    [("BRPOP 0a 2", 2), ("BLPOP 0b 2", 2), ("RPUSH 0a 7", 2), ("BRPOP 0a 2", 4)],
    [("BRPOP 0long 2", 4)],
  ])
  func theyHaveTheSameRepliesAndEvents(runs: [(String, Int)]) {
    let lines = runs.flatMap { repeatElement($0, count: $1) }
    var (joined, single) = (Self.group(.newest), Self.group(.newest))
    let owner = Self.lock(&joined)
    var preparation = Preparation(owner: owner)
    preparation.commands = KeyedCommands(lines.map(keyed))
    let replies = lines.flatMap { single.execute($0) }
    if case .locked(let trial) = joined.machine.tryOut(preparation) {
      #expect(trial.replies.map(shown) == replies)
    } else {
      #expect(lines[0].contains("0long"))
    }
    joined.apply(.locks(.resolve(owner.id, serial: 1, preparation.commands)))
    #expect(joined.machine.takeEvents() == single.machine.takeEvents())
    for line in ["LRANGE 0a 0 -1", "LRANGE 0b 0 -1", "LLEN 0long"] {
      #expect(joined.run(line) == single.run(line))
    }
    joined.machine.checkAgreement()
  }

  /// Replicas of a released version count a change for each pop.
  @Test(arguments: [(FeatureLevel.six, true), (.newest, false)])
  func theyAreOneChangeOnlyAtTheNewestLevel(level: FeatureLevel, isAsSingle: Bool) {
    let hashes = ["BRPOP 0a 2", "RPOP 0a"].map { line in
      var group = Self.group(level)
      let owner = Self.lock(&group)
      group.apply(.locks(.resolve(owner.id, serial: 1, [keyed(line), keyed(line)])))
      return group.machine.stateHash()
    }
    #expect((hashes[0] == hashes[1]) == isAsSingle)
  }
}
