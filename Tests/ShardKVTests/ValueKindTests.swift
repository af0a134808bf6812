import KVBasics
import KVShardMap
import Testing

@testable import KVKeyspace
@testable import KVRedisCommands
@testable import KVShardCommands
@testable import ShardKV

/// Keys with other kinds of values than strings, in all that is made of them.
struct ValueKindTests {
  private static let key = Array("0a".utf8)

  /// With a sorted set, whose bytes have no meaning here.
  private static func group() -> TestMachine {
    var group = TestMachine.alone()
    _ = group.run("SET 0b text")
    group.machine.shards[0].keys.restore(
      key, [1, 2, 3], EntryMarks(version: 4, modified: 9, deadline: 700, kind: .sortedSet))
    return group
  }

  private static func marks(_ machine: ShardGroupMachine) -> EntryMarks? {
    machine.shards[0].keys.marks(of: key, now: 0)
  }

  @Test func commandsOnStringsAreRefused() {
    var group = Self.group()
    let wrong = "-WRONGTYPE Operation against a key holding the wrong kind of value"
    let lines = [
      "GET 0a", "APPEND 0a x", "INCR 0a", "SETBIT 0a 1 1", "GETRANGE 0a 0 1", "STRLEN 0a",
      "GETDEL 0a", "GETEX 0a", "SET 0a x GET", "BITCOUNT 0a", "BITOP NOT 0c 0a",
    ]
    for line in lines { #expect(group.run(line) == [wrong], "\(line)") }
    #expect(group.run("LCS 0a 0b") == ["-ERR The specified keys must contain string values"])
    #expect(
      group.run("MGET 0a 0b", "EXISTS 0a", "TYPE 0a", "PEXPIRETIME 0a", "RENAME 0a 0c", "TYPE 0c")
        == ["*2 $-1 $4 text", ":1", "+zset", ":700", "+OK", "+zset"])
    #expect(
      group.run("COPY 0c 0a", "TYPE 0a", "SET 0c x", "TYPE 0c", "DEL 0a") == [
        ":1", "+zset", "+OK", "+string", ":1",
      ])
    group.machine.checkAgreement()
  }

  @Test func aRestoreKeepsThem() throws {
    var group = TestMachine.alone()
    let ticket = try #require(group.machine.restoreTicket(for: ShardID(0), nonce: 5))
    func entry(_ value: [UInt8]) -> [UInt8] {
      var builder = RestoredKeys.Builder()
      builder.add(key: Array("0b".utf8), value: [65], version: 2, deadline: 0)
      builder.add(key: Self.key, value: value, version: 4, deadline: 700, kind: .sortedSet)
      return builder.entry(ticket, number: 1, first: 1, isReplacing: false)
    }
    let member = Run.element(Score.bytes(1.5) + [97])
    // Clients would read and change what is no sorted set.
    for wrong in [[1, 2, 3], [0, 2, 0] + member, [0, 2, 0] + member + member] {
      #expect(throws: ByteError.self) { try RestoredKeys(entry: entry(wrong)) }
    }
    let entry = entry([0, 1, 0] + member)
    #expect(throws: ByteError.self) { try ShardCommand.decode(entry, level: .three) }
    group.apply(.restore(try RestoredKeys(entry: entry)))
    #expect(group.run("GET 0b", "TYPE 0a", "PEXPIRETIME 0a") == ["$1 A", "+zset", ":700"])
    #expect(group.run("ZSCORE 0a a") == ["$3 1.5"])
  }

  @Test func aSnapshotKeepsThem() throws {
    var group = Self.group()
    let hash = group.machine.stateHash()
    try group.restart()
    #expect(Self.marks(group.machine)?.kind == .sortedSet)
    #expect(group.machine.stateHash() == hash)
  }

  @Test func aMigrationKeepsThem() throws {
    var pair = TestPair()
    pair.adopt(Dictionary(uniqueKeysWithValues: (0..<4).map { ($0, TestPair.one) }))
    pair.first.machine.shards[0] = Self.group().machine.shards[0]
    pair.adopt([0: TestPair.two])
    let chunk = pair.first.machine.shardChunk(
      ShardID(0), left: ConfigNumber(2), cursor: [], bytesMax: 1 << 20, level: .newest)
    guard case .chunk(let bytes) = chunk else {
      Issue.record("\(chunk)")
      return
    }
    #expect(Array(bytes.prefix(2)) == [3, FeatureLevel.four.rawValue])
    for _ in 0..<10 { pair.advanceSecond() }
    #expect(Self.marks(pair.second.machine)?.kind == .sortedSet)
    // A later program may know more kinds: this one stops, and says why.
    var newer = bytes
    newer[1] = FeatureLevel.newest.rawValue + 1
    var late = TestMachine(2, layout: layoutOfFour)
    for configuration in pair.controller.history.dropFirst() { late.apply(.adopt(configuration)) }
    let output = late.apply(.installChunk(ShardID(0), left: ConfigNumber(2), bytes: newer))
    guard case .unreadable(let reason) = output else {
      Issue.record("\(output)")
      return
    }
    #expect(reason.contains("newer") || reason.contains("level"), "\(reason)")
  }

  @Test func sectionsOfALaterLevelAreRefused() {
    let group = Self.group()
    var sections = TestMachine.sections(group.machine)
    #expect(Array(sections[0].prefix(2)) == [4, FeatureLevel.four.rawValue])
    sections[0][1] = FeatureLevel.newest.rawValue + 1
    #expect(throws: ByteError.self) { try TestMachine.restore(group.machine, sections) }
  }
}
