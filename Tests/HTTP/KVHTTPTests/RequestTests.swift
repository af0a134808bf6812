import Testing

@testable import KVHTTP

/// What servers take and what they refuse, by the sections of RFC 9112.
struct RequestTests {
  @Test func aRequestIsCutIntoItsParts() throws {
    let parsed = Parsed<HTTPRequestHead>(
      "PUT /v1/kv/a%20b?x=1 HTTP/1.1\r\nHost: localhost:7211\r\ncontent-LENGTH:  5 \r\nA:\r\n\r\nhello"
    )
    let request = try #require(parsed.messages.first)
    #expect(request.head.method == "PUT")
    #expect(request.head.target.bytes == Array("/v1/kv/a%20b?x=1".utf8))
    #expect(request.head.version == .http11)
    #expect(request.head.fields.texts == ["Host: localhost:7211", "content-LENGTH: 5", "A: "])
    #expect(request.head.fields["Content-Length"] == "5")
    #expect(request.head.framing == .length(5))
    #expect(request.text == "hello")
    #expect(parsed.messages.count == 1 && parsed.isComplete)
  }

  @Test func aPipelineIsCutIntoRequests() {
    let parsed = Parsed<HTTPRequestHead>(
      "GET /1 HTTP/1.1\r\nHost: a\r\n\r\n"
        + "POST /2 HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc"
        + "\r\nPOST /3 HTTP/1.1\nHost: a\nTransfer-Encoding: Chunked\n\n3\r\nabc\r\n0\r\n\r\n"
        + "GET /4 HTTP/1.1\r\nHost: a\r\n\r\nGET /5")
    #expect(
      parsed.heads.map { String(decoding: $0.target.path, as: UTF8.self) } == [
        "/1", "/2", "/3", "/4",
      ])
    #expect(parsed.messages.map(\.text) == ["", "abc", "abc", ""])
    #expect(parsed.isComplete)
  }

  static let host = "Host: a\r\n"
  static let start = "POST / HTTP/1.1\r\n" + host

  @Test(arguments: [
    // 2.2: line ends and empty lines.
    ("GET / HTTP/1.1\rHost: a\r\n\r\n", 400, "badRequest"),
    ("GET / HTTP/1.1\r\r\n" + host + "\r\n", 400, "badRequest"),
    ("\r\n\r\nGET / HTTP/1.1\r\n" + host + "\r\n", 400, "badRequest"),
    ("GET / HTTP/1.1\r\n Host: a\r\n\r\n", 400, "badField"),
    // 2.3: versions.
    ("GET / HTTP/2.0\r\n" + host + "\r\n", 505, "unsupportedVersion"),
    ("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 505, "unsupportedVersion"),
    ("GET / HTTP/0.9\r\n\r\n", 505, "unsupportedVersion"),
    ("GET /\r\n", 400, "badRequest"), ("GET / http/1.1\r\n", 400, "badRequest"),
    ("GET / HTTP/1.10\r\n", 400, "badRequest"), ("GET / HTTP/1\r\n", 400, "badRequest"),
    // 3: the first line.
    ("GET  / HTTP/1.1\r\n", 400, "badTarget"), ("GET / x HTTP/1.1\r\n", 400, "badTarget"),
    ("GET /\tHTTP/1.1\r\n", 400, "badRequest"), (" GET / HTTP/1.1\r\n", 400, "badRequest"),
    ("G\"T / HTTP/1.1\r\n", 400, "badRequest"), ("\u{16}\u{3}\u{1}", 400, "badRequest"),
    ("CONNECT a:443 HTTP/1.1\r\n", 501, "unsupportedMethod"),
    ("TRACE / HTTP/1.1\r\n", 405, "methodNotAllowed"),
    ("GET /#a HTTP/1.1\r\n", 400, "badTarget"), ("GET a HTTP/1.1\r\n", 400, "badTarget"),
    ("GET /\0 HTTP/1.1\r\n", 400, "badTarget"), ("GET http:// HTTP/1.1\r\n", 400, "badTarget"),
    ("GET http://u@a/ HTTP/1.1\r\n", 400, "badTarget"),
    ("GET ftp://a/ HTTP/1.1\r\n", 400, "badTarget"),
    // 3.2: the host.
    ("GET / HTTP/1.1\r\n\r\n", 400, "badHost"),
    ("GET http://a/ HTTP/1.1\r\n\r\n", 400, "badHost"),
    (start + "host: a\r\n\r\n", 400, "badHost"),
    ("GET / HTTP/1.0\r\n" + host + host + "\r\n", 400, "badHost"),
    ("GET / HTTP/1.1\r\nHost: a/b\r\n\r\n", 400, "badHost"),
    ("GET / HTTP/1.1\r\nHost: a b\r\n\r\n", 400, "badHost"),
    ("GET / HTTP/1.1\r\nHost: a:8o\r\n\r\n", 400, "badHost"),
    ("GET / HTTP/1.1\r\nHost: [::1\r\n\r\n", 400, "badHost"),
    // 5: fields.
    (start + "A : b\r\n\r\n", 400, "badField"), (start + "A\r\n\r\n", 400, "badField"),
    (start + ": b\r\n\r\n", 400, "badField"), (start + "A: b\r\n c\r\n\r\n", 400, "badField"),
    (start + "A: b\0\r\n\r\n", 400, "badField"), (start + "A: b\rc\r\n\r\n", 400, "badField"),
    (start + "A: b\r\r\n\r\n", 400, "badField"), (start + "Ä: b\r\n\r\n", 400, "badField"),
    (start + "\r\r\n", 400, "badField"),
    // 6.1: HTTP/1.0 has no chunks.
    ("POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n", 400, "badLength"),
  ])
  func badHeadsAreRefused(text: String, status: Int, code: String) {
    let parsed = Parsed<HTTPRequestHead>(text)
    #expect(parsed.messages == [])
    #expect(parsed.failure?.status == status)
    #expect(parsed.failure?.code == code)
    #expect(parsed.failure?.message.isEmpty == false)
  }

  /// Section 6: how long a body is.
  @Test(arguments: [
    ("Content-Length: 1\r\nTransfer-Encoding: chunked", 400, "badLength"),
    ("Content-Length: +1", 400, "badLength"), ("Content-Length: -1", 400, "badLength"),
    ("Content-Length: 0x1", 400, "badLength"), ("Content-Length: ", 400, "badLength"),
    ("Content-Length: 1 1", 400, "badLength"), ("Content-Length: 1, 1", 400, "badLength"),
    ("Content-Length: 1\r\nContent-Length: 2", 400, "badLength"),
    ("Content-Length: 1\r\nContent-Length: 01", 400, "badLength"),
    ("Content-Length: 1048577", 413, "bodyTooLarge"),
    ("Content-Length: 99999999999999999999999999", 413, "bodyTooLarge"),
    ("Transfer-Encoding: gzip", 400, "badLength"), ("Transfer-Encoding:", 400, "badLength"),
    ("Transfer-Encoding: identity", 400, "badLength"),
    ("Transfer-Encoding: chunked, gzip", 400, "badLength"),
    ("Transfer-Encoding: chunked, chunked", 400, "badLength"),
    ("Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked", 400, "badLength"),
    ("Transfer-Encoding: ,chunked", 400, "badLength"),
    ("Transfer-Encoding: xchunked", 400, "badLength"),
    ("Transfer-Encoding: \"chunked\"", 400, "badLength"),
    ("Transfer-Encoding: gzip, chunked", 501, "unsupportedCoding"),
    ("Transfer-Encoding: gzip\r\nTransfer-Encoding: chunked", 501, "unsupportedCoding"),
    ("Expect: a miracle", 417, "unknownExpectation"),
  ])
  func bodiesWithoutACertainEndAreRefused(fields: String, status: Int, code: String) {
    badHeadsAreRefused(text: Self.start + fields + "\r\n\r\n", status: status, code: code)
  }

  @Test func equalLengthsBecomeOne() throws {
    let parsed = Parsed<HTTPRequestHead>(
      Self.start + "Content-Length: 2\r\nA: b\r\ncontent-length: 2\r\n\r\nhi")
    let request = try #require(parsed.messages.first)
    #expect(request.head.fields.texts == ["Host: a", "Content-Length: 2", "A: b"])
    #expect(request.text == "hi")
  }

  @Test func theHostOfTheTargetCounts() throws {
    let parsed = Parsed<HTTPRequestHead>(
      "GET HTTP://b:80?x HTTP/1.1\r\nHost: a\r\n\r\nOPTIONS http://c HTTP/1.1\r\nHost:\r\n\r\n"
        + "GET http://d/ HTTP/1.0\r\n\r\n")
    #expect(parsed.heads.map { $0.fields["host"] } == ["b:80", "c", "d"])
    let targets = parsed.heads.map { $0.target.originForm(for: $0.method).bytes }
    #expect(targets == ["/?x", "*", "/"].map { Array($0.utf8) })
    #expect(parsed.heads.first?.target.bytes == Array("HTTP://b:80?x".utf8))
  }

  @Test(arguments: [
    ("HTTP/1.1", "", true), ("HTTP/1.1", "Connection: a, Close\r\n", false),
    ("HTTP/1.1", "Connection: a\r\nConnection: close\r\n", false), ("HTTP/1.0", "", false),
    ("HTTP/1.0", "Connection: Keep-Alive\r\n", true), ("HTTP/1.9", "", true),
    ("HTTP/1.0", "Connection: keep-alive, close\r\n", false),
  ])
  func connectionsAreKeptAsTheClientSays(version: String, fields: String, isKept: Bool) {
    let request = "GET / \(version)\r\n\(Self.host)\(fields)\r\n"
    let parsed = Parsed<HTTPRequestHead>(request + request)
    #expect(parsed.heads.first?.keepsAlive == isKept)
    // After the last request nothing is read.
    #expect(parsed.messages.count == (isKept ? 2 : 1))
    #expect(parsed.isComplete)
  }

  @Test func whatTheClientWaitsForIsTold() throws {
    func head(_ fields: String, version: String = "1.1") throws -> HTTPRequestHead {
      try #require(
        Parsed<HTTPRequestHead>("PUT / HTTP/\(version)\r\n\(Self.host)\(fields)\r\n\r\n").heads
          .first)
    }
    #expect(try head("Expect: 100-Continue\r\nContent-Length: 1").expectsContinue)
    #expect(try !head("Expect: 100-continue").expectsContinue)
    #expect(try !head("Expect: 100-continue\r\nContent-Length: 1", version: "1.0").expectsContinue)
    #expect(try head("Connection: Upgrade\r\nUpgrade: websocket").upgrade == "websocket")
    #expect(try head("Upgrade: websocket").upgrade == nil)
    #expect(try head("Connection: upgrade").upgrade == nil)
    // Java's client and `curl --http2` ask for it in each first request. No proxy can pass on what
    // belongs to it.
    #expect(try head("Connection: Upgrade, HTTP2-Settings\r\nUpgrade: H2C").upgrade == nil)
    #expect(try head("Connection: upgrade\r\nUpgrade: h2c, foo/2").upgrade == "foo/2")
  }

  @Test func afterAnUpgradeTheRestIsTakenOut() throws {
    var parser = HTTPRequestParser()
    parser.append(Array((Self.start + "\r\n\0\u{1}").utf8))
    _ = try parser.next()
    #expect(try parser.next() == .end(trailers: HTTPFields()))
    #expect(parser.takeRest() == [0, 1])
    #expect(parser.bufferedBytes == 0)
  }

  @Test func anIdleClientIsKnown() throws {
    var parser = HTTPRequestParser()
    #expect(parser.isBetweenRequests)
    for byte in (Self.start + "\r\n").utf8 {
      parser.append([byte])
      #expect(!parser.isBetweenRequests)
      _ = try parser.next()
      #expect(!parser.isBetweenRequests)
    }
    #expect(try parser.next() == .end(trailers: HTTPFields()))
    #expect(parser.isBetweenRequests)
  }

  @Test func anErrorStays() {
    var parser = HTTPRequestParser()
    parser.append(Array("GET\r\nGET / HTTP/1.1\r\n".utf8))
    for _ in 0..<2 {
      #expect(throws: HTTPError.self) { try parser.next() }
      parser.append(Array((Self.start + "\r\n").utf8))
      #expect(parser.bufferedBytes == 0)
    }
  }
}
