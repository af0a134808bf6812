import KVLinks
import KVProxy
import KVRESP
import Testing

@testable import KVRedisProxy

/// Slots that move, nodes that fail, clients that leave. Node 0 has the key `b`, node 2 has `a`.
struct FailureTests {
  private var proxy = ProxyHarness()
  private let client: ConnectionID

  init() { client = proxy.connect() }

  @Test mutating func aMovedSlotIsFollowed() throws {
    proxy.ask(client, "SET a 1", "GET a")
    #expect(try proxy.taken(by: 2).count == 2)
    try proxy.answer(2, "-MOVED 15495 10.0.0.1:7001;")
    // What comes now must not overtake the GET that is still at the old node.
    proxy.ask(client, "DEL a")
    #expect(try proxy.taken(by: 1) == ["SET a 1"])
    try proxy.answer(2, "-MOVED 15495 10.0.0.1:7001;")
    #expect(try proxy.taken(by: 1) == [])
    try proxy.answer(1, "+OK;")
    #expect(try proxy.taken(by: 1) == ["GET a"])
    try proxy.answer(1, "$1;1;")
    #expect(try proxy.taken(by: 1) == ["DEL a"])
    #expect(proxy.text(sent: client) == "+OK;$1;1;")
  }

  @Test mutating func askIsForOneCommand() throws {
    proxy.ask(client, "GET a")
    #expect(try proxy.taken(by: 2).count == 1)
    try proxy.answer(2, "-ASK 15495 10.0.0.1:7001;")
    #expect(try proxy.taken(by: 1) == ["ASKING", "GET a"])
    try proxy.answer(1, "+OK;$1;1;")
    #expect(proxy.text(sent: client) == "$1;1;")
    proxy.ask(client, "GET a")
    #expect(try proxy.taken(by: 2) == ["GET a"])
  }

