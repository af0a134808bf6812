import KVBasics
import KVJSON
import KVRESP
import KVShardMap
import Testing

@testable import KVDataCommands
@testable import KVRedisCommands
@testable import ShardKV

/// Fields of hashes that expire, and shards in which a live copy has suspended all expiry.
struct FieldDeadlineTests {
  private static func limits() -> MachineLimits {
    var limits = MachineLimits()
    (limits.pieceBytesMin, limits.sectionBytesMax) = (4_096, 10_000)
    return limits
  }

  private static func alone() -> TestMachine {
    var group = TestMachine.alone(limits: limits())
    group.level = .newest
    return group
  }

  private static func pair() -> TestPair {
    var pair = TestPair(limits: limits())
    (pair.first.level, pair.second.level) = (.newest, .newest)
    pair.adopt([0: TestPair.one])
    return pair
  }

  /// Field number n expires after 1,000 + n, and every tenth never.
  private static func fill(_ group: inout TestMachine) {
    for number in 0..<2_000 {
      let expiry = number % 10 == 0 ? "" : "PXAT \(1_000 + number)"
      _ = group.run("HSETEX 0h \(expiry) FIELDS 1 f\(number) value\(number)", at: 500)
    }
  }

  private static func sweep(_ group: inout TestMachine, at time: UInt64) {
    for _ in 0..<1_000 where group.machine.nextDeadline < time {
      group.machine.advanceClock(to: time)
    }
  }

