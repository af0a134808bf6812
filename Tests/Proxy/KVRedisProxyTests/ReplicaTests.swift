import KVBalancing
import KVLinks
import KVProxy
import Testing

@testable import KVRedisProxy

/// Reads from replicas. Node 3 replicates node 2, which has the keys with the tag `a`.
struct ReplicaTests {
  private static let replica = "\n3abc 10.0.0.1:7003@17000 slave 2abc 0 0 3 connected"

  /// A proxy with a client whose first read has made it connect to the replica.
  private func begin(
    _ reads: ReplicaReads = .always, link: String = "connected"
  ) throws -> (ProxyHarness, ConnectionID) {
    var proxy = ProxyHarness { $0.replicaReads = reads }
    proxy.nodes += Self.replica
    proxy.pass(milliseconds: 61_000)
    let client = proxy.connect()
    proxy.ask(client, "READONLY", "GET a")
    #expect(try proxy.taken(by: 2) == ["GET a"], "no read waits for a replica")
    try proxy.answer(2, "$-1;")
    #expect(proxy.text(sent: client) == "+OK;$-1;")
    guard reads != .off else { return (proxy, client) }
    let reader = try proxy.connection(to: 3)
    proxy.turn(.connected(reader))
    #expect(try proxy.taken(by: 3) == ["PING", "READONLY", "ROLE"])
    try proxy.answer(3, "+PONG;+OK;*5;$5;slave;$1;h;:7002;$\(link.count);\(link);:9;")
    return (proxy, client)
  }

  @Test(arguments: [
    ("GET a", 3), ("MGET {a}1 {a}2", 3), ("SUNION {a}1 {a}2", 3), ("HGETALL a", 3), ("SET a 1", 2),
    ("GETEX a", 2), ("HSCAN a 0", 2), ("TOUCH a", 2), ("EVALSHA_RO x 1 a", 2),
  ])
  func replicasGetReadsThatDependOnlyOnTheData(request: String, node: Int) throws {
    var (proxy, client) = try begin()
    proxy.ask(client, request)
    #expect(try proxy.taken(by: node) == [request])
  }

  @Test func theSettingAndTheClientDecide() throws {
    var (proxy, client) = try begin(.onRequest)
    proxy.ask(client, "GET a", "READWRITE")
    proxy.ask(proxy.connect(), "GET {a}other")
    #expect(try proxy.taken(by: 3) == ["GET a"] && proxy.taken(by: 2) == ["GET {a}other"])
    let (without, _) = try begin(.off)
    #expect(throws: ProxyHarness.NoConnection.self) { try without.connection(to: 3) }
  }

  @Test func keysOfSeveralSlotsGoToReplicasWhereThereAreSome() throws {
    var (proxy, client) = try begin()
    proxy.ask(client, "MGET a b")
    #expect(try proxy.taken(by: 3) == ["MGET a"] && proxy.taken(by: 0) == ["MGET b"])
  }

  @Test func aPipelineKeepsItsOrder() throws {
    var (proxy, client) = try begin()
    proxy.ask(client, "GET a", "GET a", "SET a 1", "GET a")
    #expect(try proxy.taken(by: 3) == ["GET a", "GET a"] && proxy.taken(by: 2) == [])
    try proxy.answer(3, "$-1;$-1;")
    #expect(try proxy.taken(by: 2) == ["SET a 1", "GET a"])
  }

  @Test func underWatchTheMasterAnswers() throws {
    var (proxy, client) = try begin()
    proxy.ask(client, "WATCH a")
    #expect(try proxy.taken(by: 2) == ["WATCH a"])
    try proxy.answer(2, "+OK;")
    proxy.ask(client, "GET a")
    #expect(try proxy.taken(by: 3) == [] && proxy.paused.isEmpty)
    #expect(proxy.worker.upstreams.shared(2, .two)?.calls.count == 1)
  }

  @Test func aReplicaWithoutItsMastersDataGetsNoRead() throws {
    var (proxy, client) = try begin(link: "sync")
    proxy.ask(client, "GET a")
    #expect(try proxy.taken(by: 2) == ["GET a"])
    #expect(throws: ProxyHarness.NoConnection.self) { try proxy.connection(to: 3) }
  }

  @Test(arguments: ["-LOADING x;", "-MASTERDOWN x;", "-MOVED 15495 10.0.0.1:7001;", "closed"])
  func theMasterStepsInAtOnceAndForAWhile(trouble: String) throws {
    var (proxy, client) = try begin()
    proxy.ask(client, "GET a")
    #expect(try proxy.taken(by: 3) == ["GET a"])
    if trouble == "closed" {
      proxy.turn(.closed(try proxy.connection(to: 3), reason: "reset"))
    } else {
      try proxy.answer(3, trouble)
    }
    #expect(try proxy.taken(by: 2) == ["GET a"])
    try proxy.answer(2, "$1;v;")
    #expect(proxy.text(sent: client) == "$1;v;")
    proxy.ask(client, "GET a")
    #expect(try proxy.taken(by: 2) == ["GET a"])
  }

  @Test func aSilentReplicaIsGivenUp() throws {
    var (proxy, client) = try begin()
    proxy.ask(client, "GET a")
    proxy.pass(milliseconds: 300)
    proxy.ask(proxy.connect(), "GET {a}2")
    #expect(try proxy.taken(by: 2) == ["GET {a}2"])
    try proxy.answer(2, "$-1;")
    proxy.pass(milliseconds: 1_200)
    #expect(try proxy.taken(by: 2) == ["GET a"])
  }

  @Test func aPromotedReplicaGetsWritesOnAnotherConnection() throws {
    var (proxy, client) = try begin()
    let reader = try proxy.connection(to: 3)
    proxy.nodes = ProxyHarness.nodes([0...5460, 5461...10_922, nil, 10_923...16_383])
    proxy.pass(milliseconds: 61_000)
    proxy.ask(client, "SET a 1")
    #expect(try proxy.taken(by: 3) == ["SET a 1"] && proxy.connection(to: 3) != reader)
  }

  @Test func switchingTLSOnLeavesNoPlainConnection() throws {
    var (proxy, client) = try begin()
    let old = Set(proxy.addresses.keys)
    var settings = proxy.worker.settings
    settings.nodesUseTLS = true
    proxy.turn([.settings(settings)])
    #expect(proxy.closed.isSuperset(of: old))
    proxy.ask(client, "SET a 1")
    proxy.pass(milliseconds: 200)
    let portKinds = Set(proxy.addresses.keys.filter { !old.contains($0) }.map(\.portKind))
    #expect(portKinds == [.secureProxyBackends, .secureProxyChecks])
  }

  @Test func aReplicaThatLosesItsMasterGetsNoMoreReads() throws {
    var (proxy, client) = try begin()
    for link in ["connected", "connect"] {
      proxy.pass(milliseconds: 1_000)
      proxy.ask(client, "GET a")
      #expect(try proxy.taken(by: 3) == ["ROLE", "GET a"])
      try proxy.answer(3, "*5;$5;slave;$1;h;:7002;$\(link.count);\(link);:9;$3;old;")
    }
    #expect(proxy.text(sent: client) == "$3;old;")
    #expect(try proxy.taken(by: 2) == ["GET a"])
  }
}
