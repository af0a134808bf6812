import KVBasics
import KVJSON
import KVRESP
import KVShardMap
import Testing

@testable import KVDataCommands
@testable import KVRedisCommands
@testable import ShardKV

/// Commands and transactions whose replies are too long. Here the limit is a few hundred bytes.
struct LongReplyTests {
  private static let value = String(repeating: "x", count: 100)

  /// A use of each write that returns values, on the keys of ``group(limit:level:)``.
  private static let writes =
    [
      "BITFIELD 0k INCRBY u8 0 1 GET u8 0 GET u8 8", "BLMOVE 0l 0m LEFT LEFT 0", "BLPOP 0l 0",
      "BLMPOP 0 1 0l LEFT COUNT 3", "BRPOP 0l 0", "BRPOPLPUSH 0l 0m 0", "BZMPOP 0 1 0z MIN COUNT 3",
      "BZPOPMAX 0z 0", "BZPOPMIN 0z 0", "GETDEL 0k", "GETEX 0k PX 5000", "GETSET 0k y",
      "LMOVE 0l 0m LEFT LEFT", "LMPOP 1 0l LEFT COUNT 3", "LPOP 0l 3", "RPOP 0l 3",
      "RPOPLPUSH 0l 0m",
      "SPOP 0s 3", "XAUTOCLAIM 0x old other 0 0", "XCLAIM 0x old other 0 1 2 3", "SET 0k y GET",
      "XREADGROUP GROUP new c STREAMS 0x >", "XREADGROUP GROUP new c NOACK STREAMS 0x >",
      "XREADGROUP GROUP old c STREAMS 0x 0", "ZMPOP 1 0z MAX COUNT 3", "ZPOPMAX 0z 3",
      "ZPOPMIN 0z 3",
      "HGETDEL 0h FIELDS 1 f", "HGETEX 0h PX 5000 FIELDS 1 f",
    ]
    + ["HEXPIRE 0h 9", "HPEXPIRE 0h 9", "HEXPIREAT 0h 9", "HPEXPIREAT 0h 9", "HPERSIST 0h"].map {
      "\($0) FIELDS 9 f a b c d e g h i"
    } + ["XDELEX 0x", "XACKDEL 0x old"].map { "\($0) IDS 9 1 2 3 4 5 6 7 8 9" }

  private static func group(limit: Int, level: FeatureLevel = .newest) -> TestMachine {
    var limits = MachineLimits()
    limits.replyBytesMax = limit
    var group = TestMachine.alone(limits: limits)
    group.level = level
    _ = group.run("SET 0k \(value)", "XGROUP CREATE 0x old 0 MKSTREAM", "XGROUP CREATE 0x new 0")
    _ = group.run("HSETEX 0h PX 70000 FIELDS 1 f \(value)")
    for number in 1...3 {
      for line in ["RPUSH 0l", "SADD 0s", "ZADD 0z 1", "XADD 0x \(number) f"] {
        _ = group.run("\(line) \(number)\(value)")
      }
      _ = group.run("XCLAIM 0x old c 0 \(number) FORCE JUSTID")
    }
    return group
  }

  private static func isExcess(_ reply: String?) -> Bool {
    reply?.hasPrefix("-ERR the answer would be longer") ?? false
  }

  @Test func everyWriteThatReturnsValuesIsTried() {
    let tried = Set(Self.writes.map { keyed($0).description.name })
    #expect(CommandTable.standard.all.allSatisfy { !$0.returnsValues || tried.contains($0.name) })
  }

  @Test(arguments: writes) func aWriteIsAnsweredOrChangesNothing(line: String) {
    for limit in stride(from: 100, through: 700, by: 15) {
      var group = Self.group(limit: limit)
      let hash = group.machine.stateHash()
      let isRefused = Self.isExcess(group.run(line).first)
      #expect(isRefused == (group.machine.stateHash() == hash), "with a limit of \(limit)")
    }
  }

  @Test func entriesOfTheReleasedLevelKeepTheirResult() {
    var group = Self.group(limit: 300, level: .five)
    #expect(Self.isExcess(group.run("XREADGROUP GROUP new c STREAMS 0x >").first))
    #expect(group.run("XREADGROUP GROUP new c STREAMS 0x >") == ["*-1"])
    #expect(group.run("LRANGE 0l 0 -1", "DEL 0l").last == ":1")
    #expect(group.execute("SMEMBERS 0s", "DEL 0s").last == ":1")
  }

  @Test(arguments: [
    ["LRANGE 0l 0 -1", "DEL 0l"], ["DEL 0k", "LRANGE 0l 0 -1"], ["SET 0a 1", "SORT 0l ALPHA"],
    ["LPOP 0l", "LPOP 0l", "GETDEL 0k"], ["EXPIRE 0k 5", "XREADGROUP GROUP new c STREAMS 0x >"],
  ])
  func aTransactionWhoseRepliesDoNotFitChangesNothing(lines: [String]) {
    var group = Self.group(limit: 300)
    group.machine.listsEvents = true
    let hash = group.machine.stateHash()
    let output = group.apply(
      .multiExec(Transaction(commands: lines.map(keyed)), spansShards: true))
    #expect(output == .multiExec(.result(.failed(ReplyBudget.transactionExcess(300)))))
    #expect(group.machine.stateHash() == hash && group.machine.takeEvents().isEmpty)
    group.machine.checkAgreement()
  }

  @Test func aScriptThatFailsForALongReplyChangesNothing() {
    struct Engine: ScriptEngine {
      func check(_ text: [UInt8]) -> CommandError? { nil }
      func run(_ call: ScriptCall, on stage: inout ScriptStage) -> ScriptEnd {
        _ = stage.call(Array(keyed("DEL 0k").arguments))
        return .finished(stage.call(Array(keyed("LRANGE 0l 0 -1").arguments)))
      }
    }
    let stage = ScriptStage(
      Self.group(limit: 300).machine, level: .newest, time: 0, refusesGrowth: false,
      random: SeededGenerator(seed: 1))
    var (run, engine) = (ScriptRun(stage), Engine())
    #expect(Self.isExcess(run.run([keyed("EVAL any 0")], &engine).first.map(shown)))
    #expect(run.stage.entry == nil)
  }

  @Test func aScriptThatReturnsTheSameWordsKeepsItsWrites() {
    struct Engine: ScriptEngine {
      func check(_ text: [UInt8]) -> CommandError? { nil }
      func run(_ call: ScriptCall, on stage: inout ScriptStage) -> ScriptEnd {
        _ = stage.call(Array(keyed("SET 0k 1").arguments))
        return .finished(.error("ERR the answer would be longer than I like"))
      }
    }
    let stage = ScriptStage(
      Self.group(limit: 300).machine, level: .newest, time: 0, refusesGrowth: false,
      random: SeededGenerator(seed: 1))
    var (run, engine) = (ScriptRun(stage), Engine())
    _ = run.run([keyed("EVAL any 0")], &engine)
    #expect(run.counts.finished == 1 && run.counts.ended == 0)
  }

  @Test func nothingOvertakesAReadThatMustComeInParts() {
    var group = Self.group(limit: 300)
    let replies = group.run("LRANGE 0l 0 -1", "DEL 0l")
    #expect(Self.isExcess(replies.first) && replies.last == "later")
  }
}
