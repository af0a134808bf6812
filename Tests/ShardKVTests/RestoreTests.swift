import KVBasics
import KVSessions
import KVShardMap
import Testing

@testable import KVKeyspace
@testable import KVKeyspaceFixtures
@testable import KVShardCommands
@testable import ShardKV

/// Keys of a backup come into a shard as they were, once, and never over what clients wrote since.
struct RestoreTests {
  private var group = TestMachine.alone()
  /// That of keys that begin with `0`.
  private static let shard = ShardID(0)

  private typealias Key = (key: String, value: String, version: UInt64, deadline: UInt64)

  private func ticket() throws -> RestoreTicket {
    try #require(group.machine.restoreTicket(for: Self.shard, nonce: 5))
  }

  private func entry(
    _ ticket: RestoreTicket, _ number: UInt64, _ keys: [Key], first: UInt64 = 1,
    isReplacing: Bool = false
  ) -> [UInt8] {
    var builder = RestoredKeys.Builder()
    for key in keys {
      builder.add(
        key: Array(key.key.utf8), value: Array(key.value.utf8), version: key.version,
        deadline: key.deadline)
    }
    return builder.entry(ticket, number: number, first: first, isReplacing: isReplacing)
  }

  private mutating func apply(_ entry: [UInt8], stamp: UInt64 = 0) throws -> Output {
    group.apply(.restore(try RestoredKeys(entry: entry)), stamp: stamp)
  }

  private static func done(_ stored: Int, expired: Int = 0) -> Output {
    .restored(.done(RestoreCounts(stored: stored, expired: expired)))
  }

  /// What clients find; `-` is no key.
  private func values(_ keys: String...) -> [String] {
    keys.map { key in
      guard case .value(let value, _, _) = group.machine.read(key: Array(key.utf8)) else {
        return "-"
      }
      return String(decoding: value, as: UTF8.self)
    }
  }

  private func marks(_ key: String) -> EntryMarks? {
    group.machine.shards[0].keys.marks(of: Array(key.utf8), now: 0)
  }

  @Test mutating func keysAreAsTheyWere() throws {
    let keys: [Key] = [("0a", "A", 7, 0), ("0b", "", 1 << 40, 9_000), ("0c", "late", 1, 4_999)]
    #expect(try apply(entry(ticket(), 1, keys), stamp: 5_000) == Self.done(2, expired: 1))
    #expect(marks("0a") == EntryMarks(version: 7, modified: 1))
    #expect(marks("0b") == EntryMarks(version: 1 << 40, modified: 2, deadline: 9_000))
    #expect(values("0a", "0b", "0c") == ["A", "", "-"])
    group.machine.shards[0].keys.checkAgreement()
    try group.restart()
    #expect(marks("0a") == EntryMarks(version: 7, modified: 1))
  }

  @Test mutating func repeatChangesNothing() throws {
    let entry = try entry(ticket(), 1, [("0a", "A", 7, 0), ("0b", "B", 1, 0)])
    #expect(try apply(entry) == Self.done(2))
    #expect(group.run("SET 0a new", "DEL 0b") == ["+OK", ":1"])
    #expect(try apply(entry) == Self.done(2), "the answer is that of the first time")
    #expect(values("0a", "0b") == ["new", "-"])
    // An hour without a word of it: nobody knows any more.
    #expect(try apply(entry, stamp: 4_000_001) == .restored(.expired))
    #expect(values("0a", "0b") == ["new", "-"])
  }

