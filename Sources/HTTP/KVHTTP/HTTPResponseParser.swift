/// Cuts the bytes of a server into responses, and each into its parts. As ``HTTPRequestParser``,
/// but it bears more: folded lines, blanks before a colon, and control characters in values.
///
/// A response 100, 102 or 103 is a head alone: there is no end until the final response has come.
package struct HTTPResponseParser: Sendable {
  /// Whether the next response is to a HEAD request, and so has no body. To be set for each.
  package var isForHEAD = false
  /// For what has not been read yet.
  package var limits: HTTPLimits
  private var input = InputBuffer()
  private var stage = Stage.statusLine
  private var line = StatusLine()
  private var fields: FieldReader
  private var body: BodyReader
  private var isFinished = false
  private var failure: HTTPError?
  /// Whether there is a failure, which is quicker to read.
  private var hasFailed = false

  private enum Stage: Sendable {
    case statusLine, fields, body
    /// The connection is of no more use for HTTP.
    case over
  }

  package init(limits: HTTPLimits = .standard) {
    self.limits = limits
    fields = FieldReader(limits: limits, isLenient: true)
    body = BodyReader(.none, limits: limits, bytesMax: 0)
  }

  /// Bytes held that are not read yet. Any between two responses are nobody's: such a connection is
  /// not to be used again.
  package var bufferedBytes: Int { input.count }

  /// Takes the next bytes of the connection. After an error they are dropped.
  package mutating func append(_ bytes: [UInt8]) {
    if !hasFailed { input.append(bytes) }
  }

  /// The server has sent all that it will: some bodies end so, and others break off.
  package mutating func finish() { isFinished = true }

  /// The next part, or `nil` until more bytes have come. Throws 502, as a proxy answers, if the
  /// response is malformed or breaks off; after that every call does.
  package mutating func next() throws(HTTPError) -> HTTPPart<HTTPResponseHead>? {
    stage == .body ? try nextOfBody().map { HTTPPart($0) } : try nextHead().map { .head($0) }
  }

  /// The same as ``next()`` for callers that know that a head is next, which takes less time.
  package mutating func nextHead() throws(HTTPError) -> HTTPResponseHead? {
    if hasFailed, let failure { throw failure }
    do throws(HTTPError) {
      if let head = try readHead() {
        input.releaseMemory()
        return head
      }
      if isFinished, stage != .over, stage != .statusLine || input.count > 0 { throw .brokenOff }
      return nil
    } catch {
      throw fail(error)
    }
  }

  /// The same as ``next()`` for callers that know that a body is next, or its end.
  package mutating func nextOfBody() throws(HTTPError) -> HTTPBodyPart? {
    if hasFailed, let failure { throw failure }
    guard stage == .body else { return nil }
    do throws(HTTPError) {
      if let part = try body.next(&input, &fields) {
        if body.isOver { stage = line.status == 101 ? .over : .statusLine }
        if stage != .over { input.releaseMemory() }
        return part
      }
      if !isFinished { return nil }
      guard body.endsWithConnection else { throw .brokenOff }
      stage = .over
      return .end(trailers: HTTPFields())
    } catch {
      throw fail(error)
    }
  }

  /// Writes the bytes of the body that arrived together with its head, if they are few. All others
  /// come from ``nextOfBody()``.
  ///
  /// - Returns: how many were written.
  package mutating func moveBody(to writer: inout HTTPWriter) -> Int {
    hasFailed || stage != .body ? 0 : body.move(&input, to: &writer)
  }

  private mutating func fail(_ error: HTTPError) -> HTTPError {
    let failure = HTTPError(status: 502, code: error.code, message: error.message)
    self.failure = failure
    hasFailed = true
    input = InputBuffer()
    return failure
  }

  /// Takes out what has come and is not read: after a response 101 it is of another protocol.
  package mutating func takeRest() -> [UInt8] { input.take(.max) }

  private mutating func readHead() throws(HTTPError) -> HTTPResponseHead? {
    if stage == .statusLine {
      let text = try input.line(
        bytesMax: limits.lineBytesMax,
        orThrow: .badRequest(
          "lineTooLong", "the first line has more than \(limits.lineBytesMax) bytes"))
      guard let text else { return nil }
      line = try StatusLine(text, of: input.bytes)
      fields = FieldReader(limits: limits, isLenient: true)
      stage = .fields
    }
    guard stage == .fields, var fields = try fields.next(&input) else { return nil }
    let framing = try framing(&fields)
    body = BodyReader(framing, limits: limits, bytesMax: .max)
    stage = HTTPResponseHead.isInterim(line.status) ? .statusLine : .body
    return HTTPResponseHead(
      status: line.status, phrase: line.phrase, version: line.version, fields: consume fields,
      framing: framing)
  }

  /// Where the body ends (RFC 9112, section 6.3). Of the fields about that only one stays.
  private func framing(_ fields: inout HTTPFields) throws(HTTPError) -> HTTPFraming {
    let status = line.status
    if !HTTPResponseHead.announcesBody(status), fields.contains(.contentLength) {
      fields.remove("Content-Length")
    }
    if isForHEAD || HTTPResponseHead.hasNoBody(status) { return .none }
    if fields.contains(.transferEncoding) {
      // No other was asked for by `TE`.
      let codings = fields.elements(of: "Transfer-Encoding")
      guard codings.count == 1, codings[0].isEqual(ignoringCase: "chunked".utf8) else {
        throw .badRequest(
          "unsupportedCoding", "the response uses a transfer coding other than chunked")
      }
      fields.remove("Content-Length")
      return .chunked
    }
    guard fields.contains(.contentLength) else { return .untilClose }
    guard let length = fields.takeLength(), length < .max else {
      throw .badRequest("badLength", "Content-Length is not a number, or is given several times")
    }
    return .length(length)
  }
}

/// The first line of a response.
private struct StatusLine: Sendable {
  var status = 0
  var version = HTTPVersion.http11
  /// The words after the status; `nil`: the usual ones.
  var phrase: [UInt8]?

  init() {}

  /// Reads `HTTP/1.1 200 OK`. The words after the status mean nothing, but people may read them.
  init(_ line: Range<Int>, of bytes: [UInt8]) throws(HTTPError) {
    let isRegular = bytes.withUnsafeBufferPointer {
      UnsafeBufferPointer(rebasing: $0[line]).isEqual(UnsafeBufferPointer("HTTP/1.1 200 OK"))
    }
    if isRegular {
      status = 200
      return
    }
    let start = line.lowerBound
    guard line.count >= 12, bytes[start + 8] == 0x20, line.count == 12 || bytes[start + 12] == 0x20,
      let version = HTTPVersion.Number(start..<start + 8, of: bytes)?.known,
      let status = bytes[start + 9..<start + 12].decimal, status >= 100
    else {
      throw .badRequest("badResponse", "the response does not begin with HTTP/1.1 and a status")
    }
    self.version = version
    self.status = status
    let phrase = bytes[min(start + 13, line.upperBound)..<line.upperBound]
    let usual = HTTPResponseHead.reason(status)
    let isUsual = usual.withUTF8Buffer { usual in
      phrase.withUnsafeBufferPointer { $0.elementsEqual(usual) }
    }
    if !isUsual, phrase.allSatisfy(\.isOfResponse) { self.phrase = Array(phrase) }
  }
}

extension HTTPError {
  fileprivate static var brokenOff: HTTPError {
    .badRequest("brokenOff", "the response ends before it is complete")
  }
}
