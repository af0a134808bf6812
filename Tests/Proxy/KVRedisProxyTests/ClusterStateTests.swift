import KVBalancing
import KVLinks
import KVProxy
import KVRESP
import Testing

@testable import KVRedisProxy

/// What one node says of itself is not what is true of the cluster. The channel `x` is of node 2,
/// as the key `a` is.
struct ClusterStateTests {
  private var proxy = ProxyHarness()
  private var client: ConnectionID

  init() { client = proxy.connect() }

  private func message(_ words: String...) -> [UInt8] {
    RESPRequest(words.map { Array($0.utf8) }).bytes
  }

  private func confirmation(_ word: String, _ name: String) -> [UInt8] {
    Array("*3\r\n$\(word.count)\r\n\(word)\r\n$\(name.count)\r\n\(name)\r\n:1\r\n".utf8)
  }

  @Test mutating func subscribersAndPublishersOfAChannelMeet() throws {
    let other = proxy.connect()
    proxy.ask(client, "SUBSCRIBE x", "PING")
    let feed = try proxy.connection(to: 2)
    #expect(try proxy.taken(by: 2) == ["subscribe x"])
    #expect(proxy.text(sent: client) == "")
    try proxy.answer(2, "*3;$9;subscribe;$1;x;:1;")
    #expect(proxy.text(sent: client) == "*3;$9;subscribe;$1;x;:1;*2;$4;pong;$0;;")
    for other in [other, proxy.connect()] { proxy.ask(other, "PUBLISH x hello") }
    #expect(try proxy.taken(by: 2) == ["PUBLISH x hello", "PUBLISH x hello"])
    proxy.turn(.received(feed, message("message", "x", "hello")))
    #expect(proxy.text(sent: client) == "*3;$7;message;$1;x;$5;hello;")
  }

  /// Also if the node confirms only when others have answered.
  @Test mutating func whatFollowsASubscriptionGoesOn() throws {
    proxy.ask(client, "GET a", "UNSUBSCRIBE", "WATCH a", "ECHO x")
    #expect(try proxy.taken(by: 2) == ["GET a"])
    try proxy.answer(2, ":1;")
    #expect(try proxy.taken(by: 2) == ["WATCH a"])
    try proxy.answer(2, "+OK;")
    #expect(proxy.text(sent: client) == ":1;*3;$11;unsubscribe;$-1;:0;+OK;$1;x;")
  }

  @Test mutating func patternsAreKnownToAllMasters() throws {
    proxy.ask(client, "PSUBSCRIBE *")
    var feeds: [ConnectionID] = []
    for node in 0..<3 {
      #expect(try proxy.taken(by: node) == ["psubscribe *"])
      feeds.append(try proxy.connection(to: node))
      #expect(proxy.text(sent: client) == "")
      proxy.turn(.received(feeds[node], confirmation("psubscribe", "*")))
    }
    #expect(proxy.text(sent: client) == "*3;$10;psubscribe;$1;*;:1;")
    // What is published comes from every node; events come from the one that has the key.
    for feed in feeds { proxy.turn(.received(feed, message("pmessage", "*", "x", "1"))) }
    #expect(proxy.text(sent: client) == "*4;$8;pmessage;$1;*;$1;x;$1;1;")
    let event = message("pmessage", "*", "__keyevent@0__:set", "k")
    for feed in feeds { proxy.turn(.received(feed, event)) }
    #expect(proxy.bytes(sent: client) == event + event + event)
    // One of them dies.
    proxy.turn(.closed(feeds[2], reason: "reset"))
    for feed in feeds[..<2] { proxy.turn(.received(feed, message("pmessage", "*", "x", "2"))) }
    #expect(proxy.text(sent: client) == "*4;$8;pmessage;$1;*;$1;x;$1;2;")
  }

  @Test mutating func anotherNodeTellsWhileOneIsReplaced() throws {
    proxy.ask(client, "SUBSCRIBE x")
    #expect(try proxy.taken(by: 2) == ["subscribe x"])
    proxy.turn(.received(try proxy.connection(to: 2), confirmation("subscribe", "x")))
    proxy.turn(.closed(try proxy.connection(to: 2), reason: "reset"))
    #expect(try proxy.taken(by: 0) == ["subscribe x"])
    let substitute = try proxy.connection(to: 0)
    proxy.turn(.closed(try proxy.connection(to: 2), reason: "refused"))
    let told = confirmation("subscribe", "x") + message("message", "x", "1")
    proxy.turn(.received(substitute, told))
    #expect(proxy.text(sent: client) == "*3;$9;subscribe;$1;x;:1;*3;$7;message;$1;x;$1;1;")
    // The next master tells, too, before the other one is told to end it.
    proxy.nodes = ProxyHarness.nodes([0...5460, 5461...16_383, nil])
    proxy.pass(milliseconds: 600)
    #expect(try proxy.taken(by: 1) == ["subscribe x"])
    #expect(proxy.text(sent: substitute) == "")
    proxy.turn(.received(try proxy.connection(to: 1), confirmation("subscribe", "x")))
    #expect(proxy.text(sent: substitute) == "*2;$11;unsubscribe;$1;x;")
    for node in 0..<2 {
      proxy.turn(.received(try proxy.connection(to: node), message("message", "x", "2")))
    }
    #expect(proxy.text(sent: client) == "*3;$7;message;$1;x;$1;2;")
    proxy.turn(.received(substitute, confirmation("unsubscribe", "x")))
    #expect(proxy.closed.contains(substitute))
  }

