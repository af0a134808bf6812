import KVBasics
import KVShardMap
import Testing

@testable import KVDataCommands
@testable import KVKeyspace
@testable import KVRedisCommands
@testable import KVShardCommands
@testable import ShardKV

/// Commands that are in the log in parts, and values that are copied in parts.
struct CommandPartsTests {
  private static let value = String(repeating: "0123456789", count: 3_000)
  private static let payload = ShardCommand.encode(
    .commands([keyed("APPEND 0a \(value)")], spansShards: true), rules: .five)

  private static var limits: MachineLimits {
    var limits = MachineLimits()
    (limits.pieceBytesMin, limits.sectionBytesMax, limits.undividedBytesMax) = (512, 2_000, 300)
    return limits
  }

  private static func add(
    _ range: Range<Int>, in size: Int, to group: inout TestMachine,
    _ lane: CommandParts.Lane = .clients
  ) {
    for offset in stride(from: range.lowerBound, to: range.upperBound, by: size) {
      let part = payload[offset..<min(offset + size, range.upperBound)]
      #expect(group.apply(.parts(.add(lane, offset: offset, part))) == .parts)
    }
  }

  @Test func theLastEntryCarriesOutTheWholeCommand() throws {
    var group = TestMachine.alone(limits: Self.limits)
    Self.add(0..<20_000, in: 700, to: &group)
    Self.add(0..<5_000, in: 5_000, to: &group, .scripts)
    #expect(group.run("APPEND 0a first") == [":5"])
    #expect(group.machine.snapshotBytes > 25_000)
    let hash = group.machine.stateHash()
    #expect(TestMachine.sections(group.machine).allSatisfy { $0.count <= 2_000 })
    try group.restart()
    #expect(group.machine.stateHash() == hash)
    Self.add(20_000..<Self.payload.count, in: 999, to: &group)
    let finish = ShardCommand.parts(.finish(.clients, count: Self.payload.count))
    #expect(group.apply(finish) == .commands([.reply(.integer(30_005))]))
    #expect(group.value(Array("0a".utf8)) == Array("first\(Self.value)".utf8))
    #expect(group.apply(finish) == .partsMissing)
    #expect(group.machine.parts.lanes == [.scripts])
    group.apply(.parts(.drop(.scripts)))
    #expect(group.machine.parts.bytes == 0)
  }

  /// Scripts apply proposed entries to a copy, in another thread and at the same time.
  @Test(arguments: [1_000, CommandPartsTests.payload.count])
  func aTemporaryCopyLeavesTheSharedPartsAlone(applied: Int) {
    let (count, lane) = (Self.payload.count, CommandParts.Lane.clients)
    var group = TestMachine.alone()
    group.apply(.parts(.begin(lane, count: count, Self.payload[..<applied])))
    var copy = group
    copy.machine.makeTemporary()
    Self.add(applied..<count, in: 5_000, to: &copy)
    var parts = group.machine.parts
    let ofCopy = copy.machine.parts.take(lane, count: count)
    parts.add(Self.payload[applied...], at: applied, to: lane)
    var twin = parts
    let (one, other) = (parts.take(lane, count: count), twin.take(lane, count: count))
    #expect(ofCopy == Self.payload && one == Self.payload)
    // Only the owner of the shared array gets that array instead of a new one.
    let places = [ofCopy, one, other].map { $0?.withUnsafeBytes(\.baseAddress) }
    #expect(places[0] != places[1] && places[1] == places[2])
  }

  @Test func partsOfAnotherLeaderAreNotContinued() {
    var group = TestMachine.alone()
    Self.add(0..<10_000, in: 700, to: &group)
    Self.add(0..<300, in: 100, to: &group)
    #expect(group.machine.parts.bytes == 300)
    Self.add(10_000..<Self.payload.count, in: 5_000, to: &group)
    #expect(group.apply(.parts(.finish(.clients, count: Self.payload.count))) == .partsMissing)
    #expect(group.run("EXISTS 0a") == [":0"])
  }

  @Test func replicasWithTheSameBytesHaveTheSameState() {
    var (one, other) = (TestMachine.alone(), TestMachine.alone())
    Self.add(0..<9_000, in: 100, to: &one)
    Self.add(0..<9_000, in: 7_000, to: &other)
    func pieces(_ group: TestMachine) -> [[UInt8]] {
      var pieces = group.machine.pieces()
      return Array(AnyIterator { pieces.nextPiece()?.bytes })
    }
    #expect(pieces(one) == pieces(other) && pieces(one) != pieces(TestMachine.alone()))
    #expect(TestMachine.sections(one.machine) == TestMachine.sections(other.machine))
  }

