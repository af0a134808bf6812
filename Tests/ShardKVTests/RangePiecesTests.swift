import KVBasics
import KVShardMap
import Testing

@testable import KVKeyspace
@testable import ShardKV

/// The ranges in which a large state is compared.
struct RangePiecesTests {
  private static let bytesMax = 200 << 10

  /// Returns the bytes of each part in the range at the cursor, and advances the cursor.
  private static func range(
    _ group: TestMachine, _ cursor: inout [UInt8], bytesMax: Int = bytesMax
  ) throws -> [Int: [UInt8]] {
    var pieces = try #require(group.machine.pieces(from: cursor, bytesMax: bytesMax))
    var parts: [Int: [UInt8]] = [:]
    for _ in 0..<100 {
      guard let piece = pieces.nextPiece() else {
        cursor = pieces.rest
        return parts
      }
      parts[piece.part, default: []] += piece.bytes
    }
    Issue.record("the range does not end")
    return parts
  }

  private static func key(_ number: Int) -> [UInt8] {
    [0, UInt8(number >> 8), UInt8(number & 255)]
  }

  private static func fill(_ group: inout TestMachine, _ numbers: Range<Int>, bytes: Int) {
    let value = [UInt8](repeating: 7, count: bytes)
    for number in numbers { group.machine.shards[0].keys.put(key(number), value, now: 0) }
  }

  /// One shard has many keys, one a large collection, and one a long value.
  @Test(arguments: [1, 4])
  func rangesHaveALimitAndTogetherAreTheWholeState(megabytes: Int) throws {
    var group = TestMachine.alone()
    group.level = .newest
    Self.fill(&group, 0..<100 * megabytes, bytes: 10_000)
    let element = String(repeating: "e", count: 10_000)
    for _ in 0..<100 * megabytes { _ = group.run("RPUSH 1list \(element)") }
    _ = group.run("SETRANGE 2long \(megabytes << 20) x", "SET 3short x")
    var cursor: [UInt8] = []
    var joined: [Int: [UInt8]] = [:]
    repeat {
      let parts = try Self.range(group, &cursor)
      #expect(parts.values.reduce(0) { $0 + $1.count } < 2 * Self.bytesMax)
      joined.merge(parts, uniquingKeysWith: +)
    } while !cursor.isEmpty
    var pieces = group.machine.pieces()
    var all: [Int: [UInt8]] = [:]
    while let piece = pieces.nextPiece() { all[piece.part, default: []] += piece.bytes }
    let isEqual = joined == all
    #expect(isEqual && all.keys.sorted() == [0, 1, 2, 3, 4])
  }

  @Test func smallKeysCountWithTheirMemory() throws {
    var group = TestMachine.alone()
    Self.fill(&group, 0..<20_000, bytes: 1)
    var cursor: [UInt8] = []
    _ = try Self.range(group, &cursor, bytesMax: 500 << 10)
    #expect(!cursor.isEmpty, "they have 80 kB, and take more than 1 MB")
  }

  @Test func aQueueThatOutrunsTheRangesDoesNotHoldUpOtherShards() throws {
    var group = TestMachine.alone()
    _ = group.run("SET 1other x")
    Self.fill(&group, 0..<50, bytes: 10_000)
    var cursor: [UInt8] = []
    var seen: Set<Int> = []
    for round in 1...10 {
      seen.formUnion(try Self.range(group, &cursor).keys)
      _ = group.machine.shards[0].keys.removeAll()
      Self.fill(&group, 50 * round..<50 * round + 50, bytes: 10_000)
    }
    #expect(seen == [0, 1, 2])
  }

  /// The cursor is among the removed keys of a lending, or in a value, that no longer exists.
  @Test(arguments: [
    ShardPosition.gone(after: EntryKey([0, 1])), .inside(key: EntryKey([0, 1]), offset: 5_000),
  ])
  func aRangeBeginsAfterWhatIsGone(_ position: ShardPosition) throws {
    var group = TestMachine.alone()
    _ = group.run("SET 0a x", "SET 1a x")
    var cursor = [0, 1] + position.cursor
    #expect(try Self.range(group, &cursor).keys.sorted() == [1, 2] && cursor.isEmpty)
  }

  @Test(arguments: [[0], [4, 0], [0, 0, 99], [0, 0] + ShardPosition.end.cursor] as [[UInt8]])
  func anUnknownCursorIsRefused(_ cursor: [UInt8]) {
    #expect(TestMachine.alone().machine.pieces(from: cursor, bytesMax: 1) == nil)
  }
}
