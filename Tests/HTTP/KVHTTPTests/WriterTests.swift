import KVBasics
import Testing

@testable import KVHTTP

struct WriterTests {
  private func text(_ write: (inout HTTPWriter) throws -> Void) rethrows -> String {
    var writer = HTTPWriter()
    try write(&writer)
    return String(decoding: writer.takeBytes(), as: UTF8.self)
  }

  @Test func aRequestIsWritten() throws {
    let fields = try HTTPFields(["Host": "a", "Content-Length": "9"])
    let written = try text {
      $0.begin(
        HTTPRequestHead(method: "PUT", target: try HTTPTarget("/b?c"), framing: .length(3)),
        fields: fields)
      $0.write(body: Array("he".utf8))
      $0.write(body: Array("y".utf8))
      $0.end()
      $0.begin(HTTPRequestHead(method: "GET", target: try HTTPTarget("/")), fields: HTTPFields())
      $0.end()
    }
    #expect(
      written
        == "PUT /b?c HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nheyGET / HTTP/1.1\r\n\r\n")
  }

  @Test func chunksAreWritten() throws {
    let written = try text {
      $0.write(HTTPResponseHead(status: 200, framing: .chunked))
      $0.write(body: [UInt8](repeating: UInt8(ascii: "a"), count: 17))
      $0.write(body: [])
      $0.end(trailers: try HTTPFields(["Content-Length": "9", "Sum": "1"]))
    }
    #expect(
      written == "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n11\r\naaaaaaaaaaaaaaaaa\r\n"
        + "0\r\nSum: 1\r\n\r\n")
  }

  @Test func aHeadIsWrittenWithoutItsBody() {
    func head(_ status: Int, isForHEAD: Bool) -> String {
      text {
        $0.write(HTTPResponseHead(status: status, framing: .length(1)), isForHEAD: isForHEAD)
        $0.write(body: [0x61])
        $0.end()
      }
    }
    let length = "Content-Length: 1\r\n\r\n"
    #expect(head(200, isForHEAD: false) == "HTTP/1.1 200 OK\r\n\(length)a")
    #expect(head(200, isForHEAD: true) == "HTTP/1.1 200 OK\r\n\(length)")
    #expect(head(304, isForHEAD: false) == "HTTP/1.1 304 Not Modified\r\n\(length)")
    #expect(text { $0.write(HTTPResponseHead(status: 100)) } == "HTTP/1.1 100 Continue\r\n\r\n")
    #expect(head(204, isForHEAD: false) == "HTTP/1.1 204 No Content\r\n\r\n")
    #expect(head(599, isForHEAD: true) == "HTTP/1.1 599 \r\n\(length)")
  }

  @Test func anErrorIsWrittenAsJSON() throws {
    let error = HTTPError(
      status: 503, code: "noLeader", message: "a \"b\"",
      fields: try HTTPFields(["Retry-After": "1"]))
    let body = #"{"error":{"code":"noLeader","message":"a \"b\""}}"#
    let head = "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\n"
    let length = "Retry-After: 1\r\nContent-Length: \(body.utf8.count)\r\n\r\n"
    #expect(text { $0.write(error) } == "\(head)Connection: close\r\n\(length)\(body)")
    #expect(text { $0.write(error, keepsAlive: true) } == "\(head)\(length)\(body)")
    #expect(text { $0.write(error, isForHEAD: true, keepsAlive: true) } == head + length)
  }

  @Test func bodiesWithoutALengthDependOnTheClient() {
    for framing in [HTTPFraming.chunked, .untilClose] {
      #expect(framing.inResponse(to: .http11) == .chunked)
      #expect(framing.inResponse(to: .http10) == .untilClose)
    }
    #expect(HTTPFraming.length(3).inResponse(to: .http10) == .length(3))
  }

  /// No value can end a line, and so begin another field or message.
  @Test(arguments: [
    ("A", "b\r\nSet-Cookie: c"), ("A", "b\n"), ("A", "\r"), ("A", "\0"), ("A\r\nB", "c"),
    ("A: b", "c"), ("", "a"), ("A ", "b"),
  ])
  func noValueSplitsALine(name: String, value: String) throws {
    var fields = try HTTPFields(["A": "1"])
    #expect(throws: HTTPError.self) { try fields.append(name, value) }
    #expect(throws: HTTPError.self) { try fields.set(name, value) }
    #expect(throws: HTTPError.self) { try HTTPFields([name: value]) }
    #expect(fields.texts == ["A: 1"])
  }

  /// Heads are passed on from where they stand, however they came.
  @Test(arguments: [1, 5, Int.max])
  func aHeadIsPassedOnInOneForm(pieces: Int) throws {
    let text =
      "HTTP/1.1 200 OK\r\nA: b\r\nConnection: X-One, Close\r\nX-One: 1\r\nC:d\r\nE:\tf \r\n"
      + "G: h\r\n\t i\r\nContent-Length: 2\r\nJ : k\nL:\r\nM: n\r\n\r\nhi"
    var parser = HTTPResponseParser()
    var writer = HTTPWriter()
    var rest = Array(text.utf8)[...]
    while !rest.isEmpty {
      parser.append(Array(rest.prefix(pieces)))
      rest = rest.dropFirst(pieces)
      if let head = try parser.nextHead() {
        writer.pass(head, adding: try HTTPFields(["Via": "x"]))
        let moved = parser.moveBody(to: &writer)
        if pieces == .max { #expect(moved == 2) }
      }
      while case .bytes(let bytes)? = try parser.nextOfBody() { writer.write(body: bytes) }
    }
    writer.end()
    #expect(
      String(decoding: writer.bytes, as: UTF8.self)
        == "HTTP/1.1 200 OK\r\nA: b\r\nC: d\r\nE: f\r\nG: h i\r\nJ: k\r\nL: \r\nM: n\r\nVia: x\r\n"
        + "Content-Length: 2\r\n\r\nhi")
  }

  /// What a parser gives is written as it came, but for blanks.
  @Test func messagesArePassedOn() throws {
    let text =
      "POST /%41?a=%zz HTTP/1.1\r\nHOST: a\r\nx-Y:  \u{E4} \r\nTransfer-Encoding: chunked\r\n"
      + "\r\n3;x\r\nabc\r\n0\r\nSum: 1\r\n\r\n"
    var parser = HTTPRequestParser()
    parser.append(Array(text.utf8))
    var writer = HTTPWriter()
    while let part = try parser.next() {
      switch part {
      case .head(let head): writer.begin(head, fields: head.fields)
      case .body(let bytes): writer.write(body: bytes)
      case .end(let trailers): writer.end(trailers: trailers)
      }
    }
    let expected = text.replacing(";x", with: "").replacing(":  \u{E4} ", with: ": \u{E4}")
    #expect(String(decoding: writer.takeBytes(), as: UTF8.self) == expected)
  }
}