  @Test func olderProgramsStopAtAPart() {
    let entry = ShardCommand.encode(.parts(.add(.clients, offset: 0, [1])))
    #expect(throws: ByteError.self) { try ShardCommand.decode(entry, level: .four) }
  }

  /// Values change, grow and disappear while only their beginnings have arrived.
  @Test(arguments: 1...20 as ClosedRange<UInt64>) func longValuesAreCopiedInParts(seed: UInt64)
    throws
  {
    var random = SeededGenerator(seed: seed)
    var pair = TestPair(limits: Self.limits)
    (pair.first.level, pair.second.level) = (.five, .five)
    pair.adopt([0: TestPair.one])
    func change() {
      let (key, text) = (random.next(in: 0..<4), Self.value.prefix(random.next(in: 1...3_000)))
      let lines = [
        "SET 0s\(key) \(text)", "SET 0s\(key) \(text) PXAT 9000", "APPEND 0s\(key) \(text)",
        "DEL 0s\(key)", "RPUSH 0l \(text)", "LPOP 0l", "HSET 0h f\(key) \(text)", "HDEL 0h f\(key)",
      ]
      _ = pair.first.run(lines[random.next(in: 0..<lines.count)])
    }
    for _ in 0..<20 { change() }
    let shard = ShardID(0)
    pair.second.apply(.stage(shard, from: TestPair.one, ticket: 7))
    pair.first.apply(.lend(shard, ticket: 7))
    for _ in 0..<random.next(in: 1...150) {
      let cursor = try #require(pair.second.machine.copy(of: shard)).cursor
      let answer = pair.first.machine.copy(
        of: shard, cursor: cursor, bytesMax: 200, chunksMax: 2, level: .newest)
      guard case .part(let part) = answer else { throw CommandError("\(answer)") }
      for chunk in part.chunks {
        #expect(chunk.bytes.count < 600)
        pair.second.apply(.installChunk(shard, left: .zero, bytes: chunk.bytes))
        #expect(pair.second.machine.copy(of: shard)?.cursor == chunk.next)
      }
      if random.chance(0.3) { change() }
      if random.chance(0.05) { try pair.second.restart() }
    }
    let all = ["MGET 0s0 0s1 0s2 0s3", "LRANGE 0l 0 -1", "HGETALL 0h", "PEXPIRETIME 0s0"]
    let before = all.map { pair.first.ask($0, at: 0) }
    pair.adopt([0: TestPair.two])
    pair.settle(rounds: 400, bytesMax: 200)
    #expect(pair.second.status(0) == .settled)
    #expect(all.map { pair.second.ask($0, at: 0) } == before)
  }

  @Test func aCopyBetweenTwoPartsCostsNoMemoryAndKeepsItsOwnBytes() {
    var parts = JoinedParts(expecting: 4)
    parts.append([1, 2])
    var (snapshot, other) = (parts, parts)
    parts.append([3, 4])
    other.append([5, 6])
    var twin = parts
    let (first, second) = (parts.finish(), twin.finish())
    #expect(
      first == [1, 2, 3, 4] && other.finish() == [1, 2, 5, 6] && snapshot.finish() == [1, 2])
    first.withUnsafeBytes { one in
      second.withUnsafeBytes { #expect(one.baseAddress == $0.baseAddress) }
    }
  }

  @Test func onlyUpgradedGroupsGetDividedValues() throws {
    var group = TestMachine.alone(limits: Self.limits)
    _ = group.run("SET 0a \(Self.value)")
    group.apply(.lend(ShardID(0), ticket: 7))
    for level in [FeatureLevel.four, .five] {
      let cursor = ShardPosition.copy(ticket: 7, after: nil).cursor
      let answer = group.machine.copy(
        of: ShardID(0), cursor: cursor, bytesMax: 200, chunksMax: 1, level: level)
      guard case .part(let part) = answer else { throw CommandError("\(answer)") }
      #expect(part.isWhole == (level == .four))
      #expect(ShardGroupMachine.isTooNew(part.chunks[0].bytes, for: .four) == (level == .five))
    }
  }
}
