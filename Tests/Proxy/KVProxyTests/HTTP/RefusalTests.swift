import KVBalancing
import KVBasics
import KVProxy
import Testing

@testable import KVHTTPProxy

/// What is tried again, and what clients are told if nothing helps.
struct RefusalTests {
  private var stage = HTTPStage("10.0.0.1:80")

  @Test(arguments: [
    ("GET / HTTP/1.1\r\n\r\n", 400), ("TRACE / HTTP/1.1\r\nHost: a\r\n\r\n", 405),
    ("GET /\(String(repeating: "a", count: 9_000)) HTTP/1.1\r\n", 414),
  ])
  mutating func refusesWhatNoServerShouldGet(_ request: String, _ status: Int) {
    let client = stage.ask(request)
    let response = stage.text(on: client)
    #expect(response.hasPrefix("HTTP/1.1 \(status) "))
    #expect(response.contains("Connection: close\r\n"))
    #expect(stage.hasEnded(client))
    #expect(stage.opened.isEmpty)
  }

  @Test mutating func triesAnotherBackendWhenNothingWasSent() {
    stage = HTTPStage("10.0.0.1:80", "10.0.0.2:80")
    let client = stage.ask("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\nab")
    for _ in 0..<4 {
      let id = stage.opened[stage.opened.count - 1].id
      stage.tell(.link(.closed(id, reason: "refused")))
      stage.wait(milliseconds: 10)
    }
    #expect(stage.opened.map(\.address).prefix(4).allSatisfy { $0 == stage.opened[0].address })
    #expect(stage.opened.count == 5)
    #expect(stage.opened[4].address != stage.opened[0].address)
    let (backend, request) = stage.accept()
    #expect(request.hasSuffix("\r\n\r\nab"))
    stage.send(HTTPStage.ok, on: backend)
    #expect(stage.text(on: client) == HTTPStage.ok)
    #expect(stage.orders == [.failed(stage.opened[0].address)])
  }

