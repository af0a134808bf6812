import KVBasics
import KVJSON
import KVKeyspace
import KVRESP
import KVRedisCommands
import KVSessions
import KVShardCommands
import KVShardMap
import KVStoreRequests
import ShardKV
import Testing

@testable import KVNodeFixtures
@testable import KVRedisPort
@testable import KVShardService

/// Work for Redis clients between nodes, as bytes, and commands that are cut for several shards.
struct RemoteWorkTests {
  @Test func refusalsOfReleasedGroupsGetTheAdviceToUpgrade() {
    let (old, new) = (CommandError.crossSlot, CommandError.crossShard)
    let other = CommandOutcome.reply(.error(CommandError.wrongType.text))
    #expect(
      StoreResult.commands([other, .reply(.error(old.text))]).withAdviceToUpgrade
        == .commands([other, .reply(.error(new.text))]))
    #expect(
      StoreResult.multiExec(.result(.failed(old))).withAdviceToUpgrade
        == .multiExec(.result(.failed(new))))
  }

  private static func command(_ line: String) throws -> KeyedCommand {
    try #require(
      KeyedCommand(line.split(separator: " ").map { Array($0.utf8) }))
  }

  private static var works: [StoreRequest] {
    get throws {
      [
        .commands([try command("SET a 1 PX 100"), try command("MGET a b")]),
        .multiExec(
          Transaction(
            conditions: [.init(key: [1], revision: 7), .init(key: [2], revision: nil)],
            commands: [try command("INCR n")])),
        .versions([[], [0, 255]]),
        .keyspace(KeyspaceQuestion(topic: .count, shards: 0..<4)),
        .keyspace(KeyspaceQuestion(topic: .matching([42]), shards: 1..<2)),
        .keyspace(
          KeyspaceQuestion(topic: .scan(after: [7], looks: 10, pattern: nil), shards: 0..<64)),
        .keyspace(
          KeyspaceQuestion(topic: .scan(after: nil, looks: 1, pattern: []), shards: 3..<3)),
        .keyspace(KeyspaceQuestion(topic: .anyKey, shards: 0..<1)),
        .keyspace(KeyspaceQuestion(topic: .flush, shards: 0..<4_096)),
        .backup(BackupQuestion(ticket: 7)),
        .backup(BackupQuestion(ticket: .max, after: [1, 2], since: 0)),
        .keyspace(KeyspaceQuestion(topic: .restoreTicket, shards: 3..<4)),
        .keyspace(
          KeyspaceQuestion(
            topic: .supply(for: try command("BLPOP l 0").arguments), shards: 3..<4)),
        .restore(try RestoredKeys(entry: restored)),
        .keyspace(KeyspaceQuestion(topic: .census(withFields: false), shards: 3..<3)),
        .keyspace(KeyspaceQuestion(topic: .census(withFields: true), shards: 3..<3)),
        .keyspace(KeyspaceQuestion(topic: .shared(.changes(after: .max)), shards: 0..<1)),
        .keyspace(KeyspaceQuestion(topic: .shared(.library(function: [102])), shards: 0..<1)),
        .keyspace(KeyspaceQuestion(topic: .shared(.merge(.init(latest: 7))), shards: 0..<1)),
        .observe(try groupRead(expecting: nil)), .observe(try groupRead(expecting: witness)),
      ]
    }
  }

  private static let witness = Witness(leadership: .max, configuration: ConfigNumber(3), marks: [8])

  private static func groupRead(expecting witness: Witness?) throws -> GroupRead {
    var question = GroupRead()
    (question.keys, question.expected) = ([[97]], witness)
    if witness == nil { (question.commands, question.shown) = ([try command("GET a")], [[97]]) }
    return question
  }

  private static let ticket = RestoreTicket(
    session: SessionID(issued: 1_763_697_600_000, nonce: .max), changes: 1 << 40, keys: 9)

  private static var restored: [UInt8] {
    var keys = RestoredKeys.Builder()
    keys.add(key: [1], value: [2, 3], version: 1, deadline: 1_763_697_600_000)
    keys.add(key: [], value: [], version: 300, deadline: 0)
    return keys.entry(ticket, number: 7, first: 5, isReplacing: true)
  }

  private static let results: [StoreResult] = [
    .restore(.ticket(ticket)), .restore(.expired), .restore(.elsewhere),
    .restore(.done(RestoreCounts(stored: 500, expired: 1))),
    .commands([
      .reply(.null), .reply(.ok), .reply(.integer(-1)), .reply(.error("ERR no")), .wrongGroup,
      .notReady, .later, .reply(.array([.bulk([1, 0]), .null, .bulk([])])),
      .reply(.map([.init(.bulk("matches"), .array([])), .init(.bulk("len"), .integer(3))])),
    ]),
    .multiExec(.result(.applied([.ok, .null]))), .multiExec(.result(.changed)),
    .multiExec(.result(.failed(CommandError("ERR why")))), .multiExec(.wrongGroup),
    .multiExec(.notReady), .versions([nil, 3]), .count(9), .keys(nil), .keys([[], [1]]),
    .scanned([[5]], next: ScanPlace(shard: 3, after: [9])),
    .scanned([], next: ScanPlace(shard: 4, after: nil)),
    .scanned([], next: nil), .ok, .elsewhere, .backup(.lost), .backup(.busy),
    .backup(.piece(piece)), .prepared(.busy), .observed(.unchanged), .observed(.tooLong),
    .observed(.seen(.init(serial: 0, holds: true, replies: [.null], shown: []), witness)),
    .changes(KeyChanges(keys: [[1]], next: ChangeCursor(leadership: 7, position: 300))),
    .census([.init(number: 3, keys: 5, withDeadline: 2, meanLifeMilliseconds: 900)]),
    .census([.init(number: 3, keys: 5, withDeadline: 2, withFieldDeadlines: 1)]),
  ]

  private static let piece = {
    var piece = BackupPiece(
      group: GroupID(4), identity: GroupIdentity(rawValue: 2), logIndex: 9, clock: 1_000,
      changes: 1 << 40)
    (piece.isBusy, piece.isOfLeader) = (true, true)
    (piece.records, piece.entries, piece.bytes, piece.next) = ([1, 2, 3], 1, 2, [])
    return piece
  }()

  @Test func isReadAsItWasWritten() throws {
    for work in try Self.works { #expect(try StoreRequest(encoded: work.encoded()) == work) }
    for result in Self.results {
      #expect(try StoreResult(encoded: result.encoded()) == result)
    }
  }

  /// Whatever stands there, it is read or refused.
  @Test func damagedBytesAreRefusedOrRead() throws {
    var samples = try Self.works.map { $0.encoded() }
    samples += Self.results.map { $0.encoded() }
    for bytes in samples {
      for length in bytes.indices {
        _ = try? StoreRequest(encoded: Array(bytes[..<length]))
        _ = try? StoreResult(encoded: Array(bytes[..<length]))
      }
      for bit in 0..<bytes.count * 8 {
        var damaged = bytes
        damaged[bit / 8] ^= 1 << UInt8(bit % 8)
        _ = try? StoreRequest(encoded: damaged)
        _ = try? StoreResult(encoded: damaged)
      }
    }
  }

  @Test func commandsOnSeveralShardsAreCutAndJoined() throws {
    let layout = try #require(ShardLayout(mapping: .firstByte, shardCount: 3))
    func spread(_ line: String) throws -> SpreadCommand? {
      SpreadCommand(try Self.command(line), layout: layout)
    }
    func texts(_ spread: SpreadCommand) -> [String] {
      spread.parts.map {
        $0.arguments.map { String(decoding: $0, as: UTF8.self) }.joined(separator: " ")
      }
    }
    // The first bytes modulo 3: a 1, b 2, c 0, d 1.
    let get = try #require(try spread("MGET a b c d a"))
    #expect(texts(get) == ["MGET c", "MGET a d a", "MGET b"])
    let parts: [RESPReply] = [
      .array([.bulk("C")]), .array([.bulk("A"), .null, .bulk("A")]), .array([.bulk("B")]),
    ]
    #expect(
      get.join(parts) == .array([.bulk("A"), .bulk("B"), .bulk("C"), .null, .bulk("A")]))
    let set = try #require(try spread("MSET a 1 b 2 d 3"))
    #expect(texts(set) == ["MSET a 1 d 3", "MSET b 2"])
    #expect(set.join([.ok, .ok]) == .ok)
    #expect(set.join([.ok, .error("ERR x")]) == .error("ERR x"))
    let count = try #require(try spread("EXISTS a a c"))
    #expect(count.join([.integer(1), .integer(2)]) == .integer(3))
    for line in ["MSETNX a 1 b 2", "RENAME a b", "COPY a b", "LCS a b", "GET a"] {
      #expect(try spread(line) == nil)
    }
  }
}
