import KVAdmin
import KVBasics
import KVHTTP
import KVLinks
import Testing

@testable import KVHTTPAPI

/// How long connections live, and how much they may hold.
struct ConnectionTests {
  private let request = "GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n"
  private let get = "GET /v1/kv/a HTTP/1.1\r\nHost: localhost\r\n\r\n"

  @Test func requestsAreAnsweredInOrder() {
    var port = Port()
    let connection = port.connect()
    port.send(request + get + request + get, on: connection)
    #expect(port.responses(on: connection).map(\.status) == [200])
    #expect(port.operations.count == 1)
    port.finish(.reply(.noKey))
    #expect(port.responses(on: connection).map(\.status) == [404, 200])
    port.finish(.reply(.value([], version: 1)))
    #expect(port.responses(on: connection).map(\.status) == [200])
    #expect(!port.front.isBusy && port.closed.isEmpty)
  }

  @Test func aConnectionIsKeptUnlessTheClientSaysOtherwise() {
    var port = Port()
    let (old, older, new) = (port.connect(), port.connect(), port.connect())
    port.send("GET /livez HTTP/1.0\r\n\r\n", on: old)
    port.send("GET /livez HTTP/1.0\r\nConnection: keep-alive\r\n\r\n", on: older)
    port.send("GET /x HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n" + get, on: new)
    #expect(port.responses(on: older).first?["Connection"] == "keep-alive")
    #expect(port.responses(on: old).first?["Connection"] == "close")
    #expect(port.responses(on: new).map(\.status) == [404])
    #expect(port.closed == [old, new] && port.operations.isEmpty)
  }

  @Test func aNodeThatStopsKeepsNoConnection() {
    var port = Port()
    port.replica.isDraining = true
    let connection = port.connect()
    port.send(request, on: connection)
    #expect(port.responses(on: connection).first?["Connection"] == "close")
    #expect(port.closed == [connection])
  }

  @Test func aHalfClosedClientGetsItsAnswer() {
    var port = Port()
    let connection = port.connect()
    port.turn([.received(connection, Array((get + request).utf8)), .finished(connection)])
    #expect(port.closed.isEmpty)
    port.finish(.reply(.noKey))
    #expect(port.responses(on: connection).map(\.status) == [404, 200])
    #expect(port.closed == [connection])
  }

  @Test func aClientThatLeavesIsForgotten() {
    var port = Port()
    let connection = port.connect()
    port.send(get, on: connection)
    port.turn([.closed(connection, reason: "reset")])
    port.finish(.reply(.noKey))
    #expect(port.responses(on: connection).isEmpty && port.front.deadline == .max)
  }

  @Test func slowHeadsEndWith408() {
    var port = Port()
    let connection = port.connect()
    for byte in request.utf8.dropLast().prefix(10) {
      port.turn([.received(connection, [byte])])
      port.pass(milliseconds: 990)
    }
    #expect(port.responses(on: connection).isEmpty)
    port.pass(milliseconds: 700)
    #expect(port.responses(on: connection).map(\.code) == ["tooSlow"])
    #expect(port.closed == [connection])
  }

  @Test func aBodyMayTakeAsLongAsItIsLarge() {
    var port = Port()
    let connection = port.connect()
    port.send(
      "PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000\r\n\r\n", on: connection)
    for _ in 0..<30 {
      port.send(String(repeating: "x", count: 20_000), on: connection)
      port.pass(milliseconds: 1_000)
    }
    #expect(port.closed.isEmpty)
    port.pass(milliseconds: 20_000)
    #expect(port.responses(on: connection).map(\.status) == [408])
  }

  @Test func idleConnectionsEndWithoutAWord() {
    var port = Port()
    let (used, silent) = (port.connect(), port.connect())
    port.send(request, on: used)
    _ = port.responses(on: used)
    port.pass(milliseconds: 10_500)
    #expect(port.closed == [silent])
    port.pass(milliseconds: 64_000)
    #expect(port.closed == [silent])
    port.pass(milliseconds: 1_100)
    #expect(port.closed == [silent, used])
    #expect(port.responses(on: used).isEmpty && port.responses(on: silent).isEmpty)
  }

  /// A client that always has the beginning of another request on its way is not slow.
  @Test func timeBeginsAnewWithEachRequest() {
    var port = Port()
    let connection = port.connect()
    port.send("GET /l", on: connection)
    for _ in 0..<15 {
      port.pass(milliseconds: 1_000)
      port.send(request.dropFirst(6) + "GET /l", on: connection)
    }
    #expect(port.responses(on: connection).count == 15 && port.closed.isEmpty)
  }