  @Test(arguments: [
    ("GET", true), ("PUT", true), ("DELETE", true), ("POST", false), ("PATCH", false),
  ])
  mutating func repeatsOnlyWhatMayBeDoneTwice(_ method: String, _ isRepeated: Bool) {
    stage = HTTPStage("10.0.0.1:80", "10.0.0.2:80")
    let client = stage.ask("\(method) / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\nab")
    let first = stage.accept()
    #expect(first.request.hasSuffix("ab"))
    stage.tell(.link(.finished(first.id)))
    #expect(stage.opened.count == (isRepeated ? 2 : 1))
    if isRepeated {
      #expect(stage.accept().request == first.request)
    } else {
      let response = stage.text(on: client)
      #expect(response.hasPrefix("HTTP/1.1 502 "))
      #expect(
        response.contains(
          "Proxy-Status: shardkv-proxy; error=connection_terminated; next-hop=\"10.0.0."))
    }
  }

  /// A connection that ended while nobody used it is no fault of the backend.
  @Test mutating func getSurvivesAStaleConnection() {
    let client = stage.ask(HTTPStage.get)
    let first = stage.accept()
    stage.send(HTTPStage.ok, on: first.id)
    stage.wait(milliseconds: 5_000)
    stage.send(HTTPStage.get, on: client)
    #expect(stage.text(on: first.id).hasPrefix("GET"))
    stage.tell(.link(.closed(first.id, reason: "reset")))
    let second = stage.accept()
    #expect(second.id != first.id && second.request.hasPrefix("GET"))
    stage.send(HTTPStage.ok, on: second.id)
    #expect(stage.text(on: client) == HTTPStage.ok + HTTPStage.ok)
    // A POST gets a connection that has just answered, or a new one.
    stage.send("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n", on: client)
    #expect(stage.text(on: second.id).hasPrefix("POST"))
    stage.send(HTTPStage.ok, on: second.id)
    stage.wait(milliseconds: 1_001)
    stage.send("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n", on: client)
    #expect(stage.opened.count == 3)
  }

  @Test mutating func saysWhetherABackendSawTheRequest() {
    var client = stage.ask(HTTPStage.get)
    for _ in 0..<4 {
      stage.tell(.link(.closed(stage.opened[stage.opened.count - 1].id, reason: "refused")))
      stage.wait(milliseconds: 10)
    }
    let refusal = stage.text(on: client)
    #expect(refusal.hasPrefix("HTTP/1.1 503 ") && refusal.contains("Retry-After: 1\r\n"))
    #expect(!stage.hasEnded(client))

    client = stage.ask("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n")
    _ = stage.accept()
    stage.wait(milliseconds: 59_999)
    #expect(stage.text(on: client) == "")
    stage.wait(milliseconds: 1)
    #expect(stage.text(on: client).hasPrefix("HTTP/1.1 504 "))
  }

  @Test mutating func slowClientsAreTold() {
    let client = stage.ask("GET / HTTP/1.1\r\n")
    stage.wait(milliseconds: 30_000)
    #expect(stage.text(on: client).hasPrefix("HTTP/1.1 408 "))
    let idle = stage.connect()
    stage.wait(milliseconds: 30_000)
    #expect(stage.text(on: idle) == "")
    #expect(stage.hasEnded(idle))
  }

  @Test mutating func oneAddressHasOnlySoManyConnections() {
    stage = HTTPStage("10.0.0.1:80") { $0.limits.connectionsPerAddressMax = 2 }
    let first = stage.connect()
    _ = stage.connect(from: "192.0.2.1:6000")
    let third = stage.connect(from: "192.0.2.1:7000")
    #expect(stage.text(on: third).hasPrefix("HTTP/1.1 503 "))
    #expect(stage.hasEnded(third))
    #expect(!stage.hasEnded(stage.connect(from: "192.0.2.2:7000")))
    stage.tell(.link(.closed(first, reason: "reset")))
    #expect(!stage.hasEnded(stage.connect(from: "192.0.2.1:8000")))
  }

  @Test mutating func aClientThatLeavesIsNoFailure() {
    stage = HTTPStage("10.0.0.1:80", "10.0.0.2:80")
    let client = stage.ask(HTTPStage.get)
    let (backend, _) = stage.accept()
    stage.tell(.link(.closed(client, reason: "reset")), .report)
    // Without waiting for what it still sends.
    #expect(stage.aborted == [backend])
    #expect(
      stage.report?.backends.allSatisfy { $0.peer.fails == 0 && $0.peer.inFlight == 0 } == true)
    #expect(stage.records.map(\.status) == [0])
  }

  @Test mutating func drainsWithoutALostRequest() {
    let busy = stage.ask(HTTPStage.get)
    let (backend, _) = stage.accept()
    let idle = stage.ask(HTTPStage.get)
    let other = stage.accept()
    stage.send(HTTPStage.ok, on: other.id)
    stage.tell(.drain)
    #expect(!stage.isDrained)
    stage.send(HTTPStage.ok, on: backend)
    #expect(stage.text(on: busy).contains("Connection: close\r\n"))
    #expect(stage.hasEnded(busy))
    stage.wait(milliseconds: 2_000)
    #expect(stage.hasEnded(idle))
    #expect(stage.isDrained)
  }

  @Test mutating func hardlyWaitsForIdleClientsWhenItEndsSoon() {
    let idle = stage.ask(HTTPStage.get)
    let (backend, _) = stage.accept()
    stage.send(HTTPStage.ok, on: backend)
    stage.tell(.drain, .hurry)
    #expect(!stage.hasEnded(idle))
    stage.wait(milliseconds: 200)
    #expect(stage.hasEnded(idle))
    #expect(stage.isDrained)
  }

  @Test(arguments: [
    ("GET /api HTTP/1.1\r\nHost a", 400, ""), ("GET /%zz HTTP/1.1\r\nHost: a", 400, "/%zz"),
    ("GET /other HTTP/1.1\r\nHost: a", 404, "/other"),
    ("PUT /api HTTP/1.1\r\nHost: a\r\nContent-Length: 11", 413, "/api"),
    ("GET /\(String(repeating: "x", count: 40)) HTTP/1.1", 414, ""),
    ("GET /api HTTP/1.1\r\nA: 1\r\nB: 2\r\nC: 3", 431, ""),
  ])
  func refusalsAreInTheAccessLog(head: String, status: Int, target: String) {
    var stage = HTTPStage("10.0.0.1:80") { settings in
      settings.routes = [Route(path: "/api", pool: "web")]
      settings.limits.messages.bodyBytesMax = 10
      settings.limits.messages.lineBytesMax = 40
      settings.limits.messages.fieldsMax = 2
    }
    _ = stage.ask(head + "\r\n\r\n")
    #expect(stage.records.map(\.target) == [target])
    #expect(stage.records.first?.json(time: "").text.contains("\"status\":\(status)") == true)
  }
}
