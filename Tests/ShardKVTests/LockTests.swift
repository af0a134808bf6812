import KVBasics
import KVJSON
import KVRESP
import KVShardMap
import Testing

@testable import KVRedisCommands
@testable import KVShardCommands
@testable import ShardKV

/// The entries of transactions over several groups. Group 1 has the shards 0 to 2.
struct LockTests {
  private var controller = TestController(layout: layoutOfFour, groups: [GroupID(1), GroupID(2)])
  private var group = TestMachine(1, layout: layoutOfFour)

  init() {
    group.level = .five
    group.apply(
      .adopt(controller.move([0: GroupID(1), 1: GroupID(1), 2: GroupID(1), 3: GroupID(2)])))
  }

  private static func owner(_ number: UInt64, of group: UInt32 = 2) -> LockOwner {
    LockOwner(
      id: TransactionID(coordinator: GroupID(group), number: number),
      record: TestController.record(GroupID(group)), began: number)
  }

  private static func keys(_ names: [String]) -> [[UInt8]] { names.map { Array($0.utf8) } }

  private mutating func lock(_ owner: LockOwner, _ names: String..., at stamp: UInt64 = 0) {
    group.apply(.locks(.lock(owner, keys: Self.keys(names))), stamp: stamp)
  }

  private mutating func resolve(
    _ owner: LockOwner, serial: UInt64, _ lines: String..., at stamp: UInt64 = 0
  ) {
    let commands = KeyedCommands(lines.map(keyed))
    group.apply(.locks(.resolve(owner.id, serial: serial, commands)), stamp: stamp)
  }

  private func tryOut(_ owner: LockOwner, _ lines: String...) -> [String] {
    var preparation = Preparation(owner: owner)
    preparation.commands = KeyedCommands(lines.map(keyed))
    guard case .locked(let trial) = group.machine.tryOut(preparation) else { return ["refused"] }
    return trial.replies.map(shown)
  }

  @Test mutating func nothingOvertakesAWriteThatFindsALock() {
    lock(Self.owner(5), "0a")
    #expect(group.run("SET 1a 1", "MSET 0a 1 1b 1", "SET 1b 2") == ["+OK", "later", "later"])
    #expect(group.apply(.flush(0..<4)) == .locked(isSweep: true))
    #expect(group.apply(.flush(1..<2)) == .shardsChanged(isWhole: true))
    resolve(Self.owner(5), serial: 0)
    #expect(group.run("MSET 0a 1 1b 1", "MSET 0a 2 3a 2", "GET 0a") == ["+OK", "later", "later"])
  }

  @Test mutating func onlyOlderTransactionsWait() {
    lock(Self.owner(5), "0a")
    lock(Self.owner(6), "1a", "0a")
    func standing(_ number: UInt64, _ names: String...) -> LockStanding {
      group.machine.standing(of: Self.keys(names), for: Self.owner(number))
    }
    #expect(standing(4, "0a") == .awaited && standing(6, "0a") == .refused)
    #expect(standing(5, "0a") == .held && standing(7, "1a") == .free)
    #expect(standing(5, "3a") == .refused)
  }

  /// Time passes, other keys of the shard change, and the state goes through a snapshot.
  @Test mutating func theRepliesOfATrialStayTrue() throws {
    let members = (0..<100).map(String.init).joined(separator: " ")
    _ = group.run("SET 0a 5 PXAT 20", "SET 0gone 1 PXAT 5", "SADD 0s \(members)", at: 1)
    let owner = Self.owner(5)
    lock(owner, "0a", "0gone", "0s", at: 10)
    let replies = tryOut(owner, "EXISTS 0gone", "INCR 0a", "PERSIST 0a", "SPOP 0s")
    #expect(replies.prefix(3) == [":0", ":6", ":1"])
    #expect(tryOut(owner, "GET 1a") == ["refused"])
    _ = group.run("SET 0other 1", at: 50)
    let hash = group.machine.stateHash()
    try group.restart()
    #expect(group.machine.stateHash() == hash)
    resolve(owner, serial: 1, "INCR 0a", "PERSIST 0a", "SPOP 0s", at: 60)
    let popped = try #require(replies.last?.split(separator: " ").last)
    #expect(group.run("GET 0a", "SCARD 0s", "SISMEMBER 0s \(popped)") == ["$1 6", ":99", ":0"])
    group.machine.checkAgreement()
  }

