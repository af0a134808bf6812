import KVAccess
import KVLinks
import KVRESP
import Testing

@testable import KVRedisProxy

/// Requests, from clients to nodes and back. Keys: `c` is of slot 7365, `b` of 3300, `a` of 15495,
/// so that node 0 has `b`, node 1 `c` and node 2 `a`.
struct RequestTests {
  private var proxy = ProxyHarness()
  private var client: ConnectionID

  init() { client = proxy.connect() }

  @Test mutating func answersComeInTheOrderOfTheRequests() throws {
    proxy.ask(client, "GET a", "GET b", "SET a 1", "PING")
    #expect(try proxy.taken(by: 2) == ["GET a", "SET a 1"])
    #expect(try proxy.taken(by: 0) == ["GET b"])
    try proxy.answer(0, "$1;B;")
    #expect(proxy.text(sent: client) == "")
    try proxy.answer(2, "$1;A;+O")
    #expect(proxy.text(sent: client) == "$1;A;$1;B;")
    try proxy.answer(2, "K;")
    #expect(proxy.text(sent: client) == "+OK;+PONG;")
  }

  @Test mutating func clientsShareAConnection() throws {
    let clients = [proxy.connect(), proxy.connect()]
    proxy.ask(clients[0], "GET a")
    proxy.ask(clients[1], "GET a")
    #expect(try proxy.taken(by: 2) == ["GET a", "GET a"])
    try proxy.answer(2, ":1;:2;")
    #expect(clients.map { proxy.text(sent: $0) } == [":1;", ":2;"])
  }