  @Test func aFieldIsGoneAfterItsDeadlineAndTheKeyWithItsLastField() {
    var group = Self.alone()
    _ = group.run("HSET 0h a 1 b 2", "HPEXPIRE 0h 100 FIELDS 1 a", at: 1_000)
    #expect(group.ask("HGET 0h a", "HPTTL 0h FIELDS 2 a b", at: 1_099) == ["$1 1", "*2 :1 :-1"])
    #expect(
      group.ask("HGET 0h a", "HLEN 0h", "HKEYS 0h", at: 1_101) == ["$-1", ":1", "*1 $1 b"])
    #expect(group.run("HINCRBY 0h a 5", "HTTL 0h FIELDS 1 a", at: 1_101) == [":5", "*1 :-1"])
    _ = group.run("HPEXPIRE 0h 10 FIELDS 2 a b", at: 1_200)
    Self.sweep(&group, at: 1_300)
    #expect(group.keys(at: 0).isEmpty && group.machine.nextDeadline == .max)
    #expect(group.machine.shards[0].keys.runs.map.isEmpty)
  }

  @Test func aHashWithoutDeadlinesIsStoredAsAtLevelFive() {
    var (group, older) = (Self.alone(), Self.alone())
    older.level = .five
    #expect(group.run("HSET 0h a 1 b 2") == older.run("HSET 0h a 1 b 2"))
    #expect(TestMachine.sections(group.machine) == TestMachine.sections(older.machine))
  }

  @Test func aReplicaThatBeginsWithASnapshotRemovesTheSameFields() throws {
    var group = Self.alone()
    Self.fill(&group)
    var other = group
    for time in stride(from: UInt64(1_000), through: 3_200, by: 275) {
      try other.restart()
      #expect(other.machine.nextDeadline == group.machine.nextDeadline)
      #expect(group.run("SET 1x 1", at: time) == other.run("SET 1x 1", at: time))
      #expect(group.machine.stateHash() == other.machine.stateHash())
    }
    Self.sweep(&other, at: 4_000)
    #expect(other.ask("HLEN 0h", at: 0) == [":200"])
  }

  @Test func deadlinesMoveWithTheShardButNotToAnOlderGroup() throws {
    var pair = Self.pair()
    Self.fill(&pair.first)
    let left = pair.adopt([0: TestPair.two]).number
    let answer = pair.first.machine.shardChunk(
      ShardID(0), left: left, cursor: [], bytesMax: 1 << 20, level: .newest)
    guard case .chunk(let chunk) = answer else { throw CommandError("\(answer)") }
    #expect(ShardGroupMachine.isTooNew(chunk, for: .five))
    #expect(!ShardGroupMachine.isTooNew(chunk, for: .newest))
    for _ in 0..<200 { pair.advanceSecond(bytesMax: 3_000) }
    #expect(pair.second.ask("HPEXPIRETIME 0h FIELDS 2 f10 f1999", at: 600) == ["*2 :-1 :2999"])
    Self.sweep(&pair.second, at: 4_000)
    #expect(pair.second.ask("HLEN 0h", at: 0) == [":200"])
    #expect(pair.first.machine.nextDeadline == .max)
  }

  @Test func aFieldThatExpiresChangesAWatchedKey() throws {
    var group = Self.alone()
    _ = group.run("HSET 0h a 1 b 2", "HPEXPIRE 0h 100 FIELDS 1 a", at: 1_000)
    let before = try #require(group.machine.shards[0].keys.marks(of: Array("0h".utf8), now: 0))
    Self.sweep(&group, at: 1_200)
    let after = try #require(group.machine.shards[0].keys.marks(of: Array("0h".utf8), now: 0))
    #expect(before.modified != after.modified)
  }

  @Test func aSuspensionOutlivesSnapshotsAndMoves() throws {
    var pair = Self.pair()
    pair.first.apply(.suspendExpiry(0..<1, true))
    _ = pair.first.run("SET 0a 1 PXAT 100", "HSETEX 0h PXAT 100 FIELDS 1 a 1", at: 1_000)
    try pair.first.restart()
    pair.adopt([0: TestPair.two])
    pair.settle(rounds: 20)
    #expect(pair.second.machine.suspendsExpiry && !pair.first.machine.suspendsExpiry)
    #expect(pair.second.run("INCR 0a", "HINCRBY 0h a 1", at: 2_000) == [":2", ":2"])
    pair.second.apply(.suspendExpiry(0..<1, false), stamp: 2_000)
    Self.sweep(&pair.second, at: 2_001)
    #expect(pair.second.keys(at: 0).isEmpty)
  }

  /// An entry of an older level must have the result that it had when it was written.
  @Test(arguments: [
    ("BITCOUNT 0none x x", ":0", "-ERR value is not an integer or out of range"),
    ("BITPOS 0none 1 0 1 x", ":-1", "-ERR syntax error"),
    (
      "XSETID 0x 2-0", "+OK",
      "-ERR The ID specified in XSETID is smaller than current max_deleted_entry_id"
    ),
  ])
  func resultsOfNewerRedisWaitForTheLevel(line: String, old: String, new: String) {
    for (level, expected) in [(FeatureLevel.five, old), (.newest, new)] {
      var group = Self.alone()
      group.level = level
      _ = group.run("XADD 0x 1-0 a b", "XADD 0x 3-0 a b", "XDEL 0x 3-0")
      #expect(group.run(line) == [expected])
    }
  }

  @Test(arguments: [
    ("HPEXPIREAT 0h 6000 XX GT FIELDS 2 a b", "*2 :1 :0", false),
    ("HPEXPIREAT 0h 4000 LT XX FIELDS 2 a b", "*2 :1 :0", false),
    ("HPEXPIREAT 0h 9223372036854775807 FIELDS 1 a", "*1 :1", false),
    ("HSETEX 0h PXAT 253402300799000 FIELDS 1 a 2", ":1", false),
    ("GEOSEARCHSTORE 0t 0g BYPOLYGON 3 0 0 0 5 5 0", ":1", true),
  ])
  func optionsOfValkeyWaitForLevelSeven(line: String, reply: String, isForClients: Bool) {
    for (level, isCopying) in [(FeatureLevel.six, true), (.seven, true), (.seven, false)] {
      var group = Self.alone()
      group.level = level
      group.apply(.suspendExpiry(0..<1, isCopying))
      _ = group.run("HSET 0h b 1", "HSETEX 0h PXAT 5000 FIELDS 1 a 1", "GEOADD 0g 1 1 a 4 4 b")
      let isAccepted = level == .seven && (isCopying || isForClients)
      #expect(group.run(line)[0].hasPrefix(isAccepted ? reply : "-ERR"))
    }
  }

  @Test func scriptsMayUseBlockingPopsOnlyAtTheNewestLevel() {
    var group = Self.alone()
    _ = group.run("RPUSH 0l a")
    let pop = ["BLPOP", "0l", "0"].map { Array($0.utf8) }
    var stages = [FeatureLevel.five, .newest].map {
      ScriptStage(
        group.machine, level: $0, time: 0, refusesGrowth: false, random: SeededGenerator(seed: 1))
    }
    #expect(stages[0].call(pop) == .error(ScriptStage.notAllowed))
    #expect(shown(stages[1].call(pop)) == "*2 $2 0l $1 a")
    #expect(shown(stages[1].call(pop)) == "*-1")
  }
}
