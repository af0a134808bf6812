import KVArguments
import KVBasics
import KVDataCommands
import KVJSON
import KVLiveCopy
import KVRESP
import KVRedisCommands
import KVShardMap
import KVSimulation
import KVStoreRequests
import ShardKV
import Testing

/// The parts of a live copy that need no server. `file-fuzz` damages their input.
struct LiveCopyTests {
  private static func stream(_ lines: String...) -> [UInt8] {
    lines.flatMap { RESPRequest($0.split(separator: " ").map { Array($0.utf8) }).bytes }
  }

  private static func lines(_ step: ChangeBatcher.Step?) -> [String]? {
    step?.writes.map {
      $0.command.map { String(decoding: $0, as: UTF8.self) }.joined(separator: " ")
    }
  }

  @Test(arguments: [
    ("redis://host", "host:6379", false), (" REDISS://[::1]:7000/0\n", "[::1]:7000", true),
    ("valkey://u:p@h:1/", "h:1", false), ("redis+sentinel://a,b:1/m", "a:26379,b:1/m", false),
  ])
  func sourcesAreTakenAsTheyAreTyped(text: String, name: String, usesTLS: Bool) throws {
    let url = try SourceURL(text)
    #expect(url.name == name && url.usesTLS == usesTLS)
  }

  @Test func aPasswordMayHaveAnyCharacterAndIsInNoMessage() throws {
    #expect(try SourceURL("redis://:a@b/c%3A%@h").password == Array("a@b/c:%".utf8))
    for text in [
      "redis://:secret@h/2", "redis://:secret@h?x", "redis://:secret@", "x://secret",
      "redis://u:secret.h:1", "redis://h:1,password=secret", "redis://:p@12345",
    ] {
      let failure = #expect(throws: Failure.self) { try SourceURL(text) }
      #expect(failure?.code == .usage && failure?.message.contains("secret") == false)
    }
  }

  @Test(arguments: [
    ("no redis://u:a=b@c@h", "no redis://u:***@h"), ("no 'redis://u:a'", "no 'redis://u:***'"),
    ("write redis://HOST", "write redis://HOST"),
  ])
  func quotedArgumentsLoseTheirPasswords(message: String, masked: String) {
    #expect(maskingPasswords(in: message, of: ["a@b", "redis://u:a=b@c@h"]) == masked)
  }

  @Test(arguments: [
    ("XADD x MAXLEN = 9 LIMIT 5 1-1 limit 1", "XADD x MAXLEN = 9 1-1 limit 1"),
    ("XADD x LIMIT 5 KEEPREF NOMKSTREAM MINID 0-1 1-1 a b", "XADD x NOMKSTREAM MINID 0-1 1-1 a b"),
    ("XTRIM limit MINID = 1-1 LIMIT 1 LIMIT 2", "XTRIM limit MINID = 1-1"),
  ])
  func trimmingLosesItsLimit(sent: String, applied: String) throws {
    var batcher = ChangeBatcher(from: StreamPosition(offset: 0), isOnlyMaster: true)
    batcher.append(Self.stream(sent))
    #expect(Self.lines(try batcher.next()) == [applied])
  }

  @Test(arguments: [(0, 10), (2, 0), (1, 3)])
  func aRaisedFenceRemembersTheSettings(replicas: Int, lag: Int) {
    let own = [WriteFence.replicasName: replicas, WriteFence.lagName: lag]
    var settings = own
    func fence() -> WriteFence {
      WriteFence(
        replicas: settings[WriteFence.replicasName] ?? -1, lag: settings[WriteFence.lagName] ?? -1)
    }
    for words in fence().raising { settings[words[2]] = Int(words[3]) }
    #expect(fence().wasRaised && settings[WriteFence.lagName] != 0)
    for words in fence().lowering { settings[words[2]] = Int(words[3]) }
    #expect(settings == own)
  }

  @Test func onlyAdministratorsMayChangeTheRecord() {
    let commands = [
      KeyedCommand("DEL", DatabaseNames.liveCopy), KeyedCommand("DEL", [0]),
      KeyedCommand("GET", DatabaseNames.liveCopy),
    ]
    let rights = commands.compactMap(\.self).map { StoreRequest.commands([$0]).right }
    #expect(rights == [.administer, .write, .read])
  }

  @Test func aNativeClientCannotPutTheRecord() throws {
    let layout = try #require(ShardLayout(mapping: .slots, shardCount: 1))
    var settings = LabCluster.Settings(layout: layout)
    settings.groups = [(GroupID(1), 1)]
    let lab = LabCluster(settings)
    try lab.join([GroupID(1)])
    let outcome = try lab.makeClient().outcome(
      of: .write(key: DatabaseNames.liveCopy, .put(value: [1])))
    #expect("\(outcome)".contains("reserved for live copies"))
  }

