import KVLinks
import KVRESP
import Testing

@testable import KVRedisProxy

/// Clients share connections to nodes, but not what one of them does there. Node 0 has the key `b`,
/// node 2 has `a`.
struct SharingTests {
  private var proxy = ProxyHarness()
  private let client: ConnectionID

  init() { client = proxy.connect() }

  private static let long = String(repeating: "x", count: 1 << 20)

  @Test mutating func whoSendsTooMuchEndsOnlyItsOwnConnection() throws {
    let other = proxy.connect()
    proxy.ask(other, "INCR a")
    #expect(try proxy.taken(by: 2) == ["INCR a"])
    let shared = try proxy.connection(to: 2)
    proxy.ask(client, "SET a \(Self.long)")
    let own = try proxy.connection(to: 2)
    #expect(own != shared)
    #expect(try proxy.taken(by: 2).count == 1)
    try proxy.answer(2, "-ERR Protocol error: invalid bulk length;")
    #expect(proxy.text(sent: client) == "-ERR Protocol error: invalid bulk length;")
    // Nobody else is to get it.
    #expect(proxy.closed.contains(own) && !proxy.closed.contains(shared))
    try proxy.answer(2, ":1;")
    #expect(proxy.text(sent: other) == ":1;")
  }

  @Test(arguments: ["SET a \(long)", "EVAL \(long) 1 a"])
  mutating func nothingOvertakesALongRequest(request: String) throws {
    proxy.ask(client, "GET a", request, "GET a", "GET b")
    #expect(try proxy.taken(by: 2) == ["GET a"])
    let shared = try proxy.connection(to: 2)
    try proxy.answer(2, ":1;")
    #expect(try proxy.taken(by: 2).count == 1)
    #expect(try proxy.connection(to: 2) != shared)
    #expect(proxy.text(sent: shared) == "")
    try proxy.answer(2, "+OK;")
    #expect(proxy.text(sent: shared) == "*2;$3;GET;$1;a;")
    proxy.turn(.received(shared, Array(":2\r\n".utf8)))
    #expect(try proxy.taken(by: 0) == ["GET b"])
    try proxy.answer(0, ":3;")
    #expect(proxy.text(sent: client) == ":1;+OK;:2;:3;")
  }

  @Test mutating func aLongTransactionIsFollowed() throws {
    proxy.ask(client, "MULTI", "SET a \(Self.long)", "EXEC")
    #expect(try proxy.taken(by: 2).count == 3)
    try proxy.answer(2, "+OK;-MOVED 15495 10.0.0.1:7001;-EXECABORT x;")
    #expect(try proxy.taken(by: 1).count == 3)
    try proxy.answer(1, "+OK;+QUEUED;*1;+OK;")
    #expect(proxy.text(sent: client) == "+OK;+QUEUED;*1;+OK;")
  }

  @Test mutating func aLongAnswerIsPassedBy() throws {
    let clients = (0..<5).map { _ in proxy.connect() }
    proxy.ask(clients[0], "GET a")
    proxy.ask(clients[1], "GET {a}1")
    proxy.ask(clients[2], "INCR {a}2")
    proxy.ask(clients[3], "INCR {a}3", "GET {a}3")
    #expect(try proxy.taken(by: 2).count == 5)
    let first = try proxy.connection(to: 2)
    try proxy.answer(2, "$8388608;begin")
    // Only what can be repeated, and changes no client's order.
    #expect(try proxy.taken(by: 2) == ["GET {a}1"])
    let second = try proxy.connection(to: 2)
    #expect(second != first)
    proxy.ask(clients[4], "GET {a}4")
    proxy.ask(clients[3], "GET {a}5")
    #expect(try proxy.taken(by: 2) == ["GET {a}4"])
    try proxy.answer(2, ":1;:4;")
    #expect([1, 4].map { proxy.text(sent: clients[$0]) } == [":1;", ":4;"])
    // The rest, and answers to the others; that to the read which was repeated is for nobody.
    let rest = [UInt8](repeating: 0x78, count: 8_388_603)
    proxy.turn(.received(first, rest + Array("\r\n:7\r\n:2\r\n:3\r\n:3\r\n".utf8)))
    #expect(proxy.bytes(sent: clients[0]).count == 8_388_608 + 12)
    #expect([1, 2, 3].map { proxy.text(sent: clients[$0]) } == ["", ":2;", ":3;:3;"])
    #expect(try proxy.taken(by: 2) == ["GET {a}5"])
    #expect(!proxy.closed.contains(first))
    #expect(proxy.worker.pendingBytes == ProxyHarness.request("GET {a}5").count)
  }

  /// Those that are sent again may come behind another long answer, but not once more.
  @Test mutating func aReadIsRepeatedOnce() throws {
    let clients = (0..<3).map { _ in proxy.connect() }
    for client in clients { proxy.ask(client, "GET a") }
    #expect(try proxy.taken(by: 2).count == 3)
    let first = try proxy.connection(to: 2)
    try proxy.answer(2, "$8388608;")
    #expect(try proxy.taken(by: 2) == ["GET a", "GET a"])
    let second = try proxy.connection(to: 2)
    let value = [UInt8](repeating: 0x78, count: 8_388_608) + [0x0D, 0x0A]
    proxy.turn(.received(first, value))
    // Nobody wants what is still to come there.
    #expect(proxy.closed.contains(first))
    try proxy.answer(2, "$8388608;")
    #expect(try proxy.connection(to: 2) == second)
    proxy.turn(.received(second, value + Array(":1\r\n".utf8)))
    #expect(clients[..<2].map { proxy.bytes(sent: $0).count } == [8_388_620, 8_388_620])
    #expect(proxy.text(sent: clients[2]) == ":1;")
  }
}
