import KVBasics
import KVShardMap
import Testing

@testable import KVKeyspace
@testable import KVRedisCommands
@testable import KVShardCommands
@testable import ShardKV

/// The parts of a long command are joined as they arrive, and a value keeps that memory.
struct KeptValueTests {
  private static let value = String(repeating: "0123456789", count: 3_000)

  private static func payload(_ lines: String...) -> [UInt8] {
    ShardCommand.encode(
      .commands(KeyedCommands(lines.map { keyed($0) }), spansShards: true), rules: .newest)
  }

  private static func steps(_ payload: [UInt8]) -> [CommandParts.Step] {
    [.begin(.clients, count: payload.count, payload.prefix(7_000))]
      + stride(from: 7_000, to: payload.count, by: 7_000).map {
        .add(.clients, offset: $0, payload[$0...].prefix(7_000))
      } + [.finish(.clients, count: payload.count)]
  }

  private func group(after payload: [UInt8]) -> TestMachine {
    var group = TestMachine.alone()
    group.level = .newest
    for step in Self.steps(payload) { group.apply(.parts(step)) }
    return group
  }

  private func memory(_ group: TestMachine) -> UnsafeRawBufferPointer? {
    Array("0a".utf8).withUnsafeBytes { group.machine.shards[0].keys.map.find($0)?.keptValue?.bytes }
  }

  @Test(arguments: [
    "EXPIRE 0a 100", "APPEND 0a x", "SETRANGE 0a 5 x", "SET 0a short", "DEL 0a", "RENAME 0a 0b",
    "PEXPIRE 0a 7000", "GETEX 0a PERSIST", "SETBIT 0a 9 1", "COPY 0a 0b",
  ])
  func itBehavesLikeAnyValue(line: String) throws {
    var kept = group(after: Self.payload("SET 0a \(Self.value) PXAT 9000"))
    var copied = TestMachine.alone()
    copied.level = .newest
    _ = copied.run("SET 0a \(Self.value) PXAT 9000")
    let (earlier, place) = (kept, try #require(memory(kept)).baseAddress)
    #expect(memory(copied) == nil && kept.run(line) == copied.run(line))
    #expect(kept.machine.stateHash() == copied.machine.stateHash())
    #expect(kept.machine.memoryBytes == copied.machine.memoryBytes)
    #expect((memory(kept)?.baseAddress == place) == ["EX", "COPY"].contains { line.contains($0) })
    #expect(earlier.value(Array("0a".utf8)) == Array(Self.value.utf8))
  }

  /// Otherwise a small value could keep all others of its command in memory.
  @Test func aValueMustFillItsBuffer() {
    let payload = Self.payload("MSET 0a \(Self.value) 0b \(Self.value.prefix(5_000))")
    #expect(memory(group(after: payload)) == nil)
  }

  @Test(arguments: [
    (["SET 0a * PX 5"], true), (["INCR 0b", "SETEX 0a 5 *"], true), (["RPUSH 0a *"], false),
    (["MSET 0a * 0b *"], false), (["SET 0a *", "DEL 0b", "SET 0c *"], false),
  ])
  func aLongEntryHasTheUsualBytes(lines: [String], isKept: Bool) {
    let commands = KeyedCommands(lines.map { keyed($0.replacing("*", with: Self.value)) })
    let transaction = Transaction(
      conditions: [KeyCondition(key: [1], .absent)], commands: commands)
    let forms: [(ShardCommand, [KeyCondition]?)] = [
      (.commands(commands, spansShards: true), nil),
      (.multiExec(transaction, spansShards: true), transaction.conditions),
    ]
    for (command, conditions) in forms {
      let entry = LongEntry(commands, conditions: conditions, rules: .newest)
      var (rest, bytes) = (entry.bytes, [UInt8]())
      while rest.count > 0 {
        bytes += rest.prefix(7_001)
        rest.removeFirst(7_001)
      }
      #expect(bytes == ShardCommand.encode(command, rules: .newest))
      #expect(entry.isKeptAsValue == isKept)
    }
  }

  @Test func aQueueKeepsNothingThatWasRemoved() {
    var queue = Queue<KeptBuffer>()
    queue.append(KeptBuffer([1]))
    var removed = queue.popFirst()
    let isFree = isKnownUniquelyReferenced(&removed)
    #expect(isFree && queue.isEmpty)
  }

  /// As a script does that runs ahead, with entries that are replaced later.
  @Test func copiesOfTheStateContinueDifferently() {
    let texts = ["a", "b", "a"].map { Self.value.dropLast() + $0 }
    let steps = texts.map { Self.steps(Self.payload("SET 0a \($0)")) }
    var first = TestMachine.alone()
    for step in steps[0].prefix(2) { first.apply(.parts(step)) }
    let hash = first.machine.stateHash()
    for (text, steps) in zip(texts, steps) {
      var copy = first
      for step in steps.dropFirst(2) { copy.apply(.parts(step)) }
      #expect(copy.value(Array("0a".utf8)) == Array(text.utf8))
      #expect(first.machine.stateHash() == hash)
    }
  }

  @Test func olderProgramsStopAtAFirstPart() {
    let entry = ShardCommand.encode(.parts(.begin(.clients, count: 5, [1])))
    #expect(throws: ByteError.self) { try ShardCommand.decode(entry, level: .five) }
  }
}