  @Test func onlyWastedSnapshotsStopACopy() throws {
    var budget = SnapshotBudget()
    let loss = SourceError("closed")
    for time: UInt64 in [0, 0, .max, 0, 0] {
      try budget.note(loss, hadSnapshot: true, followedFor: time)
      try budget.note(loss, hadSnapshot: false, followedFor: 0)
    }
    #expect(throws: SourceError.self) { try budget.note(loss, hadSnapshot: true, followedFor: 0) }
  }

  /// The first command runs for many numbers `#`; each of the others changes the key.
  @Test(arguments: [
    ["APPEND k #", "PEXPIREAT k 9000"], ["RPUSH k #", "LMOVE k k LEFT RIGHT"],
    ["SADD k m#", "SREM k m7"], ["ZADD k #.1 m#", "ZADD k -inf m7"],
    ["HSET k f# #", "HPEXPIREAT k 9000 FIELDS 1 f7"],
    [
      "XADD k #-0 a b", "XGROUP CREATE k g 0", "XREADGROUP GROUP g c STREAMS k >", "XACK k g 7-0",
      "XADD k 18446744073709551615-18446744073709551615 a b",
    ],
  ])
  func pagesGiveTheDigestOfThePayload(lines: [String]) throws {
    var store = ScratchStore()
    func ask(_ words: [[UInt8]]) throws -> RESPReply {
      store.run(try #require(KeyedCommand(words)), now: 1).inVersionTwo
    }
    func run(_ line: String) throws -> RESPReply {
      try ask(line.split(separator: " ").map { Array($0.utf8) })
    }
    for number in 1...600 { _ = try run(lines[0].replacing("#", with: "\(number)")) }
    for line in lines.dropFirst() {
      let before = try PagedDigest.of(Array("k".utf8), at: ask)
      _ = try run(line)
      let whole = try KeyDigest(dump: run("DUMP k"), deadline: run("PEXPIRETIME k"), now: 1)
      #expect(try PagedDigest.of(Array("k".utf8), at: ask) == whole && whole != before)
    }
  }

  @Test(arguments: [1, 7, 41, 1_000]) func aFileMayEndWithAMark(size: Int) throws {
    let mark = String(repeating: "0f", count: 20)
    let content = "REDIS" + mark.dropLast() + "!"
    let bytes = Array("+FULLRESYNC \(mark) 9\r\n\n$EOF:\(mark)\r\n\(content)\(mark)".utf8)
    var (decoder, parts) = (SyncDecoder(), [SyncDecoder.Part]())
    for start in stride(from: 0, to: bytes.count, by: size) {
      parts += try decoder.take(Array(bytes[start..<min(bytes.count, start + size)]))
    }
    #expect(parts.first == .beginsAgain(history: mark, offset: 9) && parts.last == .endOfFile)
    let file = parts.flatMap { part -> [UInt8] in
      if case .file(let piece) = part { piece } else { [] }
    }
    #expect(file == Array(content.utf8))
    #expect(try decoder.take([0x2A]) == [.changes([0x2A])])
  }

  @Test func aTransactionOfTheSourceWaitsForItsEnd() throws {
    var batcher = ChangeBatcher(from: StreamPosition(offset: 100), isOnlyMaster: true)
    let (first, second) = (Self.stream("INCR a", "MULTI", "INCR b"), Self.stream("INCR c", "EXEC"))
    batcher.append(first)
    let step = try batcher.next()
    #expect(Self.lines(step) == ["INCR a"])
    #expect(step?.end.offset == UInt64(100 + Self.stream("INCR a").count))
    #expect(try batcher.next() == nil)
    batcher.append(second)
    let next = try batcher.next()
    #expect(Self.lines(next) == ["INCR b", "INCR c"])
    #expect(next?.end.offset == UInt64(100 + first.count + second.count))
  }

  @Test func anUnknownCommandIsNamedAfterTheWritesBeforeIt() throws {
    var batcher = ChangeBatcher(from: StreamPosition(offset: 0), isOnlyMaster: true)
    batcher.append(Self.stream("INCR a", "SELECT 2", "JSON.SET doc $ 1", "INCR b"))
    #expect(Self.lines(try batcher.next()) == ["INCR a"])
    let failure = #expect(throws: Failure.self) { try batcher.next() }
    #expect(
      failure?.message.hasPrefix("cannot copy JSON.SET of the key \"doc\" in database 2") == true)
  }
}
