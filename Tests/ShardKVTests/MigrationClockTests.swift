import KVBasics
import KVRedisCommands
import KVSessions
import KVShardMap
import Testing

@testable import ShardKV

/// A shard that comes from a group whose clock is ahead. Keys that begin with `0` are in shard 0.
struct MigrationClockTests: TwoGroups {
  private static let hour: UInt64 = 3_600_000
  var controller = TestController(layout: layoutOfFour, groups: [one, two])
  var first = TestMachine(1, layout: layoutOfFour)
  var second = TestMachine(2, layout: layoutOfFour)

  /// Moves shard 0 while the clocks are at `source` and `clock`, as the leader of group 2 does it,
  /// for whom each chunk takes ten milliseconds.
  private mutating func move(source: UInt64, to clock: UInt64) throws {
    adopt([0: Self.one, 1: Self.two, 2: Self.two, 3: Self.two])
    let long = String(repeating: "w", count: Limits.valueBytesMax(at: .four))
    _ = first.run(
      "SET 0a x PXAT \(source + 600_000)", "SET 0b \(long) PXAT \(source + 700_000)", "SET 0c x",
      "SET 0d x PXAT \(source + 5)", at: source)
    _ = first.put([48], [1], session: SessionID(issued: source, nonce: 7), 1)
    let after = controller.move([0: Self.two])
    first.apply(.adopt(after), stamp: source + 10)
    second.apply(.adopt(after), stamp: clock)
    var now = clock
    while second.status(0) == .pulling {
      guard case .pull(let shard, let left, _, _, let cursor)? = second.machine.duties().first,
        case .chunk(let bytes) = first.machine.shardChunk(
          shard, left: left, cursor: cursor, bytesMax: 1, level: .newest)
      else { throw Stuck() }
      let chunk = try second.machine.fitted(bytes, of: shard, left: left, clock: now)
      second.apply(.installChunk(shard, left: left, bytes: chunk), stamp: now)
      now += 10
    }
    second.machine.checkAgreement()
  }
  private struct Stuck: Error {}

  @Test mutating func keysKeepTheirTimeAndTheClockStays() throws {
    try move(source: 100_000 + Self.hour, to: 100_000)
    let now = second.machine.clock
    #expect(100_000...101_000 ~= now)
    let left = second.ask("PTTL 0a", "PTTL 0b", "PTTL 0c", "GET 0d", "STRLEN 0b", at: now)
      .map { Int($0.dropFirst()) ?? 0 }
    #expect(599_000...599_990 ~= left[0] && 699_000...699_990 ~= left[1])
    #expect(left[2...] == [-1, -1, Limits.valueBytesMax(at: .four)])
    // Its sessions are those of a later time, and known all the same; new ones are taken.
    let known = SessionID(issued: 100_000 + Self.hour, nonce: 7)
    #expect(second.put([48], [1], session: known, 1) == .write(.written(version: 1)))
    #expect(second.put([48], [2], session: known, 2) == .write(.written(version: 2)))
    let new = try #require(second.machine.issueSession(shard: ShardID(0), nonce: 8))
    #expect(second.put([48], [3], session: new, 1) == .write(.written(version: 3)))
  }

  /// Clocks are never quite the same: deadlines stay what clients were told, and nothing that was
  /// over comes back.
  @Test mutating func nearClocksMoveNoDeadline() throws {
    try move(source: 100_200, to: 100_000)
    #expect(second.machine.clock >= 100_210)
    #expect(second.ask("PEXPIRETIME 0a", "GET 0d", at: second.machine.clock) == [":700200", "$-1"])
  }

  /// A leader asks for it again, and does not write it into the log of its group.
  @Test mutating func aDamagedChunkIsRefusedBeforeItIsProposed() throws {
    for length in 0..<40 {
      let bytes = [UInt8](repeating: 2, count: length)
      #expect(throws: ByteError.self) {
        try second.machine.fitted(bytes, of: ShardID(0), left: ConfigNumber(2), clock: 1)
      }
    }
    adopt([0: Self.one, 1: Self.two, 2: Self.two, 3: Self.two])
    _ = first.run("SET 0a x", "SET 0b y", at: 50)
    let after = adopt([0: Self.two])
    guard
      case .chunk(let bytes) = first.machine.shardChunk(
        ShardID(0), left: after.number, cursor: [], bytesMax: 1, level: .newest)
    else { throw Stuck() }
    func fitted(_ bytes: [UInt8], _ shard: Int, _ left: ConfigNumber) throws -> [UInt8] {
      try second.machine.fitted(bytes, of: ShardID(shard), left: left, clock: 50)
    }
    #expect(try fitted(bytes, 0, after.number) == bytes)
    for (shard, left) in [(1, after.number), (0, after.number.next), (9, after.number)] {
      #expect(throws: ByteError.self) { try fitted(bytes, shard, left) }
    }
    for length in bytes.indices {
      #expect(throws: ByteError.self) { try fitted(Array(bytes[..<length]), 0, after.number) }
    }
  }
}
