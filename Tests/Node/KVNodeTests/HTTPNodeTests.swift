import KVControllerService
import KVLinks
import KVNode
import KVServices
import KVShardService
import Testing

@testable import KVNodeFixtures

struct HTTPNodeTests {
  @Test func aGroupsNodeAnswers() throws {
    var table = try LoneNode<ShardGroupService>(group: 1)
    try check(&table)
  }
  @Test func aControllerAnswers() throws {
    var table = try LoneNode<ControllerService>(group: 0)
    try check(&table)
  }

  @Test func aNodeRestsAfterItsLastClientHasLeft() throws {
    var seat = try Seat()
    let browser = ConnectionID(.http, 1)
    seat.table.take([.link(.accepted(browser, from: "127.0.0.1:5"))])
    seat.table.receive(
      Array("GET /metrics HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n".utf8),
      on: browser)
    #expect(seat.table.text(on: browser).contains("shardkv_"))
    seat.table.take([.link(.closed(browser, reason: "gone"))])
    seat.table.take([])
    #expect(seat.table.node.nextDeadline > seat.table.now.monotonic)
  }

  @Test func metricsNameTheHostsThatSendMost() throws {
    var seat = try Seat()
    let browser = ConnectionID(.http, 1)
    seat.table.take([.link(.accepted(browser, from: "127.0.0.1:5"))])
    func rates(_ seat: inout Seat) -> [Substring] {
      seat.table.receive(
        Array("GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n".utf8), on: browser)
      return seat.table.text(on: browser).split(separator: "\n").filter {
        $0.hasPrefix("shardkv_redis_host_commands_per_second{")
      }
    }
    #expect(rates(&seat).isEmpty)
    let clients = ["127.0.0.2", "127.0.0.3", "127.0.0.3"].enumerated().map {
      seat.table.redis(UInt64($0.offset + 1), from: $0.element)
    }
    for _ in 0..<100 {
      for client in clients { #expect(seat.ask("PING", on: client) == "+PONG\r\n") }
    }
    seat.table.take([.link(.closed(clients[2], reason: "gone"))])
    seat.table.pass(milliseconds: 10_000)
    let busiest = rates(&seat)
    #expect(busiest.count == 2)
    #expect(busiest.first?.hasSuffix("host=\"127.0.0.3\"} 20") == true)
    #expect(busiest.last?.hasSuffix("host=\"127.0.0.2\"} 10") == true)
  }

  private func check<S: NodeService>(_ table: inout LoneNode<S>) throws {
    let connection = ConnectionID(.http, 1)
    table.take([.link(.accepted(connection, from: "127.0.0.1:5"))])
    func request(_ line: String) -> [UInt8] {
      Array("\(line) HTTP/1.1\r\nHost: localhost\r\n\r\n".utf8)
    }
    table.receive(request("GET /readyz"), on: connection)
    #expect(table.text(on: connection).contains("503 Service"))
    table.pass(milliseconds: 3_000)
    for path in ["/livez", "/readyz", "/health", "/status", "/config", "/metrics", "/"] {
      table.receive(request("GET \(path)"), on: connection)
      let text = table.text(on: connection)
      #expect(text.hasPrefix("HTTP/1.1 200 OK"), "\(path): \(text)")
    }
    table.receive(request("DELETE /v1/kv/a") + request("GET /livez"), on: connection)
    #expect(table.text(on: connection) == "")
    table.pass(milliseconds: 5_100)
    let text = table.text(on: connection)
    #expect(text.hasPrefix("HTTP/1.1 503"))
    #expect(text.contains("Retry-After: 1"))
    #expect(text.hasSuffix("ok\n"))
    table.pass(milliseconds: 75_000)
    #expect(table.closed.contains(connection))
  }
}
