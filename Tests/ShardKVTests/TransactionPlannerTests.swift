import KVDataCommands
import KVRESP
import KVRedisCommands
import KVShardMap
import ShardKV
import Testing

private let now: UInt64 = 1_800_000_000_000

struct TransactionPlannerTests {
  private static let links = 300

  /// Two groups, which try the steps of each round on copies of their keys.
  private struct Groups {
    private let configuration: Configuration
    private var stores = [GroupID(1): ScratchStore(), GroupID(2): ScratchStore()]
    /// The commands that the groups have tried.
    private(set) var tried: [KeyedCommand] = []

    init() {
      var controller = TestController(layout: layoutOfFour, groups: [GroupID(1), GroupID(2)])
      configuration = controller.move([0: GroupID(1), 1: GroupID(2), 2: GroupID(1), 3: GroupID(2)])
    }

    mutating func transact(_ lines: [String]) throws -> (replies: [RESPReply], rounds: Int) {
      let commands = KeyedCommands(lines.map(keyed))
      var (planner, rounds) = (TransactionPlanner(configuration, speculates: true, time: now), 0)
      while planner.replies.count < commands.count || planner.hasMissing {
        if !planner.hasMissing { planner.advance(commands, mayWait: false) }
        rounds += planner.hasMissing ? 1 : 0
        try #require(rounds <= 2 * lines.count + 2)
        for (group, missing) in planner.missing {
          tried += missing
          var copy = try #require(stores[group])
          for write in planner.relevantWrites[group] ?? [] { _ = copy.run(write, now: now) }
          let isComplete = planner.learn(missing.map { copy.run($0, now: now) }, from: group)
          try #require(isComplete)
        }
      }
      for (group, writes) in planner.writes {
        for write in writes { _ = stores[group]?.run(write, now: now) }
      }
      return (planner.replies, rounds)
    }
  }

  /// Most neighbors are in different groups, but not all.
  private static func key(_ number: Int) -> String {
    "\(["a", "b", "b", "a", "b"][number % 5])\(number)"
  }

  /// `$1` is the source of a link, `$2` its target and `$3` its number. All keys get `others`
  /// first, and the first key gets `first`.
  @Test(arguments: [
    (link: "RENAME $1 $2", first: "SET $1 value EX 100", others: "DEL $1", read: "PEXPIRETIME $1"),
    ("RENAME $1 $2", "HSET $1 name value", "HSET $1 old $1", "HGETALL $1"),
    ("RENAME $1 $2", "SETRANGE $1 20000 value", "DEL $1", "GET $1"),
    ("RENAME $1 $2;EXPIRE $2 1$3", "SET $1 value", "DEL $1", "PEXPIRETIME $1"),
    ("RENAME $1 $2;APPEND $2 $3", "SET $1 value", "DEL $1", "GET $1"),
    ("RENAMENX $1 $2", "SET $1 value", "DEL $1", "GET $1"),
    ("COPY $1 $2", "SET $1 value", "DEL $1", "GET $1"),
    ("LMOVE $1 $2 LEFT RIGHT", "RPUSH $1 job", "DEL $1", "LRANGE $1 0 -1"),
    ("LMOVE $1 $2 LEFT LEFT", "LPUSH $1 job", "RPUSH $1 $1", "LRANGE $1 0 -1"),
    ("RPOPLPUSH $1 $2", "RPUSH $1 job", "RPUSH $1 $1", "LRANGE $1 0 -1"),
    ("SMOVE $1 $2 job", "SADD $1 job", "SADD $1 other", "SCARD $1"),
    ("SUNIONSTORE $2 $1", "SADD $1 job", "DEL $1", "SMEMBERS $1"),
  ])
  func aChainOfKeysTakesAFewRounds(link: String, first: String, others: String, read: String) throws
  {
    func line(_ form: String, _ number: Int) -> String {
      form.replacing("$1", with: Self.key(number)).replacing("$2", with: Self.key(number + 1))
        .replacing("$3", with: "\(number)")
    }
    var (groups, single) = (Groups(), ScratchStore())
    for lines in [
      (0...Self.links).map { line(others, $0) } + [line(first, 0)],
      (0..<Self.links).flatMap { line(link, $0).split(separator: ";").map(String.init) },
      (0...Self.links).map { line(read, $0) },
    ] {
      let (replies, rounds) = try groups.transact(lines)
      let isEqual = replies == lines.map { single.run(keyed($0), now: now) }
      #expect(isEqual, "\(lines[0])")
      #expect(rounds <= 8, "\(lines[0])")
    }
  }

  /// Each element comes round many times, behind those that the lists had before.
  @Test(
    arguments: [(lists: 5, elements: 2), (2, 1), (3, 1), (3, 7), (5, 30)],
    ["RIGHT LEFT", "LEFT RIGHT"])
  func aRingOfListsTakesAFewRounds(ring: (lists: Int, elements: Int), ends: String) throws {
    let keys = (0..<ring.lists).map(Self.key)
    var (groups, single) = (Groups(), ScratchStore())
    for lines in [
      keys.flatMap { key in (0..<ring.elements).map { "RPUSH \(key) \(key).\($0)" } },
      (0..<4 * Self.links).map {
        "LMOVE \(keys[$0 % keys.count]) \(keys[($0 + 1) % keys.count]) \(ends)"
      },
      keys.map { "LRANGE \($0) 0 -1" },
    ] {
      let (replies, rounds) = try groups.transact(lines)
      let isEqual = replies == lines.map { single.run(keyed($0), now: now) }
      #expect(isEqual && rounds <= 12, "\(rounds) rounds")
    }
  }

  @Test(arguments: [
    "ZUNIONSTORE a 1 b", "ZUNIONSTORE a 1 bnone", "ZUNIONSTORE a 1 btext", "ZUNIONSTORE a 2 b a",
    "ZUNIONSTORE a 1 b WEIGHTS", "ZINTERSTORE a 2 b bnone", "ZDIFFSTORE a 2 b b",
    "ZRANGESTORE a b 0 0", "ZRANGESTORE a bnone 0 0", "SUNIONSTORE a bnone", "SDIFFSTORE a btext",
    "GEOSEARCHSTORE a bnone FROMLONLAT 0 0 BYRADIUS 1 km",
  ])
  func theTargetTravelsOnlyIfItIsASource(line: String) throws {
    var (groups, single) = (Groups(), ScratchStore())
    for lines in [
      ["ZADD a 9 old", "EXPIRE a 100", "ZADD b 1 x 2 y", "SET btext 1"], [line],
      ["ZRANGE a 0 -1 WITHSCORES", "TTL a"],
    ] {
      #expect(try groups.transact(lines).replies == lines.map { single.run(keyed($0), now: now) })
    }
    #expect(groups.tried.contains(keyed("DUMP a")) == line.hasSuffix(" a"))
  }
}
