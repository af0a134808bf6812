import KVBasics
import KVDataCommands
import KVRDB
import KVRESP
import KVRedisCommands
import ShardKV
import Testing

@testable import KVKeyFiles

/// Collections and databases in the files that `import` reads.
struct ImportCommandTests {
  private static let now = ImportTests.now
  private static let soon = now + 60_000

  private static func text(_ text: String) -> [UInt8] { Array(text.utf8) }

  private static func items(_ lines: [String]) throws(ImportError) -> [ImportItem] {
    var parser = ImportParser(format: .resp, now: now)
    return try ImportTests().items(text(lines.joined(separator: "\r\n")), &parser, piece: 50)
  }

  /// What a client with a store that has carried out these items gets.
  private static func answers(_ items: [ImportItem], to questions: [String]) -> [RESPReply?] {
    var store = ScratchStore()
    for command in items.map(\.command) { _ = store.run(command, now: UInt64(now)) }
    return questions.map { line in
      KeyedCommand(line.split(separator: " ").map { text(String($0)) }).map {
        store.run($0, now: UInt64(now))
      }
    }
  }

  private static let collections: [RDBValue] = [
    .list([text("a"), [0xFF], text("a")]), .set([text("x")]),
    .hash([.init(text("f"), [])]), .sortedSet([.init(text("m"), -0.5)]),
    .stream(
      {
        var stream = RDBStream()
        stream.entries = [.init(.init(5, 1), [text("f"), text("v")])]
        (stream.last, stream.added) = (.init(5, 1), 1)
        return stream
      }()),
  ]

  @Test(arguments: DumpFormat.allCases)
  func exportedCollectionsAreImported(format: DumpFormat) throws {
    let entries = Self.collections.enumerated().map { place, value in
      StoredKey(
        key: DatabaseNames.prefix(place) + [UInt8(place)],
        expiresAt: place % 2 == 0 ? Self.soon : nil, collection: value)
    }
    let items = try ImportTests().items(format.bytes(entries), format: format)
    #expect(items.map { Array($0.command.arguments) } == entries.map(DumpFormat.command))
  }

