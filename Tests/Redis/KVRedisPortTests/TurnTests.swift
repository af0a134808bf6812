import KVLinks
import Testing

@testable import KVNodeFixtures

/// Each request of a pipeline takes effect after those before it, however long they take.
struct TurnTests {
  private static let invalidation = ">2;$10;invalidate;*1;$1;k;"

  private var leader: UpgradedLeader
  private let one: ConnectionID
  private let other: ConnectionID

  init() throws {
    leader = try UpgradedLeader.make(isProxy: true)
    (one, other) = (leader.seat.table.redis(1), leader.seat.table.redis(2))
  }

  /// Sends requests while the other replicas confirm nothing, and returns the answers so far.
  private mutating func send(_ lines: String, _ client: ConnectionID) -> String {
    leader.seat.ask(lines, on: client).replacing("\r\n", with: ";")
  }

  @Test(arguments: ["GET k", "MULTI\r\nGET k\r\nEXEC"])
  mutating func aKeyThatIsReadBehindAPopIsTracked(read: String) throws {
    _ = try leader.ask("HELLO 3\r\nCLIENT TRACKING on\r\nBLPOP jobs 0\r\n\(read)", one)
    _ = try leader.ask("SET k 2", other)
    _ = try leader.ask("RPUSH jobs a", other)
    #expect(leader.text(one).hasSuffix("$1;2;"))
    _ = try leader.ask("SET k 3", other)
    #expect(leader.text(one) == Self.invalidation)
  }

  @Test mutating func aStreamThatChangesDuringTheWaitStaysTracked() throws {
    _ = try leader.ask("HELLO 3\r\nCLIENT TRACKING on\r\nXREAD BLOCK 0 STREAMS k 5", one)
    _ = try leader.ask("XADD k 1 a 1", other)
    #expect(leader.text(one) == Self.invalidation)
    _ = try leader.ask("XADD k 6 a 1", other)
    #expect(leader.text(one).contains("6-0"))
    _ = try leader.ask("XADD k 7 a 1", other)
    #expect(leader.text(one) == Self.invalidation)
  }

  @Test(arguments: ["BLPOP jobs 0", "RPUSH jobs a"], ["TIME", "MULTI\r\nTIME\r\nEXEC"])
  mutating func theTimeIsThatOfItsTurn(first: String, time: String) throws {
    _ = send("\(first)\r\n\(time)", one)
    leader.seat.table.pass(milliseconds: 100)
    let earliest = leader.seat.table.now.wall
    _ = try leader.ask("RPUSH jobs a", other)
    let words = leader.text(one).split(separator: ";").suffix(3).compactMap { UInt64($0) }
    #expect(words.count == 2 && words[0] * 1_000 + words[1] / 1_000 >= earliest)
  }

  @Test(arguments: ["CLIENT PAUSE 60000", "MULTI\r\nCLIENT PAUSE 60000 WRITE\r\nEXEC"])
  mutating func aPauseDoesNotHoldTheWriteBeforeIt(pause: String) throws {
    let answers = try leader.ask("INCR k\r\n\(pause)\r\nINCR k", one)
    #expect(answers.hasPrefix(":1;+OK;") && answers.hasSuffix("+OK;"))
  }

  @Test(arguments: [
    ("CLIENT SETNAME late", "name=late"), ("HELLO 3", "resp=3"), ("CLIENT NO-TOUCH on", "flags=T"),
    ("CLIENT TRACKING on", "flags=t"), ("MONITOR", "flags=O"), ("CLIENT NO-EVICT on", "flags=e"),
    ("CLIENT SETINFO lib-name late", "lib-name=late"),
  ])
  mutating func theConnectionChangesAfterTheWrite(command: String, shown: String) throws {
    #expect(send("SET k v\r\n\(command)", one) == "")
    #expect(!send("CLIENT LIST", other).contains(shown))
    try leader.settle()
    #expect(send("CLIENT LIST", other).contains(shown))
  }

  @Test mutating func aMessageFollowsTheWriteBeforeIt() throws {
    _ = try leader.ask("SUBSCRIBE news", other)
    _ = send("SET k v\r\nMULTI\r\nPUBLISH news done\r\nEXEC", one)
    #expect(leader.text(other) == "")
    try leader.settle()
    #expect(leader.text(other).hasSuffix("done;"))
  }

  @Test mutating func aResetKeepsTheInvalidationsOfEarlierReads() throws {
    _ = try leader.ask("HELLO 3\r\nCLIENT TRACKING on\r\nGET k", one)
    #expect(try leader.ask("SET k v\r\nRESET", one) == "+OK;\(Self.invalidation)+RESET;")
  }

  @Test mutating func statisticsCountTheCommandsBeforeThem() throws {
    let answers = try leader.ask("GET k\r\nCONFIG RESETSTAT\r\nSET k v\r\nINFO commandstats", one)
    #expect(answers.contains("cmdstat_set:calls=1,") && !answers.contains("cmdstat_get"))
  }

  @Test mutating func commandsThatConcernOnlyLaterOnesShareTheirEntry() throws {
    let last = leader.seat.table.node.raft.lastIndex.rawValue
    _ = send("SET k 1\r\nPING\r\nSELECT 1\r\nCLIENT REPLY SKIP\r\nSET k 2\r\nSET k 3", one)
    try leader.seat.acknowledge(last + 1, term: leader.seat.table.node.raft.term.rawValue)
    #expect(leader.text(one) == "+OK;+PONG;+OK;+OK;")
  }
}
