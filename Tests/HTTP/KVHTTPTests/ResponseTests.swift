import Testing

@testable import KVHTTP

/// What clients and proxies take from servers, by RFC 9112, section 6.3.
struct ResponseTests {
  typealias Answers = Parsed<HTTPResponseHead>

  @Test func anAnswerIsCutIntoItsParts() throws {
    let parsed = Answers("HTTP/1.1 200 OK then\r\nContent-Length: 2\r\n\r\nhiHTTP/1.1 404\r\n")
    let answer = try #require(parsed.messages.first)
    #expect(answer.head.status == 200 && answer.head.version == .http11)
    #expect(answer.head.framing == .length(2) && answer.head.keepsAlive)
    #expect(answer.text == "hi" && answer.isComplete)
    #expect(parsed.messages.count == 1 && parsed.failure == nil)
  }

  @Test(arguments: [(200, true), (204, false), (304, false), (101, false)])
  func someAnswersHaveNoBody(status: Int, isForHEAD: Bool) throws {
    let head = "HTTP/1.1 \(status) \r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n"
    let parsed = Answers(head, isForHEAD: isForHEAD)
    let answer = try #require(parsed.messages.first)
    #expect(answer.head.framing == .none && answer.isComplete)
    // The length of a body that is elsewhere is passed on.
    #expect(answer.head.fields.contains("Content-Length") == [200, 304].contains(status))
  }

  @Test func interimAnswersComeBeforeTheFinalOne() {
    let parsed = Answers(
      "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103\r\nLink: a\r\n\r\nHTTP/1.1 201 Made\r\n"
        + "Content-Length: 0\r\n\r\n")
    #expect(parsed.heads.map(\.status) == [100, 103, 201])
    #expect(parsed.heads.map(\.isInterim) == [true, true, false])
    #expect(parsed.messages.map(\.isComplete) == [false, false, true])
  }

  @Test func chunksWinOverALength() throws {
    let parsed = Answers(
      "HTTP/1.1 200 OK\r\nContent-Length: 9\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\n\r\n"
    )
    let answer = try #require(parsed.messages.first)
    #expect(answer.head.framing == .chunked && !answer.head.fields.contains("Content-Length"))
    #expect(answer.text == "hi" && answer.isComplete)
  }

  @Test func aBodyMayEndWithTheConnection() throws {
    let text = "HTTP/1.1 200 OK\r\n\r\nhello"
    #expect(Answers(text).messages.first?.isComplete == false)
    let answer = try #require(Answers(text, isFinished: true).messages.first)
    #expect(answer.head.framing == .untilClose && !answer.head.keepsAlive)
    #expect(answer.text == "hello" && answer.isComplete)
  }

  @Test(arguments: [
    "HTTP/1.1 200", "HTTP/1.1 200 OK\r\nA: b\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nh",
    "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\n",
  ])
  func anAnswerThatBreaksOffIsAFailure(text: String) {
    #expect(Answers(text).failure == nil)
    #expect(Answers(text, isFinished: true).failure?.code == "brokenOff")
    #expect(Answers("", isFinished: true) == Answers(""))
  }

  @Test func oldHabitsOfServersAreBorne() throws {
    let parsed = Answers(
      "HTTP/1.1 200\r\nA : b\r\n\t c \r\n  \r\nD:\r\n e\r\nContent-Length: 0\n\n")
    let answer = try #require(parsed.messages.first)
    #expect(answer.head.fields.texts == ["A: b c", "D: e", "Content-Length: 0"])
    #expect(answer.isComplete)
  }

  @Test func whatPeopleReadPassesAsItCame() throws {
    for (line, sent) in [
      ("HTTP/1.1 400 No such customer", "400 No such customer"), ("HTTP/1.1 200 OK", "200 OK"),
      ("HTTP/1.1 200 ", "200 "), ("HTTP/1.0 200", "200 "), ("HTTP/1.1 200 a\rb", "200 OK"),
    ] {
      let answer = try #require(Answers("\(line)\r\nX: a\u{1}b\r\n\r\n").heads.first)
      var writer = HTTPWriter()
      writer.write(answer)
      #expect(
        String(decoding: writer.bytes, as: UTF8.self) == "HTTP/1.1 \(sent)\r\nX: a\u{1}b\r\n\r\n")
    }
  }

  @Test(arguments: [
    ("HTTP/2 200 OK\r\n", "badResponse"), ("HTTP/2.0 200 OK\r\n", "badResponse"),
    ("ICY 200 OK\r\n", "badResponse"), ("HTTP/1.1 20 OK\r\n", "badResponse"),
    ("HTTP/1.1 099 OK\r\n", "badResponse"), ("HTTP/1.1 2000 OK\r\n", "badResponse"),
    ("HTTP/1.1  200 OK\r\n", "badResponse"), ("\r\n", "badResponse"),
    ("HTTP/1.1 200 OK\r\n A: b\r\n\r\n", "badField"), ("HTTP/1.1 200 OK\r\nA\r\n\r\n", "badField"),
    ("HTTP/1.1 200 OK\r\nA: \0\r\n\r\n", "badField"),
    ("HTTP/1.1 200 OK\r\nA: b\rC: d\r\n\r\n", "badField"),
    ("HTTP/1.1 200 \(String(repeating: "a", count: 9_000))", "lineTooLong"),
    ("HTTP/1.1 200 OK\r\nContent-Length: x\r\n\r\n", "badLength"),
    ("HTTP/1.1 200 OK\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n", "badLength"),
    ("HTTP/1.1 200 OK\r\nContent-Length: 99999999999999999999\r\n\r\n", "badLength"),
    ("HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip, chunked\r\n\r\n", "unsupportedCoding"),
  ])
  func malformedAnswersAreBadGateways(text: String, code: String) {
    let parsed = Answers(text)
    #expect(parsed.messages == [])
    #expect(parsed.failure?.status == 502)
    #expect(parsed.failure?.code == code)
  }

  @Test func connectionsAreKeptAsTheServerSays() throws {
    func keepsAlive(_ head: String) throws -> Bool {
      try #require(Answers("HTTP/\(head)\r\n\r\n").heads.first).keepsAlive
    }
    #expect(try keepsAlive("1.1 200 OK\r\nContent-Length: 0"))
    #expect(try !keepsAlive("1.1 200 OK\r\nContent-Length: 0\r\nConnection: close"))
    #expect(try !keepsAlive("1.0 200 OK\r\nContent-Length: 0"))
    #expect(try keepsAlive("1.0 200 OK\r\nContent-Length: 0\r\nConnection: keep-alive"))
    #expect(
      try !keepsAlive("1.0 200 OK\r\nTransfer-Encoding: chunked\r\nConnection: keep-alive"))
  }

  @Test func afterAnUpgradeAnotherProtocolFollows() throws {
    var parser = HTTPResponseParser()
    parser.append(Array("HTTP/1.1 101 \r\nUpgrade: x\r\n\r\nHTTP".utf8))
    _ = try parser.next()
    #expect(try parser.next() == .end(trailers: HTTPFields()))
    parser.append([0])
    #expect(try parser.next() == nil)
    #expect(parser.takeRest() == Array("HTTP\0".utf8))
  }
}
