import KVRDB
import KVShardMap
import Testing

@testable import KVKeyspace
@testable import KVShardCommands
@testable import ShardKV

/// A list arrives in three entries. Clients see all of it or nothing, and the shard counts it.
struct TrackedRestoreTests {
  private var group = TestMachine.alone()
  private let list = PortableParts(.list((0..<3).map { [UInt8](repeating: $0, count: 20_000) }))

  private var tally: RestoreTally { group.machine.restoreTally(7, in: ShardID(0)) }

  private mutating func send(_ numbers: Int..., flags: UInt64 = 0) throws {
    for number in numbers {
      let ticket = try #require(group.machine.restoreTicket(for: ShardID(0), nonce: UInt64(number)))
      var builder = RestoredKeys.Builder(isTracked: true)
      builder.add(
        key: Array("0list".utf8), value: ([list.value] + list.more)[number], version: 4,
        deadline: 0,
        kind: .list, before: number == 0 ? nil : number, isContinued: number < 2)
      let entry = builder.entry(
        ticket, number: 1, first: 1, isReplacing: false,
        tracking: .init(ShardID(0), id: 7, databases: builder.databases | flags))
      _ = group.apply(.restore(try RestoredKeys(entry: entry)))
    }
  }

  @Test mutating func collectionAppearsWithItsLastPart() throws {
    try send(0, 1)
    #expect(group.run("EXISTS 0list") == [":0"])
    try group.restart()
    try send(2)
    #expect(group.run("LLEN 0list") == [":3"] && tally.keys == 1)
  }

  @Test mutating func writeOfAClientWins() throws {
    try send(0, 1)
    _ = group.run("RPUSH 0list new")
    try send(2)
    #expect(group.run("LLEN 0list") == [":1"] && tally.keys == 1)
  }

  @Test mutating func collectionWithoutAPartIsNotCounted() throws {
    try send(0, 2)
    #expect(group.run("EXISTS 0list") == [":0"] && tally.keys == 0)
  }

  @Test(arguments: [(0, 0), (5, 1)] as [(Int, UInt64)])
  mutating func onlyAFlushOfItsDatabaseEndsTheRecord(database: Int, keys: UInt64) throws {
    try send(0, 1)
    _ = group.apply(.flushDatabase(database, 0..<1))
    try send(2)
    #expect(group.run("EXISTS 0list") == [":\(keys)"] && tally.keys == keys)
  }

  private mutating func beginOverwriting(id: UInt64) throws {
    let ticket = try #require(group.machine.restoreTicket(for: ShardID(0), nonce: id))
    let entry = RestoredKeys.Builder(isTracked: true).entry(
      ticket, number: 1, first: 1, isReplacing: false,
      tracking: .init(ShardID(0), id: id, databases: RestoreTally.overwritingFlag))
    _ = group.apply(.restore(try RestoredKeys(entry: entry)))
  }

  @Test(arguments: [("HLEN 0list", "+list"), ("HSET 0list c new", "+hash")])
  mutating func expiryOfFieldsIsNoWriteOfAClient(command: String, type: String) throws {
    group.level = .newest
    _ = group.run("HSET 0list a 1 b 2 c 3")
    _ = group.run("HPEXPIREAT 0list 5000 FIELDS 1 a", "HPEXPIREAT 0list 7000 FIELDS 1 b")
    try beginOverwriting(id: 7)
    group.machine.advanceClock(to: 6_000)
    _ = group.run(command)
    group.machine.advanceClock(to: 8_000)
    #expect(group.run("HLEN 0list") == [":1"])
    try send(0, 1, 2)
    #expect(group.run("TYPE 0list") == [type])
  }

  @Test mutating func displacedLiveCopyStoresNothing() throws {
    _ = group.apply(.suspendExpiry(0..<1, true))
    try beginOverwriting(id: 7)
    _ = group.apply(.flushDatabase(0, 0..<1))
    try send(0, 1, 2, flags: RestoreTally.overwritingFlag)
    #expect(group.run("EXISTS 0list") == [":0"])
  }

  @Test mutating func laterRestoreIsNoticed() throws {
    try beginOverwriting(id: 7)
    #expect(!tally.isSuperseded)
    try beginOverwriting(id: 8)
    #expect(tally.isSuperseded)
  }

  @Test mutating func abandonedRestoreIsFreed() throws {
    try send(0, 1)
    try group.restart()
    group.machine.advanceClock(to: 2 * 3_600_000)
    #expect(group.machine.shards[0].keys.bytes < 100 && tally.databases == 1)
    group.machine.advanceClock(to: 31 * 86_400_000)
    #expect(group.machine.shards[0].keys.bytes == 0 && group.machine.nextDeadline == .max)
  }
}