  @Test mutating func aTransactionFollowsAsAWhole() throws {
    proxy.ask(client, "MULTI", "SET a 1", "EXEC")
    let block = ["MULTI", "SET a 1", "EXEC"]
    #expect(try proxy.taken(by: 2) == block)
    try proxy.answer(2, "+OK;-ASK 15495 10.0.0.1:7001;-EXECABORT Transaction discarded;")
    #expect(try proxy.taken(by: 1) == ["ASKING"] + block)
    try proxy.answer(1, "+OK;+OK;+QUEUED;-MOVED 15495 10.0.0.1:7000;")
    #expect(try proxy.taken(by: 0) == block)
    try proxy.answer(0, "+OK;-OOM no room;-EXECABORT Transaction discarded;")
    #expect(
      proxy.text(sent: client)
        == "+OK;+QUEUED;-EXECABORT Transaction discarded because of: OOM no room;")
  }

  @Test(arguments: ["TRYAGAIN x", "CLUSTERDOWN x", "LOADING x"])
  mutating func whatPassesIsTriedAgainForFiveSeconds(error: String) throws {
    proxy.ask(client, "SET a 1")
    #expect(try proxy.taken(by: 2).count == 1)
    try proxy.answer(2, "-\(error);")
    #expect(try proxy.taken(by: 2) == [])
    proxy.pass(milliseconds: 60)
    #expect(try proxy.taken(by: 2) == ["SET a 1"])
    proxy.pass(milliseconds: 4_000)
    try proxy.answer(2, "-\(error);")
    proxy.pass(milliseconds: 1_500)
    #expect(proxy.text(sent: client) == "")
    #expect(try proxy.taken(by: 2) == ["SET a 1"])
    try proxy.answer(2, "-\(error);")
    #expect(proxy.text(sent: client) == "-\(error);")
  }

  @Test mutating func readsAreRepeatedAndWritesAreNot() throws {
    proxy.ask(client, "GET a", "SET a 1", "GET a")
    #expect(try proxy.taken(by: 2).count == 3)
    proxy.turn(.closed(try proxy.connection(to: 2), reason: "reset"))
    #expect(try proxy.taken(by: 2) == ["GET a"])
    try proxy.answer(2, ":1;")
    #expect(try proxy.taken(by: 2) == ["GET a"])
    try proxy.answer(2, ":2;")
    let text = proxy.text(sent: client)
    #expect(text.hasPrefix(":1;-ERR outcome unknown: "))
    #expect(text.hasSuffix(";:2;"))
  }

  @Test mutating func aSilentNodeGetsNothingMore() throws {
    let other = proxy.connect()
    proxy.ask(client, "SET a 1")
    #expect(try proxy.taken(by: 2) == ["SET a 1"])
    proxy.pass(milliseconds: 300)
    proxy.ask(other, "SET a 2")
    #expect(try proxy.taken(by: 2) == [])
    // It was only busy.
    try proxy.answer(2, "+OK;")
    #expect(try proxy.taken(by: 2) == ["SET a 2"])
    proxy.pass(milliseconds: 300)
    proxy.ask(client, "SET a 3")
    // It has failed, and only what it had been sent may have been carried out.
    proxy.nodes = ProxyHarness.nodes([0...5460, 5461...16_383, nil])
      .replacing("7002@17000 master", with: "7002@17000 master,fail")
    proxy.pass(milliseconds: 300)
    #expect(proxy.text(sent: other).hasPrefix("-ERR outcome unknown"))
    #expect(try proxy.taken(by: 1) == ["SET a 3"])
  }

  @Test mutating func aStoppedNodeIsSentNoCommand() throws {
    proxy.ask(client, "SET a 1")
    // The system accepts the connection, but nobody answers.
    let connection = try proxy.connection(to: 2)
    proxy.turn(.connected(connection))
    #expect(proxy.text(sent: connection) == "*1;$4;PING;")
    proxy.nodes = ProxyHarness.nodes([0...5460, 5461...16_383, nil])
    // Long before the time limit for the PING.
    proxy.pass(milliseconds: 800)
    #expect(proxy.text(sent: connection) == "")
    #expect(try proxy.taken(by: 1) == ["SET a 1"])
  }

  @Test mutating func whatWasNotSentWaitsForTheNextMaster() throws {
    proxy.ask(client, "SET a 1")
    proxy.turn(.closed(try proxy.connection(to: 2), reason: "refused"))
    proxy.nodes = ProxyHarness.nodes([0...5460, 5461...16_383, nil])
    proxy.pass(milliseconds: 200)
    #expect(try proxy.taken(by: 1) == ["SET a 1"])
    try proxy.answer(1, "+OK;")
    #expect(proxy.text(sent: client) == "+OK;")
  }

  @Test mutating func aFailedMasterIsLookedAtUntilItIsReplaced() throws {
    proxy.nodes = proxy.nodes.replacing("7002@17000 master", with: "7002@17000 master,fail")
    proxy.pass(milliseconds: 61_000)
    proxy.nodes = ProxyHarness.nodes([0...5460, 5461...16_383, nil])
    proxy.pass(milliseconds: 1_000)
    proxy.ask(proxy.connect(), "FLUSHALL")
    #expect(try proxy.taken(by: 1) == ["FLUSHALL"])
    #expect(throws: ProxyHarness.NoConnection.self) { try proxy.connection(to: 2) }
  }

  @Test mutating func clientsAreToldWhenNobodyCanBeReached() throws {
    proxy.ask(client, "SET a 1")
    for _ in 0..<150 {
      if let connection = try? proxy.connection(to: 2) {
        proxy.turn(.closed(connection, reason: "refused"))
      }
      proxy.pass(milliseconds: 50)
    }
    #expect(proxy.text(sent: client).hasPrefix("-CLUSTERDOWN the node for these keys"))
  }

  @Test mutating func whoWaitsHasAConnectionThatEndsWithIt() throws {
    let other = proxy.connect()
    proxy.ask(client, "BLPOP a 0", "GET a")
    let blocked = try proxy.connection(to: 2)
    #expect(try proxy.taken(by: 2) == ["BLPOP a 0"])
    proxy.ask(other, "GET a")
    #expect(try proxy.connection(to: 2) != blocked)
    proxy.turn(.finished(client))
    #expect(proxy.closed.isSuperset(of: [client, blocked]))
  }

  @Test mutating func anAnsweredConnectionServesTheNext() throws {
    proxy.ask(client, "BLPOP a 0", "GET b")
    let blocked = try proxy.connection(to: 2)
    #expect(try proxy.taken(by: 2) == ["BLPOP a 0"])
    #expect(throws: (any Error).self) { try proxy.connection(to: 0) }
    try proxy.answer(2, "*2;$1;a;$1;1;")
    #expect(try proxy.taken(by: 0) == ["GET b"])
    proxy.ask(proxy.connect(), "BLPOP a 0")
    #expect(try proxy.connection(to: 2) == blocked)
    #expect(try proxy.taken(by: 2) == ["BLPOP a 0"])
    proxy.pass(milliseconds: 120_000)
    #expect(!proxy.closed.contains(blocked))
  }

  @Test mutating func watchedKeysHaveAConnectionUntilExec() throws {
    proxy.ask(client, "WATCH a", "GET a", "MULTI", "SET a 2", "EXEC")
    let own = try proxy.connection(to: 2)
    #expect(try proxy.taken(by: 2) == ["WATCH a"])
    try proxy.answer(2, "+OK;")
    // GET goes by the connection that all share, but not before the key is watched.
    #expect(try proxy.connection(to: 2) != own)
    #expect(try proxy.taken(by: 2) == ["GET a"])
    try proxy.answer(2, "$1;1;")
    #expect(proxy.text(sent: own) == "*1;$5;MULTI;*3;$3;SET;$1;a;$1;2;*1;$4;EXEC;")
    proxy.turn(.received(own, Array("+OK\r\n+QUEUED\r\n*-1\r\n".utf8)))
    #expect(proxy.text(sent: client) == "+OK;$1;1;+OK;+QUEUED;*-1;")
  }

  @Test mutating func aLostWatchCountsAsAChange() throws {
    proxy.ask(client, "WATCH a")
    #expect(try proxy.taken(by: 2) == ["WATCH a"])
    try proxy.answer(2, "+OK;")
    proxy.turn(.closed(try proxy.connection(to: 2), reason: "reset"))
    proxy.ask(client, "MULTI", "SET a 2", "EXEC", "MULTI", "EXEC")
    #expect(proxy.text(sent: client) == "+OK;+OK;+QUEUED;*-1;+OK;*0;")
  }

  @Test mutating func aNodeThatAnswersNonsenseIsLeft() throws {
    proxy.ask(client, "SET a 1")
    #expect(try proxy.taken(by: 2).count == 1)
    let connection = try proxy.connection(to: 2)
    try proxy.answer(2, "HTTP/1.1 400 Bad Request;")
    #expect(proxy.closed.contains(connection))
    #expect(proxy.text(sent: client).hasPrefix("-ERR outcome unknown"))
  }

  @Test mutating func reportsTellWhatBecameOfRequests() throws {
    proxy.ask(client, "GET a", "GET a")
    #expect(try proxy.taken(by: 2).count == 2)
    try proxy.answer(2, "$1;1;-ERR x;")
    proxy.turn(.closed(try proxy.connection(to: 2), reason: "idle"))
    proxy.ask(proxy.connect(), "GET a")
    #expect(try proxy.taken(by: 2).count == 1)
    proxy.turn(.closed(try proxy.connection(to: 2), reason: "reset"))
    let report = proxy.worker.report()
    let counts = report.backends[2].counts
    #expect(report.clients == 2 && report.requests == 1)
    #expect(counts.responses == [200: 1, 500: 1])
    #expect(counts.failures == [.closed: 1] && counts.retries == [.closed: 1])
    #expect(counts.connections == 1 && counts.connectionsOpened == 3)
  }

  @Test mutating func aReadOfUnknownOutcomeIsRepeated() throws {
    proxy.ask(client, "INCR a", "GET a")
    #expect(try proxy.taken(by: 2) == ["INCR a", "GET a"])
    try proxy.answer(2, "-ERR outcome unknown: x;-ERR outcome unknown: x;")
    proxy.pass(milliseconds: 60)
    #expect(try proxy.taken(by: 2) == ["GET a"])
    try proxy.answer(2, "$1;1;")
    #expect(proxy.text(sent: client) == "-ERR outcome unknown: x;$1;1;")
  }

  @Test mutating func aSilentNodeWithoutSlotsIsLeft() throws {
    proxy.ask(client, "GET a")
    #expect(try proxy.taken(by: 2) == ["GET a"])
    proxy.nodes = ProxyHarness.nodes([0...5460, 5461...16_383, nil])
    proxy.pass(milliseconds: 2_000)
    #expect(try proxy.taken(by: 1) == ["GET a"])
  }

  @Test mutating func redirectionsAreCounted() throws {
    proxy.ask(proxy.connect(), "GET a")
    #expect(try proxy.taken(by: 2).count == 1)
    try proxy.answer(2, "-ASK 15495 10.0.0.1:7001;")
    #expect(try proxy.taken(by: 1).count == 2)
    try proxy.answer(1, "+OK;-TRYAGAIN x;")
    let counts = proxy.worker.report().redirects
    #expect(counts.count == 7 && counts[.ask] == 1 && counts[.tryagain] == 1 && counts[.moved] == 0)
  }

  @Test mutating func aClientThatLeavesIsForgotten() throws {
    let other = proxy.connect()
    proxy.ask(client, "GET a")
    proxy.ask(other, "GET a")
    proxy.turn(.closed(client, reason: "reset"))
    _ = proxy.connect()
    #expect(try proxy.taken(by: 2).count == 2)
    try proxy.answer(2, ":1;:2;")
    #expect(proxy.text(sent: other) == ":2;")
    #expect(proxy.worker.pendingBytes == 0)
  }

  @Test mutating func aDrainedWorkerEndsClientsThatAreQuiet() throws {
    let (busy, blocked, idle) = (proxy.connect(), proxy.connect(), proxy.connect())
    proxy.ask(blocked, "BLPOP a 0")
    #expect(try proxy.taken(by: 2) == ["BLPOP a 0"])
    proxy.turn([.drain])
    for _ in 0..<10 {
      proxy.ask(busy, "GET b")
      #expect(try proxy.taken(by: 0) == ["GET b"])
      try proxy.answer(0, ":1;")
      proxy.pass(milliseconds: 1_000)
    }
    #expect(proxy.text(sent: busy) == String(repeating: ":1;", count: 10))
    #expect(proxy.closed.contains(idle))
    #expect(!proxy.closed.contains(busy) && !proxy.closed.contains(blocked))
    proxy.pass(milliseconds: 8_000)
    #expect(proxy.closed.contains(busy) && !proxy.closed.contains(blocked))
    proxy.turn([.hurry])
    #expect(proxy.closed.contains(blocked))
  }

  /// What is under way is still answered.
  @Test mutating func aWorkerInAHurryEndsClientsBetweenTheirRequests() throws {
    let (busy, idle) = (proxy.connect(), proxy.connect())
    proxy.ask(busy, "GET a")
    proxy.turn([.drain, .hurry])
    #expect(proxy.closed.contains(idle) && !proxy.closed.contains(busy))
    #expect(try proxy.taken(by: 2).count == 1)
    try proxy.answer(2, ":1;")
    #expect(proxy.text(sent: busy) == ":1;")
    #expect(proxy.closed.contains(busy))
  }

  /// Neither node has both keys.
  @Test mutating func aHalfMovedSlotIsAskedForEachKey() throws {
    proxy.ask(client, "MGET {a}1 {a}2 b", "MSET {a}1 x {a}2 y")
    #expect(try proxy.taken(by: 2) == ["MGET {a}1 {a}2", "MSET {a}1 x {a}2 y"])
    #expect(try proxy.taken(by: 0) == ["MGET b"])
    try proxy.answer(0, "*1;$1;B;")
    try proxy.answer(2, "-TRYAGAIN x;-TRYAGAIN x;")
    #expect(try proxy.taken(by: 2) == ["MGET {a}1", "MGET {a}2"])
    try proxy.answer(2, "-ASK 15495 10.0.0.1:7001;*1;$1;2;")
    #expect(try proxy.taken(by: 1) == ["ASKING", "MGET {a}1"])
    try proxy.answer(1, "+OK;*1;$1;1;")
    #expect(proxy.text(sent: client) == "*3;$1;1;$1;2;$1;B;")
    // What came behind it was refused, too, and is tried again as a whole first.
    #expect(try proxy.taken(by: 2) == ["MSET {a}1 x {a}2 y"])
    try proxy.answer(2, "-TRYAGAIN x;")
    #expect(try proxy.taken(by: 2) == ["MSET {a}1 x", "MSET {a}2 y"])
    try proxy.answer(2, "+OK;+OK;")
    #expect(proxy.text(sent: client) == "+OK;")
  }
}