  @Test(arguments: [FeatureLevel.five, .newest])
  mutating func otherKeysOfTheShardExpire(level: FeatureLevel) throws {
    group.level = level
    _ = group.run("SET 0a 1 PXAT 10", "SET 0b 1 PXAT 20", "SET 0c 1 PXAT 40", at: 1)
    lock(Self.owner(5), "0a", at: 2)
    group.machine.advanceClock(to: 30)
    #expect(group.machine.keyCount() == (level == .five ? 3 : 2))
    try group.restart()
    #expect(group.machine.nextDeadline == (level == .five ? .max : 40))
    group.machine.advanceClock(to: 50)
    #expect(group.machine.keyCount() == (level == .five ? 3 : 1))
    #expect(tryOut(Self.owner(5), "GET 0a") == ["$1 1"])
  }

  @Test mutating func commandsRunAtTheTimeOfTheCoordinator() throws {
    group.level = .newest
    _ = group.run("SET 0a 1 PXAT 15", "SET 0b 1 PXAT 30", at: 1)
    let owner = Self.owner(5)
    group.apply(.locks(.lock(owner, keys: Self.keys(["0a", "0b"]), time: 20)), stamp: 10)
    group.apply(.locks(.lock(owner, keys: Self.keys(["0c"]), time: 20)), stamp: 25)
    let hash = group.machine.stateHash()
    try group.restart()
    #expect(group.machine.stateHash() == hash)
    #expect(tryOut(owner, "EXISTS 0a", "PTTL 0b") == [":0", ":10"])
    var preparation = Preparation(owner: owner)
    preparation.terms = Preparation.Terms(time: 20)
    guard case .locked(let trial) = group.machine.tryOut(preparation) else {
      Issue.record("the keys are not locked")
      return
    }
    #expect(trial.validity == Prepared.Validity(from: 25, until: 30))
    resolve(owner, serial: 1, "SET 0c 1 PX 100", at: 26)
    #expect(group.run("PEXPIRETIME 0c") == [":120"])
  }

  /// The script runs at time 10, and its entry has the stamp 30.
  @Test(arguments: [FeatureLevel.five, .newest])
  mutating func keysThatExpireMeanwhileDoNotRepeatAScript(level: FeatureLevel) throws {
    group.level = level
    _ = group.run("SET 0other 1 PXAT 20", at: 1)
    var stage = ScriptStage(
      group.machine, level: level, time: 10, refusesGrowth: false, random: SeededGenerator(seed: 1))
    _ = stage.call(Self.keys(["INCR", "0a"]))
    let output = group.apply(.scripted(try #require(stage.writes)), stamp: 30)
    #expect(output == .scripted(isApplied: level == .newest))
    #expect(group.machine.clock == 30 && group.machine.keyCount() == (level == .five ? 0 : 1))
  }

  @Test mutating func lateCopiesOfRequestsChangeNothing() {
    let owner = Self.owner(5)
    lock(owner, "0a")
    for _ in 0..<2 { resolve(owner, serial: 1, "INCR 0a") }
    lock(owner, "0a")
    resolve(owner, serial: 1, "INCR 0a")
    #expect(group.run("GET 0a") == ["$1 1"] && group.machine.locks.isEmpty)
  }

  @Test mutating func aGroupLeavesWithoutLocksAndDecisions() {
    let owner = Self.owner(5, of: 1)
    lock(owner, "0a")
    let next = controller.move([0: GroupID(2), 1: GroupID(2), 2: GroupID(2)])
    group.apply(.adopt(next))
    func isHandedOver(_ shard: Int) -> Bool {
      group.machine.shardChunk(
        ShardID(shard), left: next.number, cursor: [], bytesMax: 1_000, level: .newest)
        != .notReady
    }
    #expect(!isHandedOver(0) && isHandedOver(1))
    let writes = [(1, "SET 0a 1"), (2, "SET 3a 1")].map { number, line in
      GroupWrites(
        group: GroupID(UInt32(number)), record: TestController.record(GroupID(UInt32(number))),
        serial: 1, commands: [keyed(line)])
    }
    group.apply(.locks(.commit(owner.id, writes, nil)))
    #expect(group.machine.locks.decisions == [owner.id: [writes[1]]] && !isHandedOver(0))
    group.apply(.locks(.forget([LockStep.Confirmation(owner.id, GroupID(2))])))
    #expect(isHandedOver(0) && group.machine.shards[0].keys.map.count == 1)
  }
}
