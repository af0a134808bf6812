import KVBasics
import KVRESP
import KVSessions
import KVShardMap
import Testing

@testable import KVKeyspace
@testable import KVRedisCommands
@testable import KVShardCommands
@testable import ShardKV

/// Values and replies above the limits of the released versions, and long elements.
struct LargeValueTests {
  private static func text(_ count: Int, _ letter: Character = "x") -> [UInt8] {
    [UInt8](repeating: letter.asciiValue ?? 0, count: count)
  }

  private static func group(_ level: FeatureLevel = .five) -> TestMachine {
    var group = TestMachine.alone()
    group.level = level
    return group
  }

  private static func command(_ line: String, _ last: [UInt8]...) throws -> KeyedCommand {
    try #require(KeyedCommand(line.split(separator: " ").map { Array($0.utf8) } + last))
  }

  private static func run(_ commands: [KeyedCommand], on group: inout TestMachine)
    -> [CommandOutcome]
  {
    let output = group.apply(.commands(KeyedCommands(commands), spansShards: true))
    return if case .commands(let outcomes) = output { outcomes } else { [] }
  }

  /// An entry of a released version has the same result when a new one replays it.
  @Test(arguments: [(FeatureLevel.four, 1 << 20), (.five, 16 << 20)])
  func theLimitIsThatOfTheEntry(level: FeatureLevel, limit: Int) {
    var group = Self.group(level)
    #expect(group.run("SETRANGE 0a \(limit - 1) x") == [":\(limit)"])
    for line in [
      "APPEND 0a x", "SETRANGE 0a \(limit) x", "SETBIT 0a \(8 * limit) 1",
      "BITFIELD 0a SET u8 \(8 * limit) 1",
    ] {
      #expect(group.run(line)[0].hasPrefix("-ERR"), "\(line)")
    }
    #expect(group.run("APPEND 0a x")[0].contains("upgrade") == (level < .five))
    let session = SessionID(issued: 1, nonce: 1)
    #expect(
      group.put([0x30], Self.text(limit), session: session, 1) == .write(.written(version: 1)))
    let id = WriteID(session: session, sequence: 2, firstUnanswered: 1)
    #expect(group.apply(.write(id, key: [0x30], .append(value: [1]))) == .tooLarge)
    #expect(group.run("STRLEN 0a", "STRLEN 0") == [":\(limit)", ":\(limit)"])
  }

  @Test func onlyAPayloadIsLongerThanAValue() throws {
    var group = Self.group()
    let long = Self.text(16 << 20)
    let outcomes = Self.run(
      [try Self.command("RPUSH 0l", long + [0]), try Self.command("RPUSH 0l", long, [1, 2])],
      on: &group)
    #expect(outcomes == [.reply(.error(CommandError.tooLong.text)), .reply(.integer(2))])
    guard case .reply(.bulk(let payload))? = Self.run([keyed("DUMP 0l")], on: &group).first else {
      throw CommandError("no payload")
    }
    #expect(Self.run([try Self.command("RESTORE 0m 0", payload)], on: &group) == [.reply(.ok)])
    #expect(group.run("LLEN 0m") == [":2"])
  }

  @Test func aLongReplyLeavesTheOthersForLater() throws {
    var group = Self.group()
    let value = Self.text(13 << 20)
    _ = Self.run([try Self.command("SET 0a", value), keyed("SET 0b b")], on: &group)
    let long = CommandOutcome.reply(.bulk(value))
    let short = CommandOutcome.reply(.bulk("b"))
    #expect(group.machine.answer([keyed("GET 0a"), keyed("GET 0b")], now: 0) == [long, .later])
    #expect(group.machine.answer([keyed("GET 0b"), keyed("GET 0a")], now: 0) == [short, .later])
    // A write has room for its reply wherever it stands.
    #expect(
      Self.run([keyed("GET 0b"), keyed("GETDEL 0a"), keyed("DEL 0b")], on: &group)
        == [short, long, .later])
    #expect(group.run("EXISTS 0a 0b") == [":1"])
  }

  /// Its first part stays in the value of the key, and may lie across the end of a section.
  @Test(arguments: [30_000, 2 << 20]) func aRestoredCollectionKeepsItsKind(bytes: Int) throws {
    var group = Self.group()
    let part = PortableParts(.list([Self.text(bytes)]))
    var builder = RestoredKeys.Builder()
    let keys = (0..<max(2, 3_000_000 / bytes)).map { "0l\($0)" }
    for key in keys {
      builder.add(key: Array(key.utf8), value: part.value, version: 1, deadline: 0, kind: .list)
    }
    let ticket = try #require(group.machine.restoreTicket(for: ShardID(0), nonce: 1))
    let entry = builder.entry(ticket, number: 1, first: 1, isReplacing: false)
    #expect(try RestoredKeys(entry: entry).level == (bytes > 1 << 20 ? .five : .four))
    group.apply(.restore(try RestoredKeys(entry: entry)))
    let hash = group.machine.stateHash()
    try group.restart()
    #expect(group.machine.stateHash() == hash)
    for key in keys { #expect(group.run("LLEN \(key)") == [":1"], "\(key)") }
  }

  /// The keys of runs contain what neighbouring members begin with.
  @Test(arguments: [(FeatureLevel.four, 600_000), (.five, 2 << 20)])
  func membersThatDifferOnlyAtTheirEnds(level: FeatureLevel, bytes: Int) throws {
    var group = Self.group(level)
    for last: UInt8 in [3, 1, 2] {
      _ = Self.run([try Self.command("ZADD 0z 1", Self.text(bytes) + [last])], on: &group)
    }
    _ = group.run("ZADD 0z 1 a 1 y 2 b")
    var (pieces, count) = (group.machine.pieces(), 0)
    while pieces.nextPiece() != nil, count < 1_000 { count += 1 }
    try #require(count < 1_000)
    #expect(TestMachine.sections(group.machine).allSatisfy { $0.count < 2 << 20 })
    try group.restart()
    let rank = try Self.command("ZRANK 0z", Self.text(bytes) + [2])
    #expect(Self.run([rank], on: &group) == [.reply(.integer(2))])
    #expect(group.run("ZRANK 0z y", "ZCARD 0z") == [":4", ":6"])
  }
}