  @Test mutating func commandsOverSlotsAreCutAndJoined() throws {
    proxy.ask(client, "MGET a b {a}1 b", "DEL a b", "MSET a 1 b 2", "MSETNX a 1 b 2")
    #expect(try proxy.taken(by: 2) == ["MGET a {a}1", "DEL a", "MSET a 1"])
    #expect(try proxy.taken(by: 0) == ["MGET b b", "DEL b", "MSET b 2"])
    try proxy.answer(2, "*2;$1;1;$-1;:1;+OK;")
    try proxy.answer(0, "*2;$2;bb;$2;bb;:1;+OK;")
    #expect(
      proxy.text(sent: client)
        == "*4;$1;1;$2;bb;$-1;$2;bb;:2;+OK;-CROSSSLOT Keys in request don't hash to the same slot;")
  }

  @Test mutating func aTransactionIsOneBlock() throws {
    proxy.ask(client, "MULTI", "SET a 1", "INCR {a}2")
    #expect(proxy.text(sent: client) == "+OK;+QUEUED;+QUEUED;")
    proxy.ask(client, "EXEC", "GET a")
    #expect(try proxy.taken(by: 2) == ["MULTI", "SET a 1", "INCR {a}2", "EXEC", "GET a"])
    try proxy.answer(2, "+OK;+QUEUED;+QUEUED;*2;+OK;:1;$1;1;")
    #expect(proxy.text(sent: client) == "*2;+OK;:1;$1;1;")
  }

  /// What concerns the connection no node is to carry out.
  @Test mutating func aTransactionMayHaveCommandsOfTheConnection() throws {
    proxy.ask(client, "MULTI", "CLIENT ID", "GET a", "CLIENT SETNAME x", "CLIENT REPLY ON", "EXEC")
    #expect(try proxy.taken(by: 2) == ["MULTI", "PING", "GET a", "PING", "PING", "EXEC"])
    let queued = String(repeating: "+QUEUED;", count: 4)
    try proxy.answer(2, "+OK;\(queued)*4;+PONG;$1;1;+PONG;+PONG;")
    #expect(proxy.text(sent: client) == "+OK;\(queued)*4;:1;$1;1;+OK;+OK;")
    proxy.ask(client, "CLIENT GETNAME")
    #expect(proxy.text(sent: client) == "$1;x;")
  }

  @Test mutating func aTransactionWithMistakesIsNotSent() throws {
    proxy.ask(client, "MULTI", "GET", "EXEC", "MULTI", "GET a", "GET b", "EXEC", "EXEC")
    let text = proxy.text(sent: client)
    #expect(text.contains("-EXECABORT Transaction discarded because of previous errors.;"))
    #expect(text.contains("+QUEUED;+QUEUED;-CROSSSLOT"))
    #expect(text.hasSuffix("-ERR EXEC without MULTI;"))
    #expect(throws: (any Error).self) { try proxy.connection(to: 2) }
  }

  @Test mutating func aServerAloneTakesAllKeysTogether() throws {
    proxy = ProxyHarness(isCluster: false)
    client = proxy.connect()
    let requests = ["MGET a b", "SINTER a b", "WATCH a b"]
    proxy.turn(.received(client, requests.flatMap(ProxyHarness.request)))
    #expect(try proxy.taken(by: 0) == ["MGET a b", "SINTER a b"])
    try proxy.answer(0, "*2;:1;:2;*0;")
    #expect(try proxy.taken(by: 0) == ["WATCH a b"])
  }

  @Test mutating func scanGoesOverAllMasters() throws {
    var cursor = "0"
    var nodes: [Int] = []
    for answer in ["*2;$2;17;*1;$1;x;", "*2;$1;0;*0;", "*2;$1;0;*0;", "*2;$1;0;*1;$1;y;"] {
      proxy.ask(client, "SCAN \(cursor) COUNT 5")
      for node in 0..<3 {
        guard (try? proxy.connection(to: node)) != nil else { continue }
        let taken = try proxy.taken(by: node)
        if taken.isEmpty { continue }
        #expect(taken == ["SCAN \(nodes == [0] ? 17 : 0) COUNT 5"])
        nodes.append(node)
        try proxy.answer(node, answer)
      }
      let parts = proxy.text(sent: client).split(separator: ";")
      cursor = String(parts[2])
    }
    #expect(nodes == [0, 0, 1, 2])
    #expect(cursor == "0")
  }

  @Test mutating func policiesSayWhatIsJoinedHow() throws {
    let requests = ["DBSIZE", "KEYS *", "FLUSHALL", "SCRIPT EXISTS x y", "PUBSUB NUMSUB c"]
    proxy.turn(.received(client, requests.flatMap(ProxyHarness.request)))
    for node in 0..<3 {
      #expect(
        try proxy.taken(by: node) == [
          "DBSIZE", "KEYS *", "FLUSHALL", "SCRIPT EXISTS x y", "PUBSUB NUMSUB c",
        ])
      try proxy.answer(node, ":\(node);*1;$1;\(node);+OK;*2;:1;:\(node % 2);*2;$1;c;:\(node);")
    }
    #expect(proxy.text(sent: client) == ":3;*3;$1;0;$1;1;$1;2;+OK;*2;:1;:0;*2;$1;c;:3;")
  }

  @Test mutating func versionsOfTheProtocolHaveConnectionsOfTheirOwn() throws {
    proxy = ProxyHarness { $0.upstream = .init(password: Array("word".utf8)) }
    client = proxy.connect()
    proxy.ask(client, "HELLO 3", "HGETALL a")
    #expect(proxy.text(sent: client).hasPrefix("%7;$6;server;$5;redis;"))
    let node = try proxy.connection(to: 2)
    proxy.turn(.connected(node))
    #expect(
      proxy.text(sent: node) == "*5;$5;HELLO;$1;3;$4;AUTH;$7;default;$4;word;")
    // Nothing is sent before it has logged in.
    #expect(try proxy.taken(by: 2) == [])
    try proxy.answer(2, "%1;+a;+b;")
    #expect(try proxy.taken(by: 2) == ["HGETALL a"])
    try proxy.answer(2, "%1;$1;f;$1;v;")
    #expect(proxy.text(sent: client) == "%1;$1;f;$1;v;")
    proxy.ask(proxy.connect(), "GET a")
    #expect(proxy.text(sent: try proxy.connection(to: 2)) == "*2;$4;AUTH;$4;word;")
  }

  @Test mutating func strangersCanOnlyLogIn() throws {
    proxy = ProxyHarness { $0.accounts.password = Array("word".utf8) }
    client = proxy.connect()
    proxy.ask(client, "GET a", "AUTH x", "AUTH word", "GET a")
    #expect(
      proxy.text(sent: client)
        == "-NOAUTH Authentication required.;-WRONGPASS invalid username-password pair or user is "
        + "disabled.;+OK;")
    #expect(try proxy.taken(by: 2) == ["GET a"])
  }

  /// Scripts do not say what they do, so they need the right to write.
  @Test mutating func usersMayDoWhatTheirRightSays() throws {
    proxy = ProxyHarness { settings in
      settings.accounts.users = [("ada", Right.read), ("bob", .write), ("root", .administer)].map {
        User(name: Array($0.utf8), passwords: [PasswordHash(of: Array($0.utf8))], right: $1)
      }
    }
    client = proxy.connect()
    func refused(_ command: String) -> String {
      "-NOPERM this user has no permissions to run the '\(command)' command;"
    }
    proxy.ask(client, "AUTH ada ada", "SET a 1", "EVAL x 1 a", "MSET a 1", "CONFIG SET a b")
    #expect(
      proxy.text(sent: client)
        == "+OK;" + ["set", "eval", "mset", "config|set"].map(refused).joined())
    proxy.ask(client, "GET a", "AUTH bob bob")
    proxy.ask(client, "SET a 1", "FLUSHALL")
    #expect(try proxy.taken(by: 2) == ["GET a", "SET a 1"])
    try proxy.answer(2, "$-1;+OK;")
    #expect(proxy.text(sent: client) == "$-1;+OK;+OK;" + refused("flushall"))
    proxy.ask(client, "AUTH root root", "CONFIG SET a b")
    #expect(proxy.text(sent: client) == "+OK;")
    #expect(try proxy.taken(by: 2) == ["CONFIG SET a b"])
  }

  @Test(arguments: [Right.read, .write])
  mutating func aLowerRightEndsOnlyWhatItForbids(right: Right) throws {
    func users(_ right: Right) -> [User] {
      [User(name: Array("ada".utf8), passwords: [PasswordHash(of: Array("a".utf8))], right: right)]
    }
    proxy = ProxyHarness { $0.accounts.users = users(.administer) }
    let (worker, reader, writer) = (proxy.connect(), proxy.connect(), proxy.connect())
    proxy.ask(worker, "AUTH ada a", "BLPOP a 0")
    proxy.ask(reader, "AUTH ada a", "XREAD BLOCK 0 STREAMS a $")
    proxy.ask(writer, "AUTH ada a", "MULTI", "SET a 1")
    var settings = proxy.worker.settings
    settings.accounts.users = users(right)
    proxy.turn([.settings(settings)])
    proxy.ask(writer, "EXEC")
    #expect(proxy.closed.contains(worker) == (right == .read) && !proxy.closed.contains(reader))
    #expect(proxy.text(sent: writer).contains("EXECABORT") == (right == .read))
  }

  @Test(
    arguments: [
      ("MONITOR", "-ERR 'monitor' is not supported"),
      ("CONFIG SET a b", "-ERR 'config|set' manages"),
      ("SHUTDOWN", "-ERR 'shutdown' is not"), ("FOO a", "-ERR unknown command 'FOO', with args"),
      ("OBJECT FOO a", "-ERR unknown subcommand 'FOO'. Try OBJECT HELP."),
      ("CONFIG GET requirepass", "-ERR 'config|get' m"),
      ("CONFIG GET *", "-ERR 'config|get' m"), ("CONFIG", "-ERR wrong number of"),
      ("SCRIPT DEBUG yes", "-ERR 'script|debug' is not"), ("SELECT 1", "-ERR DB index is out of"),
      ("READONLY", "+OK;"), ("READWRITE", "+OK;"), ("CLIENT UNBLOCK 7", ":0;"),
      ("CLIENT UNBLOCK x", "-ERR value is not an integer"),
      ("CLIENT UNBLOCK 7 NOW", "-ERR CLIENT UNBLOCK reason should"),
      ("CLUSTER SLOTS", "*1;*3;:0;:16383;*4;$0;;:6379;"), ("CLUSTER FAILOVER", "-ERR 'cluster|fai"),
      ("CLUSTER SLOT-STATS SLOTSRANGE 0 1", "-ERR 'cluster|slot-stats' is not supported"),
      ("CLIENT SETINFO LIB-NAME x", "+OK;"), ("CLIENT NO-TOUCH on", "+OK;"),
    ])
  mutating func answersWhatNodesAreNotAsked(request: String, answer: String) {
    proxy.ask(client, request)
    let text = proxy.text(sent: client)
    #expect(text.hasPrefix(answer))
    #expect(!proxy.addresses.keys.contains { $0.portKind == .proxyBackends })
  }

  @Test mutating func mutedRequestsAreCarriedOut() throws {
    proxy.ask(client, "CLIENT REPLY SKIP", "SET a 1", "GET a")
    #expect(try proxy.taken(by: 2) == ["SET a 1", "GET a"])
    try proxy.answer(2, "+OK;$1;1;")
    #expect(proxy.text(sent: client) == "$1;1;")
  }

  @Test mutating func longPipelinesWait() throws {
    proxy = ProxyHarness { $0.limits.pipelineMax = 3 }
    client = proxy.connect()
    proxy.ask(client, "GET a", "GET a", "GET a", "GET a", "GET a")
    #expect(try proxy.taken(by: 2).count == 3)
    try proxy.answer(2, ":1;:2;")
    #expect(try proxy.taken(by: 2).count == 2)
    try proxy.answer(2, ":3;:4;:5;")
    #expect(proxy.text(sent: client) == ":1;:2;:3;:4;:5;")
  }
}
