import KVAccess
import KVLinks
import KVProxy
import Testing

@testable import KVHTTPProxy

/// What passes, and how it is changed on its way.
struct ForwardingTests {
  private static let forwarded =
    "X-Forwarded-For: 192.0.2.1\r\nX-Forwarded-Proto: http\r\nX-Forwarded-Host: a\r\n"
    + "Forwarded: for=192.0.2.1;host=\"a\";proto=http\r\n"

  private var stage = HTTPStage("10.0.0.1:80")

  @Test(arguments: [1, 7, Int.max])
  mutating func passesARequestAndItsResponse(pieces: Int) {
    let client = stage.connect()
    stage.send("GET /a%2Fb?c HTTP/1.1\r\nHost: a\r\nX:  y \r\n\r\n", on: client, pieces: pieces)
    let (backend, request) = stage.accept()
    #expect(stage.opened.map(\.address.text) == ["10.0.0.1:80"])
    #expect(request == "GET /a%2Fb?c HTTP/1.1\r\nHost: a\r\nX: y\r\n" + Self.forwarded + "\r\n")
    stage.send(HTTPStage.ok, on: backend, pieces: pieces)
    #expect(stage.text(on: client) == HTTPStage.ok)
    #expect(!stage.hasEnded(client) && !stage.hasEnded(backend))
  }