  /// Nobody who publishes is told that a channel has another node.
  @Test mutating func workersTellEachOtherOfAnotherMaster() throws {
    var other = ProxyHarness()
    proxy.ask(client, "GET a")
    proxy.turn(.closed(try proxy.connection(to: 2), reason: "refused"))
    proxy.nodes = ProxyHarness.nodes([0...5460, 5461...16_383, nil])
    other.nodes = proxy.nodes
    proxy.pass(milliseconds: 200)
    #expect(proxy.orders == [.failed(BackendAddress("10.0.0.1:7002"))])
    other.turn(proxy.orders.map { .order($0) })
    other.pass(milliseconds: 200)
    other.ask(other.connect(), "PUBLISH x 1")
    #expect(try other.taken(by: 1) == ["PUBLISH x 1"])
  }

  @Test mutating func aRefusedSubscriptionIsToldOnce() throws {
    proxy.ask(client, "SUBSCRIBE x {x}1", "GET a")
    #expect(try proxy.taken(by: 2) == ["subscribe x", "subscribe {x}1"])
    let feed = try proxy.connection(to: 2)
    try proxy.answer(2, "-NOPERM no;")
    #expect(proxy.text(sent: client).hasPrefix("-NOPERM no;-ERR Can't execute 'get'"))
    #expect(proxy.closed.contains(feed))
  }

  @Test mutating func publishingGoesOnWhileANodeIsReplaced() throws {
    proxy.ask(client, "PUBLISH x 1")
    proxy.turn(.closed(try proxy.connection(to: 2), reason: "refused"))
    proxy.pass(milliseconds: 60)
    #expect(try proxy.taken(by: 0) == ["PUBLISH x 1"])
  }

  @Test mutating func aBusyNodeTakesWhatEndsItsScript() throws {
    proxy.ask(client, "SCRIPT KILL")
    for node in [0, 2] {
      #expect(try proxy.taken(by: node) == ["SCRIPT KILL"])
      try proxy.answer(node, "-NOTBUSY No scripts in execution right now.;")
    }
    let busy = try proxy.connection(to: 1)
    proxy.turn(.connected(busy))
    #expect(proxy.text(sent: busy) == "*1;$4;PING;")
    try proxy.answer(1, "-BUSY Redis is busy running a script.;")
    #expect(proxy.text(sent: busy) == "*2;$6;SCRIPT;$4;KILL;")
    try proxy.answer(1, "+OK;")
    #expect(proxy.text(sent: client) == "+OK;")
  }

  /// Servers that know WAITAOF, other than shardkv, count only the connection's own writes.
  @Test(arguments: [true, false])
  mutating func waitCountsWhatOthersHaveWritten(knowsOffsets: Bool) throws {
    proxy = ProxyHarness(commands: knowsOffsets ? ["waitaof"] : ["waitaof", "sentinel"])
    client = proxy.connect()
    proxy.ask(client, "WAIT 1 100")
    for node in 0..<3 {
      let taken = try proxy.taken(by: node)
      #expect(taken.count == 3 && taken[1].hasPrefix("FUNCTION RESTORE "))
      #expect(taken[2] == "WAIT 1 100")
      try proxy.answer(node, "+PONG;\(node == 1 ? "-NOPERM no" : "+OK");:\(node + 1);")
    }
    #expect(proxy.text(sent: client) == (knowsOffsets ? "-NOPERM no;" : ":1;"))
  }

  @Test mutating func waitaofIsTrueOfAllMasters() throws {
    proxy = ProxyHarness(commands: ["waitaof"])
    client = proxy.connect()
    proxy.ask(client, "WAITAOF 1 1 100")
    for node in 0..<3 {
      #expect(try proxy.taken(by: node).count == 3)
      try proxy.answer(node, "+PONG;+OK;*2;:1;:\(node);")
    }
    #expect(proxy.text(sent: client) == "*2;:1;:0;")
  }

  @Test mutating func aNodeEndsTheWaitingOfAClient() throws {
    proxy = ProxyHarness(workers: 2)
    let blocked = proxy.connect()
    client = proxy.connect()
    proxy.ask(blocked, "CLIENT ID", "BLPOP a 0")
    #expect(proxy.text(sent: blocked) == ":1;")
    #expect(try proxy.taken(by: 2) == ["BLPOP a 0"])
    let number = try proxy.connection(to: 2).number
    proxy.ask(client, "CLIENT UNBLOCK 1")
    #expect(try proxy.taken(by: 2) == ["CLIENT UNBLOCK \(number) TIMEOUT"])
    try proxy.answer(2, ":1;")
    #expect(proxy.text(sent: client) == ":1;")
    // Another worker asks the same, and this one asks where its client waits.
    var question = BlockedClient(id: 1, question: 5)
    proxy.turn([.order(.blocked(question))])
    let place = BlockedClient.Place(node: BackendAddress("10.0.0.1:7002"), connection: 9)
    question.places = [.init(node: place.node, connection: Int64(number))]
    #expect(proxy.orders == [.blocked(question)])
    proxy.orders = []
    proxy.ask(client, "CLIENT UNBLOCK 2 ERROR")
    guard case .blocked(var answer)? = proxy.orders.first else {
      Issue.record("the other worker is not asked")
      return
    }
    answer.places = [place]
    proxy.turn([.order(.blocked(answer))])
    #expect(try proxy.taken(by: 2) == ["CLIENT UNBLOCK 9 ERROR"])
    try proxy.answer(2, ":1;")
    // There may be nobody to answer.
    proxy.ask(client, "CLIENT UNBLOCK 2")
    proxy.pass(milliseconds: 1_500)
    #expect(proxy.text(sent: client) == ":1;:0;")
  }
}
