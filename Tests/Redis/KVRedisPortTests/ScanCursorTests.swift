import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVStoreRequests
import ShardKV
import Testing

@testable import KVNode
@testable import KVNodeFixtures
@testable import KVRedisPort

/// SCAN whose calls reach different nodes, and cursors that were long not used.
struct ScanCursorTests {
  private static let names = (0..<60).map { "key:\($0)" }

  private static func commands(_ lines: [String]) throws -> ShardCommand {
    let commands = try lines.map { line in
      try #require(KeyedCommand(line.split(separator: " ").map { Array($0.utf8) }))
    }
    return .commands(KeyedCommands(commands))
  }

  /// A replica that has all keys.
  private static func seat() throws -> Seat {
    var seat = try Seat()
    let entries = [
      Seat.entry(1, 1, try Seat.adopt(1)),
      Seat.entry(2, 1, try commands(names.map { "SET \($0) 1" })),
    ]
    seat.table.take([try seat.mail(4, term: 1, Seat.append(entries, commit: 2))])
    return seat
  }

  private static func scan(
    _ cursor: String, _ seat: inout Seat, _ number: UInt64
  ) throws -> (next: String, keys: [String]) {
    let client = seat.table.redis(number)
    let lines = seat.ask("SCAN \(cursor) COUNT 7", on: client).split(separator: "\r\n")
    let words = lines.filter { !"*$".contains($0.first ?? "*") }.map(String.init)
    return (try #require(words.first), Array(words.dropFirst()))
  }

  @Test func anyNodeGoesOnWhereAnotherStopped() throws {
    var one = try Self.seat()
    var other = try Self.seat()
    var found: [String] = []
    var (cursor, rounds): (String, UInt64) = ("0", 0)
    repeat {
      let part =
        rounds % 2 == 0
        ? try Self.scan(cursor, &one, rounds) : try Self.scan(cursor, &other, rounds)
      cursor = part.next
      found += part.keys
      rounds += 1
    } while cursor != "0" && rounds < 50
    #expect(found.sorted() == Self.names.sorted())
  }

  /// The key to go on with is gone: who remembers it goes on, and others do not begin anew.
  @Test func lostPlaceIsAnError() throws {
    var one = try Self.seat()
    var other = try Self.seat()
    let (cursor, seen) = try Self.scan("0", &one, 1)
    let deletion = Seat.entry(
      3, 1, try Self.commands(Self.names.filter { !seen.contains($0) }.map { "DEL \($0)" }))
    let news = Seat.append([deletion], after: Seat.id(2, 1), commit: 3)
    one.table.take([try one.mail(4, term: 1, news)])
    other.table.take([try other.mail(4, term: 1, news)])
    #expect(try Self.scan(cursor, &one, 2) == ("0", []))
    let client = other.table.redis(2)
    let answer = other.ask("SCAN \(cursor)", on: client)
    #expect(answer.hasPrefix("-ERR this cursor is no longer known"))
  }

  @Test func questionsAndAnswersAreReadAsTheyWereWritten() throws {
    let topic = KeyspaceQuestion.Topic.scanFrom(cursor: 1 << 51 | 3, looks: 10, pattern: [42])
    let work = StoreRequest.keyspace(KeyspaceQuestion(topic: topic, shards: 3..<64))
    #expect(try StoreRequest(encoded: work.encoded()) == work)
    for result in [.scannedFrom([[5]], next: 9 << 12), .scannedFrom([], next: nil), .cursorLost]
      as [StoreResult]
    {
      #expect(try StoreResult(encoded: result.encoded()) == result)
    }
  }

  @Test func cursorsOfTheReleasedVersionBeginTheirShard() {
    let cursor: UInt64 = 1 << 52 | 77 << 12 | 3
    #expect(ScanCursors.isBeginning(cursor) && ScanCursors.shard(of: cursor) == 3)
    #expect(ScanCursors.isBeginning(3) && ScanCursors.shard(of: 3) == 3)
    let own = ScanCursors().cursor(shard: 4_095, key: [1, 2])
    #expect(!ScanCursors.isBeginning(own) && ScanCursors.shard(of: own) == 4_095 && own < 1 << 52)
  }

  @Test func placesAreRememberedWithinALimitOfBytes() {
    var cursors = ScanCursors()
    let count = UInt64(ScanCursors.keptBytesMax / 1_000)
    for cursor in 1...2 * count {
      cursors.remember([UInt8](repeating: 7, count: 1_000), of: cursor)
    }
    #expect(cursors.key(of: 1) == nil && cursors.key(of: 2 * count) != nil)
    let kept = (1...2 * count).count { cursors.key(of: $0) != nil }
    #expect(kept > count / 2 && kept * 1_000 <= ScanCursors.keptBytesMax)
  }

  /// Two keys with the same hash: none between them is left out.
  @Test func firstOfTwoKeysOfOneCursorIsKept() {
    var cursors = ScanCursors()
    for key: [UInt8] in [[5], [3], [4]] { cursors.remember(key, of: 9) }
    #expect(cursors.key(of: 9) == [3])
  }

  /// What a leader of the released version is asked leaves the key itself to be found.
  @Test(arguments: [[7, 0], [7], [0], [7, 255]] as [[UInt8]])
  func boundIsBelowItsKey(key: [UInt8]) throws {
    let bound = try #require(ScanCursors.below(key))
    #expect(bound.lexicographicallyPrecedes(key))
    #expect(ScanCursors.below([]) == nil)
  }
}