  @Test func exportedCommandsSelectTheDatabaseOfEachKey() {
    let names = ["\0db3\0a", "\0db3\0b", "c", "\0db03\0d", "\0db12\0e"]
    let entries = names.map { StoredKey(key: Array($0.utf8), value: [0x76]) }
    let words = String(decoding: DumpFormat.resp.bytes(entries), as: UTF8.self)
      .split(separator: "\r\n").filter { !$0.hasPrefix("*") && !$0.hasPrefix("$") }
    #expect(
      words.joined(separator: " ")
        == "SELECT 3 SET a v SET b v SELECT 0 SET c v SET \0db03\0d v SELECT 12 SET e v SELECT 0")
  }

  @Test func exportedLibrariesAreImported() throws {
    let libraries = ["#!lua name=a\nreturn", "#!lua name=b\r\nreturn"].map { Array($0.utf8) }
    var parser = ImportParser(format: nil, now: ImportTests.now)
    let file = try #require(DumpFormat.resp.bytes(libraries: libraries))
    #expect(try ImportTests().items(file, &parser).isEmpty)
    #expect(parser.libraries == libraries)
    #expect(DumpFormat.jsonl.bytes(libraries: libraries) == nil)
    #expect(ImportTests().mistake("FUNCTION LOAD\r\n", format: .resp).contains("needs the code"))
  }

  private static let file = [
    "RPUSH l a b", "SADD over x", "HSET h f 1", "RPUSH l c", "ZADD z 2 m", "XADD x 1-1 f v",
    "XGROUP CREATE x g 0", "PEXPIREAT l \(soon)", "EXPIREAT over 1", "HMSET h g 2",
    "SELECT 3", "LPUSH l d", "SELECT 0", "SADD s a", "DEL s", "SADD s b",
  ]
  private static let questions = [
    "LRANGE l 0 -1", "PEXPIRETIME l", "EXISTS over", "HGET h g", "ZSCORE z m", "XLEN x",
    "XINFO GROUPS x", "SMEMBERS s",
  ]

  /// Other tools write several commands for a collection.
  @Test func collectionsAreBuiltFromTheirCommands() throws {
    let items = try Self.items(Self.file)
    let once = Self.answers(items, to: Self.questions)
    #expect(
      once.prefix(6) == [
        .array(["a", "b", "c"].map { .bulk($0) }), .integer(Self.soon), .integer(0), .bulk("2"),
        .double(2), .integer(1),
      ])
    #expect(once.last == .set([.bulk("b")]))
    // An import that was interrupted is repeated.
    #expect(Self.answers(items + items, to: Self.questions) == once)
    #expect(items.contains { $0.command.keys.first == DatabaseNames.prefix(3) + Self.text("l") })
  }

  /// A second copy of an RPUSH would add its elements again.
  @Test func whatCannotBeRepeatedIsRefused() throws {
    let others = (0..<40).map { "SET other\($0) 1" }
    let error = #expect(throws: ImportError.self) {
      try Self.items(["RPUSH l a"] + others + ["RPUSH l b"])
    }
    #expect(error?.place == "command 42" && error?.reason.contains("an RDB file") == true)
    let items = try Self.items(["SADD s a"] + others + ["SADD s b"])
    #expect(items.last.map { Array($0.command.arguments) } == ["SADD", "s", "b"].map(Self.text))
    #expect(throws: ImportError.self) { try Self.items(["SELECT 16"]) }
  }

  @Test func anExpiredHashOfManyPartsLeavesNothing() throws {
    let value = "$1000000\r\n" + String(repeating: "v", count: 1_000_000) + "\r\n"
    let fields = (0..<5).map { "*4\r\n$5\r\nHMSET\r\n$1\r\nh\r\n$1\r\n\($0)\r\n" + value }
    let file = Self.text(fields.joined() + "PEXPIREAT h 1")
    let items = try ImportTests().items(file, piece: 256 << 10)
    #expect(items.first?.storesKey == true)
    #expect(Self.answers(items, to: ["EXISTS h"]) == [.integer(0)])
  }

  @Test(arguments: [0, 40])
  func fieldsKeepTheirDeadlines(between: Int) throws {
    let first = ["HMSET h a 1", "HPEXPIREAT h 1 FIELDS 1 a", "HMSET h b 1 c 1 d 1"]
    let last = [
      "HPEXPIREAT h \(Self.soon) FIELDS 2 b c", "HPERSIST h FIELDS 1 c",
      "HPEXPIREAT h 1 FIELDS 1 d",
      "HSETEX h PXAT \(Self.soon) FIELDS 1 e 1", "HSETEX over PXAT 1 FIELDS 1 a 1",
      "PEXPIREAT over \(Self.soon)",
    ]
    let items = try Self.items(first + (0..<between).map { "SET other\($0) 1" } + last)
    let wanted = [-2, Self.soon, -1, -2, Self.soon].map { RESPReply.integer($0) }
    #expect(Self.answers(items, to: ["HPEXPIRETIME h FIELDS 5 a b c d e"]) == [.array(wanted)])
    #expect(!items.contains { $0.command.keys.first == Self.text("over") })
  }

  @Test func aRestoredListIsNotReplacedByItsNextElement() {
    let list = DumpFormat.resp.bytes([StoredKey(key: [0x6C], collection: Self.collections[0])])
    #expect(throws: ImportError.self) { try ImportTests().items(list + Self.text("RPUSH l a")) }
  }

  @Test(arguments: ["MULTI", "INCR a", "LPOP l", "rpush l a", "DEL a b"])
  func aLogOfChangesIsRefusedBeforeItsFirstKey(change: String) throws {
    var parser = ImportParser(format: nil, now: Self.now)
    let keys = (0..<40).map { "SET other\($0) 1\r\n" }.joined()
    parser.append(Self.text("*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n" + keys), isLast: false)
    #expect(try parser.next() == nil)
    parser.append(Self.text(change + "\r\n"), isLast: true)
    let error = #expect(throws: ImportError.self) { try parser.next() }
    #expect(error?.reason.hasSuffix(AppendOnlyLog.advice) == true)
  }

  /// Two databases can have keys with the same name.
  @Test func linesNameTheirDatabase() throws {
    let lines = (0..<2).map { #"{"db":\#($0),"key":"a","ttl":-1,"type":"string","value":"x"}"# }
    let items = try ImportTests().items(Self.text(lines.joined(separator: "\n")))
    #expect(
      items.map(\.command.keys.first) == [Self.text("a"), DatabaseNames.prefix(1) + Self.text("a")])
    #expect(
      ImportTests().mistake(#"{"db":16,"key":"a","value":"x"}"#)
        == "line 1: there is no database 16: the last is 15")
  }
}