  @Test mutating func whatIsThereStays() throws {
    #expect(group.run("SET 0a old", "SET 0b old PX 100") == ["+OK", "+OK"])
    let ticket = try ticket()
    #expect(ticket.keys == 2)
    #expect(group.run("SET 0c client") == ["+OK"])
    let keys: [Key] = [("0a", "A", 9, 0), ("0b", "B", 9, 0), ("0c", "C", 9, 0), ("0d", "D", 9, 0)]
    #expect(try apply(entry(ticket, 1, keys)) == Self.done(1))
    #expect(values("0a", "0b", "0c", "0d") == ["old", "old", "client", "D"])
    // Told to replace keys, it replaces those that nobody has changed since.
    #expect(try apply(entry(ticket, 2, keys, isReplacing: true)) == Self.done(2))
    #expect(values("0a", "0b", "0c", "0d") == ["A", "B", "client", "D"])
    #expect(marks("0b")?.version == 9)
    #expect(marks("0b")?.deadline == 0)
    group.machine.shards[0].keys.checkAgreement()
  }

  /// A key that is over counts as absent, whether it was removed or not.
  @Test mutating func keyThatIsOverGivesWay() throws {
    #expect(group.run("SET 0a old PX 100", at: 1_000) == ["+OK"])
    let entry = try entry(ticket(), 1, [("0a", "A", 3, 0)])
    #expect(try apply(entry, stamp: 1_200) == Self.done(1))
    #expect(values("0a") == ["A"])
    #expect(marks("0a")?.deadline == 0)
  }

  @Test mutating func watchAndCopyOfTheShardSeeIt() throws {
    #expect(group.run("SET 0a old") == ["+OK"])
    let versions = group.machine.versions(of: [Array("0a".utf8)], now: 0)
    let seen = try #require(versions?[0])
    group.apply(.lend(Self.shard, ticket: 3))
    let entry = try entry(ticket(), 1, [("0a", "A", 1, 0), ("0b", "B", 1, 0)], isReplacing: true)
    #expect(try apply(entry) == Self.done(2))
    #expect(group.execute("GET 0a", watching: [("0a", seen)]) == ["changed"])
    var changed: [String] = []
    group.machine.shards[0].keys.lending?.forEach(after: 0) { _, key in
      changed.append(String(decoding: key.bytes, as: UTF8.self))
      return true
    }
    #expect(changed == ["0a", "0b"])
  }

  @Test mutating func onlyKeysOfOneShardThatIsServedAreTaken() throws {
    let ticket = try ticket()
    let mixed = entry(ticket, 1, [("0a", "A", 1, 0), ("1a", "A", 1, 0)])
    #expect(try apply(mixed) == .restored(.elsewhere))
    #expect(try apply(entry(ticket, 1, [])) == .restored(.elsewhere))
    #expect(group.machine.shards[0].keys.map.isEmpty)
    var other = TestMachine(2, layout: layoutOfFour)
    let keys = try RestoredKeys(entry: entry(ticket, 1, [("0a", "A", 1, 0)]))
    #expect(other.apply(.restore(keys)) == .restored(.elsewhere))
    #expect(other.machine.restoreTicket(for: Self.shard, nonce: 1) == nil)
  }

  @Test func damagedEntriesAreRefusedOrRead() throws {
    let keys: [Key] = [("0a", "A", 7, 0), ("0b", "B", 1 << 40, 9_000)]
    let sample = entry(try ticket(), 1, keys)
    #expect(throws: ByteError.self) { try ShardCommand.decode(sample, level: .two) }
    #expect(throws: Never.self) { try ShardCommand.decode(sample, level: .three) }
    #expect(throws: ByteError.self) { try RestoredKeys(entry: Array(sample.dropLast())) }
    #expect(throws: ByteError.self) { try RestoredKeys(entry: sample + [0]) }
    #expect(throws: ByteError.self) {
      try RestoredKeys(entry: entry(try ticket(), 1, [("0a", "A", 0, 0)]))
    }
    for length in sample.indices { _ = try? RestoredKeys(entry: Array(sample[..<length])) }
    for bit in 0..<sample.count * 8 {
      var damaged = sample
      damaged[bit / 8] ^= 1 << UInt8(bit % 8)
      var group = group
      if let keys = try? RestoredKeys(entry: damaged) { group.apply(.restore(keys)) }
    }
  }
}
