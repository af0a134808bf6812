import KVBasics
import KVRESP
import Testing

@testable import KVDataCommands
@testable import KVRedisCommands
@testable import ShardKV

/// Answers that are written in parts, from the state as it was when they began.
struct LongAnswerTests {
  private func group() -> TestMachine {
    var group = TestMachine.alone()
    group.level = .five
    for start in stride(from: 0, to: 3_000, by: 100) {
      let numbers = start..<start + 100
      let names = numbers.map { "name:\($0)" }
      _ = group.run(
        "RPUSH l \(names.joined(separator: " "))", "SADD s \(names.joined(separator: " "))",
        "HSET h \(names.map { "\($0) value" }.joined(separator: " "))",
        "ZADD z \(numbers.map { "\($0 % 7) name:\($0)" }.joined(separator: " "))", "SET k\(start) v"
      )
      _ = group.run("XADD x 1-\(start + 1) a 1 b \(start)", "APPEND text \(names.joined())")
    }
    let long = (0..<500).map { "\($0)," }.joined()
    _ = group.run(
      "HSET big f \(long) \(long) short g \(long)!", "RPUSH long a \(long) b \(long)! c",
      "ZADD members 1 a 2 \(long) 3 b", "HSET small f \(long.prefix(750))")
    return group
  }

  private func bytes(_ answer: StreamedReply?, _ version: RESPVersion = .two) throws -> [UInt8] {
    var answer = try #require(answer)
    var bytes: [UInt8] = []
    while !answer.isDone {
      let part = answer.next(version, bytesMax: 700)
      #expect(part.count < 800)
      bytes += part
    }
    return bytes
  }

  @Test(arguments: [RESPVersion.two, .three]) func partsMakeTheSameAnswer(version: RESPVersion)
    throws
  {
    for line in [
      "LRANGE l 0 -1", "LRANGE l 10 -20", "LRANGE l 5 4", "HGETALL h", "HKEYS h", "HVALS h",
      "SMEMBERS s", "ZRANGE z 0 -1", "ZRANGE z 5 2000 REV", "ZRANGEBYSCORE z 2 5 LIMIT 3 900",
      "ZRANGE z 0 -1 WITHSCORES", "ZREVRANGEBYSCORE z 5 2 WITHSCORES", "XRANGE x - +",
      "XREVRANGE x + - COUNT 20", "GET text", "GETRANGE text 10 -10", "MGET text none l k0 text",
      "HGET big f", "HGET big none", "HGET small f", "HMGET big g none f", "HGETALL big",
      "HVALS small", "LINDEX long -2", "LRANGE long 0 -1", "ZRANGE members 0 -1 REV",
    ] {
      var group = group()
      var counts = KeyCounts()
      let command = keyed(line)
      let whole = group.machine.write(
        KeyedCommands([command]), version, room: 100, now: 1, spansShards: true, &counts)
      let long = group.machine.longAnswer(to: command, now: 1)
      _ = group.run("LSET l 2000 other", "DEL s h z x big long", "SETRANGE text 5000 other")
      #expect(try bytes(long, version) == whole?.bytes, "\(line)")
    }
  }

  @Test func otherCommandsHaveNone() {
    let machine = group().machine
    for line in [
      "GET none", "GET l", "LLEN l", "LRANGE none 0 -1", "LRANGE s 0 -1", "LRANGE l x 1",
    ] {
      #expect(machine.longAnswer(to: keyed(line), now: 1) == nil, "\(line)")
    }
  }

  @Test func keysAreCountedBeforeTheyAreSent() throws {
    var group = group()
    let long = group.machine.longAnswer(
      toKeysLike: Array("k*".utf8), database: 0, before: 4, now: 1)
    _ = group.run("DEL k0", "SET k1 v")
    var writer = ReplyWriter()
    let keys = stride(from: 0, to: 3_000, by: 100).map { "k\($0)" }
    let machine = self.group().machine
    let order = machine.keys(matching: GlobPattern(Array("k*".utf8)), now: 1, bytesMax: 1 << 20)
    writer.array(count: keys.count)
    for key in order ?? [] { writer.bulk(key) }
    #expect(try bytes(long) == writer.bytes)
  }
}