  @Test mutating func leavesOutWhatIsOfTheConnection() {
    let client = stage.ask(
      "GET / HTTP/1.1\r\nHost: a\r\nConnection: keep-alive, X-Mine\r\nX-Mine: 1\r\n"
        + "Keep-Alive: 5\r\nProxy-Connection: x\r\nTE: trailers, gzip\r\n\r\n")
    let (backend, request) = stage.accept()
    #expect(
      request == "GET / HTTP/1.1\r\nHost: a\r\n" + Self.forwarded
        + "TE: trailers\r\nConnection: TE\r\n\r\n")
    stage.send(
      "HTTP/1.1 200 OK\r\nConnection: X-Its\r\nX-Its: 1\r\nKeep-Alive: timeout=5\r\nDate: x\r\n"
        + "Content-Length: 0\r\n\r\n", on: backend)
    #expect(stage.text(on: client) == "HTTP/1.1 200 OK\r\nDate: x\r\nContent-Length: 0\r\n\r\n")
  }

  @Test mutating func passesWhatToSpeakInstead() {
    let client = stage.ask(HTTPStage.get)
    stage.send(
      "HTTP/1.1 426 Speak newer\r\nDate: x\r\nUpgrade: HTTP/3.0\r\nConnection: Upgrade\r\n"
        + "Content-Length: 0\r\n\r\n", on: stage.accept().id)
    #expect(
      stage.text(on: client)
        == "HTTP/1.1 426 Speak newer\r\nDate: x\r\nUpgrade: HTTP/3.0\r\nConnection: upgrade\r\n"
        + "Content-Length: 0\r\n\r\n")
  }

  @Test mutating func itsOwnResponsesHaveADate() {
    let client = stage.ask("GET / HTTP/1.1\r\n\r\n")
    #expect(stage.text(on: client).contains("\r\nDate: Sun, 06 Nov 1994 08:49:37 GMT\r\n"))
  }

  @Test mutating func believesOnlyTrustedProxies() throws {
    let head =
      "GET / HTTP/1.1\r\nHost: a\r\nX-Forwarded-For: 1.1.1.1\r\nX-Forwarded-Proto: https\r\n"
      + "Forwarded: for=1.1.1.1\r\n\r\n"
    _ = stage.ask(head)
    #expect(stage.accept().request == "GET / HTTP/1.1\r\nHost: a\r\n" + Self.forwarded + "\r\n")

    let range = try #require(AddressRange("192.0.2.0/24"))
    stage = HTTPStage("10.0.0.1:80") { $0.forwarding.trustedProxies = [range] }
    _ = stage.ask(head)
    let request = stage.accept().request
    #expect(request.contains("X-Forwarded-For: 1.1.1.1, 192.0.2.1\r\n"))
    #expect(request.contains("X-Forwarded-Proto: https\r\n"))
    #expect(request.contains("Forwarded: for=1.1.1.1, for=192.0.2.1;host=\"a\";proto=http\r\n"))
  }

  @Test mutating func passesBodiesAsTheyAreFramed() {
    let client = stage.ask(
      "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n3;x=y\r\nabc\r\n")
    let (backend, head) = stage.accept()
    #expect(head.hasSuffix("Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n"))
    stage.send("0\r\nX-End: 1\r\n\r\n", on: client)
    #expect(stage.text(on: backend) == "0\r\nX-End: 1\r\n\r\n")
    stage.send(
      "HTTP/1.1 200 OK\r\nDate: x\r\nContent-Length: 9\r\nTransfer-Encoding: chunked\r\n\r\n"
        + "2\r\nok\r\n0\r\n\r\n", on: backend)
    #expect(
      stage.text(on: client)
        == "HTTP/1.1 200 OK\r\nDate: x\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n")
  }

  @Test(arguments: [
    ("1.1", "Transfer-Encoding: chunked\r\n\r\n2\r\nok\r\n", "0\r\n\r\n"),
    ("1.0", "Connection: close\r\n\r\nok", ""),
  ])
  mutating func endsBodiesWithoutLengthAsTheClientKnowsIt(
    version: String, connection: String, rest: String
  ) {
    let client = stage.ask("GET / HTTP/\(version)\r\nHost: a\r\n\r\n")
    let (backend, _) = stage.accept()
    stage.send("HTTP/1.1 200 OK\r\nDate: x\r\n\r\nok", on: backend)
    #expect(stage.text(on: client) == "HTTP/1.1 200 OK\r\nDate: x\r\n" + connection)
    stage.tell(.link(.finished(backend)))
    #expect(stage.text(on: client) == rest)
    #expect(stage.hasEnded(client) == (version == "1.0"))
    #expect(stage.hasEnded(backend))
  }

  @Test mutating func passesInterimResponses() {
    let client = stage.ask(
      "PUT / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n")
    let (backend, request) = stage.accept()
    #expect(request.contains("Expect: 100-continue\r\n"))
    #expect(stage.text(on: client) == "")
    stage.send("HTTP/1.1 100 Continue\r\n\r\n", on: backend)
    #expect(stage.text(on: client) == "HTTP/1.1 100 Continue\r\n\r\n")
    stage.send("ab", on: client)
    #expect(stage.text(on: backend) == "ab")
    stage.send(HTTPStage.ok, on: backend)
    #expect(stage.text(on: client) == HTTPStage.ok)
  }

  @Test mutating func answersInOrderOnOneConnection() {
    let client = stage.ask(HTTPStage.get + "HEAD /2 HTTP/1.1\r\nHost: a\r\n\r\n" + HTTPStage.get)
    let (backend, first) = stage.accept()
    #expect(first.hasPrefix("GET / ") && !first.contains("HEAD"))
    stage.send(HTTPStage.ok, on: backend)
    #expect(stage.text(on: backend).hasPrefix("HEAD /2 "))
    stage.send("HTTP/1.1 200 OK\r\nDate: x\r\nContent-Length: 9\r\n\r\n", on: backend)
    #expect(stage.text(on: backend).hasPrefix("GET / "))
    stage.send(HTTPStage.ok, on: backend)
    #expect(
      stage.text(on: client)
        == HTTPStage.ok + "HTTP/1.1 200 OK\r\nDate: x\r\nContent-Length: 9\r\n\r\n" + HTTPStage.ok)
    #expect(stage.opened.count == 1)
  }

  /// The response comes first, the rest of the body is dropped, and neither connection goes on.
  @Test mutating func passesAnEarlyResponse() {
    let client = stage.ask("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nabc")
    let (backend, _) = stage.accept()
    stage.send("HTTP/1.1 413 x\r\nDate: x\r\nContent-Length: 0\r\n\r\n", on: backend)
    #expect(
      stage.text(on: client)
        == "HTTP/1.1 413 x\r\nDate: x\r\nConnection: close\r\n"
        + "Content-Length: 0\r\n\r\n")
    #expect(stage.hasEnded(client) && stage.hasEnded(backend))
  }

  @Test mutating func neverCompletesWhatBreaksOff() {
    let client = stage.ask(HTTPStage.get)
    let (backend, _) = stage.accept()
    stage.send(
      "HTTP/1.1 200 OK\r\nDate: x\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nab", on: backend)
    stage.tell(.link(.finished(backend)))
    #expect(stage.text(on: client).hasSuffix("2\r\nab\r\n"))
    #expect(stage.hasEnded(client))
  }

  /// An old client cannot tell a regular end from another, unless it is an error.
  @Test mutating func abortsWhatOnlyTheConnectionEnds() {
    let client = stage.ask("GET / HTTP/1.0\r\nHost: a\r\n\r\n")
    let (backend, _) = stage.accept()
    stage.send("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nab", on: backend)
    stage.tell(.link(.finished(backend)))
    #expect(stage.aborted == [client])
  }

  @Test mutating func tunnelsAfterAnUpgrade() {
    let client = stage.ask(
      "GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
    let (backend, request) = stage.accept()
    #expect(request.hasSuffix("Upgrade: websocket\r\nConnection: upgrade\r\n\r\n"))
    stage.send(
      "HTTP/1.1 101 x\r\nDate: x\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\nhello",
      on: backend)
    #expect(
      stage.text(on: client)
        == "HTTP/1.1 101 x\r\nDate: x\r\nUpgrade: websocket\r\n"
        + "Connection: upgrade\r\n\r\nhello")
    stage.send("GET", on: client)
    #expect(stage.text(on: backend) == "GET")
    stage.tell(.link(.finished(client)))
    #expect(stage.hasEnded(backend) && !stage.hasEnded(client))
    stage.send("bye", on: backend)
    #expect(stage.text(on: client) == "bye")
    stage.tell(.link(.finished(backend)))
    #expect(stage.hasEnded(client))
  }

  @Test mutating func aClientThatHasSentAllGetsItsResponse() {
    let client = stage.ask(HTTPStage.get)
    let (backend, _) = stage.accept()
    stage.tell(.link(.finished(client)))
    #expect(!stage.hasEnded(client))
    stage.send(HTTPStage.ok, on: backend)
    #expect(stage.text(on: client) == HTTPStage.ok)
    #expect(stage.hasEnded(client))
  }

  @Test mutating func readsOnUntilAHeadIsComplete() {
    let long = String(repeating: "x", count: 25_000)
    let client = stage.connect()
    stage.send("GET / HTTP/1.1\r\nHost: a\r\nLong: \(long)\r\n\r\n", on: client, pieces: 20_000)
    #expect(stage.paused.isEmpty)
    #expect(stage.accept().request.contains(long))
  }

  /// What a client of another protocol sends early waits, and then it goes on.
  @Test mutating func readsOnInATunnel() {
    let client = stage.ask(
      "GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: x\r\n\r\n")
    let (backend, _) = stage.accept()
    let early = String(repeating: "x", count: 20_000)
    stage.send(early, on: client)
    #expect(stage.paused == [client])
    stage.send("HTTP/1.1 101 x\r\nUpgrade: x\r\n\r\n", on: backend)
    #expect(stage.text(on: backend) == early)
    #expect(stage.paused.isEmpty)
  }

  @Test mutating func anOldClientNeedNotNameAHost() {
    _ = stage.ask("GET / HTTP/1.0\r\n\r\n")
    #expect(stage.accept().request.contains("\r\nHost: 10.0.0.1:80\r\n"))
  }

  @Test mutating func holdsUpWhoeverIsFasterThanTheOther() {
    let client = stage.ask("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 99999\r\n\r\n")
    let (backend, _) = stage.accept()
    stage.tell(.link(.congested(backend, true)))
    stage.send(String(repeating: "x", count: 20_000), on: client)
    #expect(stage.text(on: backend) == "")
    #expect(stage.paused == [client])
    stage.tell(.link(.congested(backend, false)))
    #expect(stage.text(on: backend).count == 20_000)
    #expect(stage.paused.isEmpty)
    stage.tell(.link(.congested(client, true)))
    #expect(stage.paused == [backend])
    stage.tell(.link(.congested(client, false)))
    #expect(stage.paused.isEmpty)
  }

  /// The client has answers to read when the backend for its next request accepts.
  @Test mutating func holdsUpABackendThatComesWhileTheClientDoesNotRead() {
    let client = stage.ask(HTTPStage.get)
    stage.tell(.link(.congested(client, true)))
    let (backend, _) = stage.accept()
    #expect(stage.paused == [backend])
    // Its response is not read, so it cannot be late.
    stage.wait(milliseconds: 100_000)
    stage.tell(.link(.congested(client, false)))
    #expect(stage.paused.isEmpty)
    stage.send(HTTPStage.ok, on: backend)
    #expect(stage.text(on: client) == HTTPStage.ok)
  }
}
