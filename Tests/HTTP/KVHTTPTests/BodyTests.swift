import Testing

@testable import KVHTTP

/// Chunks and limits.
struct BodyTests {
  static let start = "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n"

  @Test func chunksHaveExtensionsAndTrailers() throws {
    let parsed = Parsed<HTTPRequestHead>(
      Self.start
        + "4;a=b\r\nWiki\r\n00a ; c=\"d;e\"\r\npedia in\r\n\r\n0  \r\nSum:  1\r\nB: c\r\n\r\n")
    let request = try #require(parsed.messages.first)
    #expect(request.text == "Wikipedia in\r\n")
    #expect(request.trailers?.texts == ["Sum: 1", "B: c"])
  }

  @Test(arguments: [
    ("\r\n", "badChunk"), ("x\r\n", "badChunk"), ("-1\r\n", "badChunk"), ("0x1\r\n", "badChunk"),
    (" 1\r\n", "badChunk"), ("1 a\r\n", "badChunk"), ("1\n", "badLineEnd"),
    ("1;a\nb\r\n", "badLineEnd"), ("1;a\rb\r\n", "badChunk"), ("1\r\nab\r\n", "badChunk"),
    ("1\r\na\n", "badLineEnd"), ("1\r\na0\r\n", "badChunk"),
    ("0000000000000001\r\n", "badChunk"), ("ffffffffffffffffffff\r\n", "badChunk"),
    ("0\r\nA: b\n\r\n", "badLineEnd"), ("0\r\n A: b\r\n", "badField"), ("0\r\nA\r\n", "badField"),
  ])
  func badChunksAreRefused(text: String, code: String) {
    let parsed = Parsed<HTTPRequestHead>(Self.start + text)
    #expect(parsed.heads.count == 1)
    #expect(parsed.failure?.status == 400)
    #expect(parsed.failure?.code == code)
  }

  @Test func aBodyMayBeAsLongAsTheLimit() {
    var limits = HTTPLimits.standard
    limits.bodyBytesMax = 4
    func code(_ text: String) -> String? {
      Parsed<HTTPRequestHead>(text, limits: limits).failure?.code
    }
    let length = "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: "
    #expect(code(length + "4\r\n\r\nabcd") == nil)
    #expect(code(length + "5\r\n\r\n") == "bodyTooLarge")
    #expect(code(Self.start + "3\r\nabc\r\n1\r\nd\r\n0\r\n\r\n") == nil)
    #expect(code(Self.start + "3\r\nabc\r\n2\r\n") == "bodyTooLarge")
    #expect(code(Self.start + "fffffffffffffff\r\n") == "bodyTooLarge")
  }

  @Test func extensionsAreLimitedTogether() {
    var limits = HTTPLimits.standard
    limits.chunkExtensionBytesMax = 8
    func code(_ text: String) -> String? {
      Parsed<HTTPRequestHead>(Self.start + text, limits: limits).failure?.code
    }
    #expect(code("1;abc\r\nx\r\n0;abc\r\n\r\n") == nil)
    #expect(code("1;abc\r\nx\r\n0;abcd\r\n\r\n") == "extensionsTooLarge")
    #expect(code("1;" + String(repeating: "a", count: 30)) == "extensionsTooLarge")
  }

  /// A line that does not end is refused as soon as it is over the limit.
  @Test func headsAreLimited() {
    func failure(_ text: String) -> HTTPError? { Parsed<HTTPRequestHead>(text).failure }
    func path(_ count: Int) -> String { "/" + String(repeating: "a", count: count - 1) }
    let rest = "\r\nHost: a\r\n"
    // A line of 8 KiB has 13 bytes besides the path.
    #expect(failure("GET \(path(8179)) HTTP/1.1\(rest)\r\n") == nil)
    #expect(failure("GET \(path(8180)) HTTP/1.1\(rest)\r\n")?.status == 414)
    #expect(failure("GET \(path(8200))")?.status == 414)

    let start = "GET / HTTP/1.1\(rest)"
    let lines = String(repeating: "A: b\r\n", count: 199)
    #expect(failure(start + lines + "\r\n") == nil)
    #expect(failure(start + lines + "A: b\r\n")?.status == 431)
    // With the Host field and the line ends these are 32 KiB.
    let long = "A: " + String(repeating: "a", count: (32 << 10) - 14)
    #expect(failure(start + long + "\r\n\r\n") == nil)
    #expect(failure(start + long + "a\r\n\r\n")?.status == 431)
    #expect(failure(start + long + "aaa")?.status == 431)
    #expect(failure(Self.start + "0\r\n" + lines + "A: b\r\nA: b\r\n\r\n")?.status == 431)
  }

  /// A proxy keeps the head until the request is answered.
  @Test func aHeadIsNotCopiedAndKeepsNoLargeBody() throws {
    let start = "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 9999\r\n\r\n"
    for (bodyCount, isShared) in [(100, true), (9_999, false)] {
      let piece = Array(start.utf8) + [UInt8](repeating: 7, count: bodyCount)
      var parser = HTTPRequestParser()
      parser.append(piece)
      let kept = try #require(try parser.nextHead()).fields.bytes
      #expect(
        (kept.withUnsafeBytes { $0.baseAddress } == piece.withUnsafeBytes { $0.baseAddress })
          == isShared)
      #expect(isShared || kept == Array(start.utf8))
    }
  }

  @Test func aPieceThatIsAllBodyIsNotCopied() throws {
    var parser = HTTPRequestParser()
    parser.append(Array("PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 1000\r\n\r\n".utf8))
    _ = try parser.next()
    #expect(try parser.next() == nil)
    let piece = [UInt8](repeating: 7, count: 600)
    parser.append(piece)
    guard case .body(let body)? = try parser.next() else {
      Issue.record("no body")
      return
    }
    #expect(body.withUnsafeBytes { $0.baseAddress } == piece.withUnsafeBytes { $0.baseAddress })
  }
}