  @Test func oneConnectionTooManyIsTold() {
    var port = Port { $0.clients.table.clientsMax = 2 }
    let first = port.connect()
    _ = port.connect()
    let third = port.connect()
    port.send(get, on: third)
    let answer = port.responses(on: third).first
    #expect(answer?.code == "tooManyConnections" && answer?["Retry-After"] == "1")
    #expect(port.closed == [third])
    port.turn([.closed(first, reason: "reset")])
    let fourth = port.connect()
    #expect(port.responses(on: fourth).isEmpty)
    #expect(String(decoding: HTTPClientLimits.fullHouse, as: UTF8.self).hasPrefix("HTTP/1.1 503 "))
  }

  @Test func livenessIsAnsweredAtTheLimitOfConnections() {
    var port = Port { $0.clients.table.clientsMax = 2 }
    let idle = (0..<40).map { _ in port.connect() }
    let probe = port.connect()
    port.send("GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n", on: probe)
    #expect(port.responses(on: probe).first?.status == 200 && port.closed.contains(probe))
    #expect(port.responses(on: idle[2]).first?.code == "tooManyConnections")
    #expect(!port.closed.contains(idle[1]))
  }

  @Test func oneQuestionTooManyIsTold() {
    var port = Port { $0.questionsMax = 1 }
    let first = port.connect()
    port.send(get, on: first)
    port.turn([.closed(first, reason: "reset")])
    #expect(port.ask("GET /v1/kv/b").code == "tooManyRequests")
    port.finish(.reply(.noKey))
    #expect(port.ask("GET /v1/kv/b").status == 999 && port.operations.count == 1)
  }

  @Test func largeHeadsAreRefused() {
    var port = Port()
    let long = String(repeating: "x", count: 40_000)
    #expect(port.ask("GET /\(long)").status == 414)
    #expect(port.ask("GET /", "A: \(long)").status == 431)
  }

  /// Requests behind one that is carried out are not received without end.
  @Test func aClientThatWaitsIsNotReadFrom() {
    var port = Port()
    let connection = port.connect()
    port.send(get, on: connection)
    port.send(String(repeating: request, count: 2_000), on: connection)
    #expect(port.paused == [connection])
    port.finish(.reply(.noKey))
    #expect(port.paused.isEmpty)
    #expect(port.responses(on: connection).count == 2_001)
  }

  @Test func allClientsHoldNoMoreThanTheyMay() {
    var port = Port { $0.clients.table.inputTotalMax = 100_000 }
    let put = "PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 60000\r\n\r\n"
    let (first, second, third) = (port.connect(), port.connect(), port.connect())
    port.send(put + String(repeating: "x", count: 60_000), on: first)
    // What the clerk holds counts although the client is gone.
    port.turn([.closed(first, reason: "reset")])
    port.send(put + String(repeating: "x", count: 50_000), on: second)
    #expect(port.responses(on: second).map(\.code) == ["tooManyBytes"])
    #expect(port.closed == [second])
    port.finish(.reply(.written(.written(version: 1))))
    port.send(put + String(repeating: "x", count: 60_000), on: third)
    #expect(port.operations.count == 1)
  }

  /// A refusal would be taken for the answer to the write that is carried out.
  @Test func whoWaitsIsClosedWithoutAnAnswer() {
    var port = Port { $0.clients.table.inputTotalMax = 10_000 }
    let connection = port.connect()
    port.send(get, on: connection)
    port.send(String(repeating: request, count: 300), on: connection)
    #expect(port.closed == [connection] && port.responses(on: connection).isEmpty)
  }

  @Test func whoDoesNotReadGetsNoMoreAnswers() {
    var port = Port()
    let connection = port.connect()
    port.send(request, on: connection)
    #expect(port.responses(on: connection).count == 1)
    port.turn([.congested(connection, true), .received(connection, Array(request.utf8))])
    port.pass(milliseconds: 100_000)
    #expect(port.responses(on: connection).isEmpty && port.closed.isEmpty)
    port.turn([.congested(connection, false)])
    #expect(port.responses(on: connection).count == 1)
  }

  /// So that the loop can tell of who does not read before all is answered.
  @Test func oneTurnAnswersSoMuch() {
    var port = Port {
      $0.clients.requestsPerTurnMax = 10
      $0.clients.bytesPerTurnMax = 1 << 20
    }
    let connection = port.connect()
    port.oneTurn([.received(connection, Array(String(repeating: request, count: 25).utf8))])
    #expect(port.responses(on: connection).count == 10 && port.front.wantsTurn)
    port.turn()
    #expect(port.responses(on: connection).count == 15 && !port.front.wantsTurn)
  }
}
