import KVBasics
import KVShardMap
import Testing

@testable import KVRedisCommands
@testable import KVShardCommands
@testable import ShardKV

/// The entries of flushes, of commits without a lock, and the state for a cut. Group 1 has the
/// shards 0 to 2.
struct FlushLockTests {
  private var controller = TestController(layout: layoutOfFour, groups: [GroupID(1), GroupID(2)])
  private var group = TestMachine(1, layout: layoutOfFour)
  private let owner = Self.owner(5)

  init() {
    group.level = .six
    group.apply(
      .adopt(controller.move([0: GroupID(1), 1: GroupID(1), 2: GroupID(1), 3: GroupID(2)])))
  }

  private static func owner(_ number: UInt64) -> LockOwner {
    LockOwner(
      id: TransactionID(coordinator: GroupID(1), number: number),
      record: TestController.record(GroupID(1)), began: number)
  }

  private mutating func lock(database: Int?, shards: [Int] = [0, 1, 2]) {
    let scope = FlushScope(database: database, shards: shards.map { ShardID($0) })
    group.apply(.locks(.lockShards(owner, scope)))
  }

  private mutating func resolve(serial: UInt64) {
    group.apply(.locks(.resolve(owner.id, serial: serial, [])))
  }

  @Test(arguments: [0, 1] as [UInt64])
  mutating func aFlushLocksAllKeysAndDeletesOnlyThoseOfItsShards(serial: UInt64) {
    _ = group.run("MSET 0a 1 2a 1")
    lock(database: nil, shards: [0, 1])
    #expect(group.run("SET 1new 1") == ["later"])
    #expect(group.machine.standing(of: [[0x31]], for: Self.owner(1)) == .refused)
    resolve(serial: serial)
    #expect(group.run("EXISTS 0a", "EXISTS 2a") == [serial == 1 ? ":0" : ":1", ":1"])
  }

  @Test mutating func aFlushNeedsAllItsShardsAndNoOtherLock() {
    lock(database: nil, shards: [2, 3])
    group.apply(.locks(.lock(Self.owner(9), keys: [[0x30]])))
    lock(database: nil)
    #expect(group.machine.locks.flush == nil)
  }

  @Test mutating func aFrozenShardIsFlushedBeforeItIsHandedOver() {
    _ = group.run("SET 0a 1")
    lock(database: nil)
    let next = controller.move([0: GroupID(2)])
    group.apply(.adopt(next))
    #expect(
      group.machine.shardChunk(
        ShardID(0), left: next.number, cursor: [], bytesMax: 99, level: .newest) == .notReady
    )
    resolve(serial: 1)
    #expect(group.machine.shards[0].keys.map.count == 0)
  }

  /// With this layout, shard 0 has the keys of all other databases.
  @Test mutating func aLongFlushKeepsItsLockOverEntriesAndSnapshots() throws {
    let other = String(decoding: DatabaseNames.prefix(1), as: UTF8.self) + "a"
    _ = group.run("MSET \(other) 1 " + (0..<25_000).map { "0k\($0) 1" }.joined(separator: " "))
    lock(database: 0)
    resolve(serial: 1)
    #expect(group.run("INCR \(other)", "GET 0k9999") == [":2", "later"])
    group.machine.locks = try LockTable(encoded: group.machine.locks.encoded(), layoutOfFour)
    resolve(serial: 0)
    #expect(group.machine.locks.flush?.isCommitted == true)
    resolve(serial: 0)
    #expect(group.machine.locks.isEmpty && group.machine.shards[0].keys.map.count == 1)
  }

  @Test(arguments: [
    ("SET 0c 1", true), ("SET 0a 1", false), ("EXPIRE 0a 9", false), ("SET 0b 1", false),
    ("DEL 0a", false),
  ])
  mutating func aCommitWithoutALockNeedsUnchangedKeys(line: String, isCommitted: Bool) throws {
    _ = group.run("SET 0a 1")
    var preparation = Preparation(owner: owner)
    preparation.commands = [keyed("INCR 0a"), keyed("SETNX 0b 7")]
    preparation.keys = preparation.commands.flatMap(\.keys)
    guard case .locked(let trial) = group.machine.tryOutUnlocked(preparation) else {
      throw CancellationError()
    }
    _ = group.run(line)
    let part = UnlockedPart(
      time: 0, conditions: try #require(trial.conditions), commands: preparation.commands)
    group.apply(.locks(.commitUnlocked(owner.id, part, [], nil)))
    #expect((group.run("GET 0b") == group.run("SET 1x 7", "GET 1x").suffix(1)) == isCommitted)
    #expect(group.machine.locks.isEmpty)
  }

  @Test mutating func aCutHasCommittedWritesButNotTheirChangeNumbers() throws {
    group.apply(.locks(.lock(owner, keys: [Array("0a".utf8)])))
    let writes = PendingWrites(
      owner.id, group: GroupID(1), serial: 1, commands: [keyed("SET 0a 1")])
    let held = try #require(group.machine.holdShards(after: [writes])[ShardID(0)])
    #expect(held.withElement(of: Array("0a".utf8)) { $0.marks.modified > held.changes } == true)
    #expect(group.machine.shards[0].keys.map.count == 0)
  }
}
