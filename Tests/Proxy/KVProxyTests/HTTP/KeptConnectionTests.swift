import Testing

/// Connections that serve one request after the other.
struct KeptConnectionTests {
  /// Each request moves the deadlines of its connections. If each left its old one behind, a busy
  /// proxy would hold millions of them.
  @Test func manyRequestsShareOneDeadline() {
    var stage = HTTPStage("10.0.0.1:80")
    let client = stage.ask(HTTPStage.get)
    let backend = stage.accept().id
    stage.send(HTTPStage.ok, on: backend)
    for _ in 0..<99 {
      stage.wait(milliseconds: 100)
      stage.send(HTTPStage.get, on: client)
      stage.send(HTTPStage.ok, on: backend)
    }
    #expect(stage.opened.count == 1)
    let turns = stage.turns
    stage.wait(milliseconds: 54_999)
    #expect(!stage.hasEnded(backend))
    #expect(stage.turns < turns + 5)
    stage.wait(milliseconds: 1)
    #expect(stage.hasEnded(backend))
    stage.tell(.report)
    #expect(stage.report?.backends.map(\.counts.responses) == [[200: 100]])
  }

  @Test func aConnectionToABackendEndsAfterItsLastRequest() {
    var stage = HTTPStage("10.0.0.1:80") { $0.limits.backendReuse.requestsMax = 2 }
    let client = stage.ask(HTTPStage.get + HTTPStage.get)
    let backend = stage.accept().id
    stage.send(HTTPStage.ok, on: backend)
    #expect(!stage.hasEnded(backend))
    stage.send(HTTPStage.ok, on: backend)
    #expect(stage.closed == [backend] && stage.text(on: client) == HTTPStage.ok + HTTPStage.ok)
  }

  @Test(arguments: [1_000, 9_000])
  func anOldConnectionToABackendEndsOnceItIsIdle(answeredAfter: UInt64) {
    var stage = HTTPStage("10.0.0.1:80") { $0.limits.backendReuse.ageMax = 5_000_000_000 }
    let client = stage.ask(HTTPStage.get)
    let backend = stage.accept().id
    stage.wait(milliseconds: answeredAfter)
    stage.send(HTTPStage.ok, on: backend)
    #expect(stage.text(on: client) == HTTPStage.ok)
    #expect(stage.hasEnded(backend) == (answeredAfter > 5_000))
    stage.wait(milliseconds: 4_000)
    #expect(stage.closed == [backend])
  }

  @Test(arguments: [true, false])
  func aClientIsToldWhichResponseIsItsLast(isByAge: Bool) {
    var stage = HTTPStage("10.0.0.1:80") { settings in
      settings.limits.clientReuse.ageMax = isByAge ? 5_000_000_000 : 0
      settings.limits.clientReuse.requestsMax = isByAge ? 0 : 2
    }
    let client = stage.ask(HTTPStage.get)
    let backend = stage.accept().id
    stage.send(HTTPStage.ok, on: backend)
    stage.wait(milliseconds: 5_000)
    #expect(stage.text(on: client) == HTTPStage.ok && stage.closed.isEmpty)
    stage.send(HTTPStage.get, on: client)
    stage.send(HTTPStage.ok, on: backend)
    #expect(stage.text(on: client).contains("Connection: close\r\n") && stage.closed == [client])
  }
}
