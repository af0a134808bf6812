import KVBasics
import KVRESP
import KVShardMap
import Testing

@testable import KVKeyspace
@testable import KVRedisCommands
@testable import ShardKV

/// Results that were wrong in released versions: entries of their groups keep them, so that all
/// replicas stay equal, and later entries have the right ones.
struct CorrectedResultTests {
  private static let long = String(repeating: "x", count: 1_100)

  private static func group(_ level: FeatureLevel) -> TestMachine {
    var group = TestMachine.alone()
    group.level = level
    return group
  }

  /// A list that was long, and a neighbour in its shard.
  private static func lists(_ level: FeatureLevel) -> TestMachine {
    var group = group(level)
    _ = group.run(
      "RPUSH 0ring \(long) worker", "LPOP 0ring", "RPUSH 0jobs \(long) job0 job1", "LPOP 0jobs")
    return group
  }

  @Test func theOnlyElementOfAListStaysInIt() {
    for command in ["RPOPLPUSH 0ring 0ring", "LMOVE 0ring 0ring LEFT RIGHT"] {
      var group = Self.lists(.five)
      #expect(group.run(command) == ["$6 worker"])
      #expect(
        group.run("LRANGE 0ring 0 -1", "LRANGE 0jobs 0 -1") == [
          "*1 $6 worker", "*2 $4 job0 $4 job1",
        ])
      // The list works as before, at both ends and in all sizes.
      _ = group.run("LPUSH 0ring \(Self.long) first", "RPUSH 0ring \(Self.long) last")
      #expect(
        group.run("LINDEX 0ring 0", "LLEN 0ring", "LINDEX 0ring 2") == [
          "$5 first", ":5", "$6 worker",
        ])
    }
    var released = Self.lists(.four)
    #expect(released.run("RPOPLPUSH 0ring 0ring") == ["$6 worker"])
    #expect(released.run("LINDEX 0jobs 0") == ["$6 worker"])
  }

  /// A released version has put the run of a list where no place is before it.
  @Test func aListBeginsWithWhatWasAddedLast() {
    var group = Self.group(.four)
    _ = group.run("RPUSH 0ring \(Self.long) a", "LPOP 0ring", "RPOPLPUSH 0ring 0ring")
    group.level = .five
    for element in ["b", "c", "d"] { _ = group.run("LPUSH 0ring \(Self.long)\(element)") }
    let ends = ["d", "c", "b"].map { "$1101 \(Self.long)\($0)" }
    #expect(group.run("LRANGE 0ring 0 -1") == ["*4 \(ends.joined(separator: " ")) $1 a"])
  }

  /// Places for runs run out on one side if a list is never empty.
  @Test func aQueueMovesOnWithoutEnd() {
    #expect(!ListPlace.isAtEdge(ListPlace.first[...]))
    var place = [0, 0, 0, 5, 0, 0, 0, 0] as [UInt8]
    while !ListPlace.isAtEdge(place[...]) { place = ListPlace.before(place) }
    #expect(ListPlace.before(place).lexicographicallyPrecedes(place))
    var group = Self.group(.five)
    _ = group.run("RPUSH 0l \(Self.long)a \(Self.long)b", "RPUSH 0l \(Self.long)c d e")
    let before = group.run("LRANGE 0l 0 -1")
    Array("0l".utf8).withUnsafeBytes { key in
      _ = try? group.machine.shards[0].keys.change(key, .list, now: 0, rules: .newest) {
        $0.spreadRuns()
      }
    }
    #expect(group.run("LRANGE 0l 0 -1") == before)
    _ = group.run("LPUSH 0l \(Self.long)", "RPUSH 0l \(Self.long)")
    #expect(group.run("LLEN 0l", "LINDEX 0l 4", "LINDEX 0l 5") == [":7", "$1 d", "$1 e"])
  }

  @Test(arguments: ["COPY 0one 0other", "COPY 0one 1other", "RENAME 0one 1other"])
  func aStreamWithoutEntriesIsCopied(command: String) {
    let other = String(command.suffix(6))
    func entries(_ level: FeatureLevel) -> [String] {
      var group = Self.group(level)
      // A large collection of the other shard that would have the same number.
      _ = group.run("HSET 1hash a b", "XADD 0one 1-1 f v", "XTRIM 0one MAXLEN 0", command)
      _ = group.run("XADD 0one 2-1 f one", "XADD \(other) 3-1 f other")
      return group.run("XRANGE 0one - +", "XRANGE \(other) - +")
    }
    #expect(
      entries(.five) == ["*1 *2 $3 2-1 *2 $1 f $3 one", "*1 *2 $3 3-1 *2 $1 f $5 other"])
    if command == "COPY 0one 0other" { #expect(entries(.four) != entries(.five)) }
  }

  /// What a group below level 5 tries on a copy, it does not write if that mixed something up.
  @Test func leadersKeepHarmOutOfTheLog() throws {
    for level: FeatureLevel in [.four, .five] {
      var group = Self.lists(level)
      _ = group.run("XADD 0s 1-1 f v", "XTRIM 0s MAXLEN 0")
      var stage = ScriptStage(
        group.machine, level: level, time: 0, refusesGrowth: false,
        random: SeededGenerator(seed: 1))
      #expect(stage.call(words("rpoplpush 0ring 0ring")) == .bulk("worker"))
      #expect(stage.call(words("lmove 0ring 0ring up down")).isError)
      #expect(stage.call(words("copy 0s 1s")).isError == (level == .four))
      #expect(stage.call(words("rename 0s 0t")) == .ok)
      #expect(stage.call(words("lmove 0jobs 0jobs left right")) == .bulk("job0"))
      _ = group.apply(.scripted(try #require(stage.writes)))
      #expect(
        group.run("LRANGE 0ring 0 -1", "LRANGE 0jobs 0 -1", "EXISTS 0t") == [
          "*1 $6 worker", "*2 $4 job1 $4 job0", ":1",
        ])
    }
  }

  private func words(_ line: String) -> [[UInt8]] {
    line.split(separator: " ").map { Array($0.utf8) }
  }

  @Test func keysThatWereMixedUpAreFound() {
    var group = Self.lists(.four)
    _ = group.run(
      "RPOPLPUSH 0ring 0ring", "XADD 0one 1-1 f v", "XTRIM 0one MAXLEN 0", "COPY 0one 0two",
      "RPUSH 0list \(Self.long) a", "XADD 1one 1-1 f v")
    func found() -> [String] {
      var search = MixedKeySearch()
      while !search.isDone { search.advance(group.machine) }
      return search.keys(in: group.machine).map { String(decoding: $0, as: UTF8.self) }
    }
    #expect(found() == ["0jobs", "0one", "0ring", "0two"])
    _ = group.run("DEL 0jobs 0one 0ring 0two", "RPUSH 0jobs \(Self.long) a")
    #expect(found() == [])
  }

  @Test func limitsOfTrimmingHold() {
    for (level, left) in [(FeatureLevel.four, 2), (.five, 6)] {
      var group = Self.group(level)
      for number in 1...8 { _ = group.run("XADD 0s \(number) f v") }
      #expect(group.run("XTRIM 0s MAXLEN ~ 2 LIMIT 2", "XLEN 0s") == [":\(8 - left)", ":\(left)"])
      #expect(
        group.run("XADD 0s MAXLEN ~ 0 LIMIT 3 9 f v", "XLEN 0s").last
          == ":\(level == .four ? 0 : 4)")
    }
  }

  @Test func rangesOfSortedSetsAreThoseOfRedis() {
    var group = Self.group(.five)
    _ = group.run("ZADD 0z 1 c 2 a 3 b 4 e 5 a2")
    // Redis goes through the members in the order of their scores.
    #expect(
      group.run(
        "ZRANGEBYLEX 0z [a [b", "ZRANGEBYLEX 0z [a (d", "ZREVRANGEBYLEX 0z [b [a",
        "ZLEXCOUNT 0z - +")
        == ["*0", "*3 $1 c $1 a $1 b", "*0", ":5"])
    #expect(group.run("ZREMRANGEBYLEX 0z [a (d", "ZRANGE 0z 0 -1") == [":3", "*2 $1 e $2 a2"])
    let range = KeyedCommand(["ZREMRANGEBYSCORE", "0z", " 4", "( 5"].map { Array($0.utf8) })
    for (level, count) in [(FeatureLevel.four, 2), (.five, 1)] {
      group.level = level
      _ = group.apply(.commands(KeyedCommands([range].compactMap(\.self)), spansShards: true))
      #expect(group.run("ZCARD 0z") == [":\(count)"])
    }
  }

  @Test func infiniteWeightsOfZerosAreThoseOfRedis() {
    for (level, score) in [(FeatureLevel.four, "$1 8"), (.five, "$1 0")] {
      var group = Self.group(level)
      _ = group.run("ZADD 0a 0 m 1 n", "ZADD 0b 1 m", "ZINTERSTORE 0c 2 0a 0b WEIGHTS inf 8")
      #expect(group.run("ZSCORE 0c m") == [score])
    }
  }

  @Test func unionsAddTheScoresOfSmallSetsFirst() {
    for (level, sum, zero) in [(FeatureLevel.six, "$1 1", "$2 -0"), (.seven, "$1 0", "$1 0")] {
      var group = Self.group(level)
      _ = group.run("ZADD 0a inf m 2 n 3 o", "ZADD 0b -inf m 2 n", "ZADD 0c 1 m")
      _ = group.run("ZUNIONSTORE 0d 3 0a 0b 0c")
      #expect(group.run("ZSCORE 0d m") == [sum])
      let highest = group.run("ZUNION 2 0c 0c WEIGHTS 0 -0 AGGREGATE MAX WITHSCORES")
      #expect(highest.map { $0.hasSuffix(zero) } == [true], "\(highest)")
    }
  }

  @Test func valuesOfValkeyAreRestored() {
    // A hash with the field a as Valkey 9 dumps it.
    let payload: [UInt8] = [
      4, 1, 1, 97, 1, 98, 80, 0, 191, 231, 140, 38, 34, 183, 239, 206,
    ]
    let restore = KeyedCommand([Array("RESTORE".utf8), Array("0h".utf8), [0x30], payload])
    for (level, found) in [(FeatureLevel.four, "$-1"), (.five, "$1 b")] {
      var group = Self.group(level)
      _ = group.apply(.commands(KeyedCommands([restore].compactMap(\.self)), spansShards: true))
      #expect(group.run("HGET 0h a") == [found])
    }
  }

  @Test func bitsBehindAValueAreZero() {
    var group = Self.group(.five)
    #expect(
      group.run(
        "GETBIT 0b 4294967295", "BITFIELD 0b SET u8 0 1 GET u8 4000000000", "STRLEN 0b",
        "SETBIT 0b 134217728 1") == [
          ":0", "*2 :0 :0", ":1", "-ERR bit offset is not an integer or out of range",
        ])
    group.level = .four
    #expect(group.run("BITFIELD 0b SET u8 0 2 GET u8 4000000000")[0].hasPrefix("-ERR bit offset"))
    #expect(group.run("GET 0b") == ["$1 \u{1}"])
  }
}
