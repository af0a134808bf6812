import Testing

@testable import KVRedisProxy

/// What is told of single requests, and how many clients may come from one address.
struct RecordTests {
  @Test func everyRequestIsRecordedWithoutItsValues() throws {
    var proxy = ProxyHarness { $0.recordedFrom = 0 }
    let client = proxy.connect()
    proxy.ask(client, "SET a secret", "PING", "GET a secret", "MGET a b", "BLPOP a 0")
    #expect(try proxy.taken(by: 2) == ["SET a secret", "MGET a"])
    proxy.time += 5
    try proxy.answer(2, "-OOM no room for secret;*1;$-1;")
    #expect(try proxy.taken(by: 0) == ["MGET b"])
    try proxy.answer(0, "*1;$-1;")
    #expect(try proxy.taken(by: 2) == ["BLPOP a 0"])
    try proxy.answer(2, "*-1;")
    let records = proxy.records
    #expect(records.map(\.command) == ["ping", "get", "set", "mget", "blpop"])
    #expect(records.map(\.key) == ["", "a", "a", "a", "a"])
    #expect(records.map(\.problem) == [nil, "ERR", "OOM", nil, nil])
    #expect(records.map(\.attempts) == [0, 0, 1, 2, 1])
    #expect(records[2].took == 5_000_000 && records[2].backend?.port == 7_002)
    #expect(records[2].receivedBytes == 32 && records[2].sentBytes == 25)
    #expect(records.map(\.isPatient) == [false, false, false, false, true])
  }

  @Test func onlySlowOnesAreIfOthersAreNotWanted() throws {
    var proxy = ProxyHarness { $0.recordedFrom = 100_000_000 }
    let client = proxy.connect()
    proxy.ask(client, "GET a", "SUBSCRIBE c", "PING")
    #expect(try proxy.taken(by: 2).count == 1)
    proxy.time += 100
    try proxy.answer(2, ":1;")
    #expect(proxy.records.map(\.command) == ["get"])
  }

  @Test func anAddressHasSoManyClients() {
    var proxy = ProxyHarness { $0.connectionsPerAddressMax = 2 }
    let clients = (0..<3).map { _ in proxy.connect() }
    #expect(clients.map { proxy.closed.contains($0) } == [false, false, true])
    #expect(proxy.text(sent: clients[2]).hasPrefix("-ERR max number of clients"))
    proxy.turn(.closed(clients[0], reason: "reset"))
    let next = proxy.connect()
    #expect(!proxy.closed.contains(next))
  }
}
