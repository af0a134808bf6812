import Testing

/// Clients that end their direction of the connection while a backend has their request.
struct LeavingClientTests {
  private var stage = HTTPStage("10.0.0.1:80")
  private static let stream = "HTTP/1.1 200 OK\r\nDate: x\r\n\r\ndata: 1\n\n"

  @Test(arguments: ["", stream])
  mutating func theBackendLearnsAtOnceThatItsClientHasLeft(answer: String) {
    let client = stage.ask(HTTPStage.get)
    let backend = stage.accept().id
    stage.send(answer, on: backend)
    stage.wait(milliseconds: 250)
    stage.tell(.link(.finished(client)), .report)
    #expect(stage.aborted == [backend] && stage.closed == [client])
    #expect(stage.records.map(\.status) == [answer.isEmpty ? 0 : 200])
    #expect(stage.report?.backends.map(\.counts.failures) == [[:]])
    #expect(stage.report?.backends.map(\.peer.inFlight) == [0])
  }

  @Test mutating func anEarlyEndIsAHalfCloseHoweverSlowTheResponseIs() {
    let client = stage.ask(HTTPStage.get)
    let backend = stage.accept().id
    stage.wait(milliseconds: 249)
    stage.tell(.link(.finished(client)))
    for piece in ["HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\no", "k"] {
      stage.wait(milliseconds: 30_000)
      stage.send(piece, on: backend)
    }
    #expect(stage.text(on: client).hasSuffix("\r\n\r\nok") && stage.aborted.isEmpty)
  }

  @Test mutating func anEarlyEndWithinAResponseCountsAsLeavingAtTheFirstPause() {
    let client = stage.ask(HTTPStage.get)
    let backend = stage.accept().id
    stage.send(Self.stream, on: backend)
    stage.tell(.link(.finished(client)))
    stage.wait(milliseconds: 200)
    stage.send("data: 2\n\n", on: backend)
    stage.wait(milliseconds: 249)
    #expect(stage.aborted.isEmpty)
    stage.wait(milliseconds: 1)
    #expect(stage.aborted == [backend] && stage.closed == [client])
  }

  @Test mutating func anEndThatTheProxyReadsLateIsStillAHalfClose() {
    let padded = "GET / HTTP/1.1\r\nHost: a\r\nA: \(String(repeating: "x", count: 20_000))\r\n\r\n"
    let client = stage.ask(HTTPStage.get + padded)
    let backend = stage.accept().id
    #expect(stage.paused == [client])
    stage.wait(milliseconds: 5_000)
    stage.send(HTTPStage.ok, on: backend)
    stage.tell(.link(.finished(client)))
    stage.send(HTTPStage.ok, on: backend)
    #expect(stage.records.map(\.status) == [200, 200])
  }

  @Test mutating func aResponseWithoutALengthDoesNotLookComplete() {
    let client = stage.ask("GET / HTTP/1.0\r\n\r\n")
    let backend = stage.accept().id
    stage.send(Self.stream, on: backend)
    stage.wait(milliseconds: 1_000)
    stage.tell(.link(.finished(client)))
    #expect(stage.aborted == [backend, client])
  }

  @Test mutating func withoutTimeForAHalfCloseEveryEndCountsAsLeaving() {
    stage = HTTPStage("10.0.0.1:80") { $0.timeouts.halfClose = 0 }
    let client = stage.ask(HTTPStage.get)
    let backend = stage.accept().id
    stage.tell(.link(.finished(client)))
    #expect(stage.aborted == [backend])
  }
}
