/// The first line of a request, and what it means for the fields that follow. Places count from the
/// start of the head.
struct RequestLine: Sendable {
  private let method: Range<Int>
  private let target: HTTPTarget.Parts
  private let version: HTTPVersion

  /// - Parameters:
  ///   - line: where it stands, without its end.
  ///   - start: where the head begins.
  init(_ line: Range<Int>, of bytes: [UInt8], from start: Int) throws(HTTPError) {
    var blank = line.lowerBound
    while blank < line.upperBound, bytes[blank].isOfToken { blank += 1 }
    var lastBlank = line.upperBound - 1
    while lastBlank > blank, bytes[lastBlank] != 0x20 { lastBlank -= 1 }
    guard blank > line.lowerBound, lastBlank > blank, bytes[blank] == 0x20 else {
      throw .badRequest("badRequest", "the first line is not METHOD TARGET HTTP/1.1")
    }
    guard let version = HTTPVersion.Number(lastBlank + 1..<line.upperBound, of: bytes) else {
      throw .badRequest("badRequest", "the first line does not end with a version of HTTP")
    }
    guard let version = version.known else {
      throw HTTPError(
        status: 505, code: "unsupportedVersion", message: "only HTTP/1.1 and HTTP/1.0 are supported"
      )
    }
    self.version = version
    method = line.lowerBound - start..<blank - start
    // GET is no method to check.
    if bytes[line.lowerBound] != UInt8(ascii: "G") {
      try Self.check(method: Self.text(line.lowerBound..<blank, of: bytes))
    }
    target = HTTPTarget.Parts(
      try HTTPTarget.Parts(blank + 1..<lastBlank, of: bytes), before: start)
  }

  private static func text(_ method: Range<Int>, of bytes: [UInt8]) -> String {
    // Nearly all requests have this method, and then no text is made.
    let isGET = bytes.withUnsafeBufferPointer {
      UnsafeBufferPointer(rebasing: $0[method]).isEqual(UnsafeBufferPointer("GET"))
    }
    return isGET ? "GET" : String(decoding: bytes[method], as: UTF8.self)
  }

  private static func check(method: String) throws(HTTPError) {
    switch method {
    case "CONNECT":
      throw HTTPError(status: 501, code: "unsupportedMethod", message: "CONNECT is not supported")
    // It would send back what only the server should see, such as cookies.
    case "TRACE":
      throw HTTPError(
        status: 405, code: "methodNotAllowed", message: "TRACE is not allowed",
        fields: try HTTPFields(["Allow": "GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS"]))
    default: break
    }
  }

  /// The head with its fields, if they are those of a request whose end is certain.
  func head(_ fields: HTTPFields, limits: HTTPLimits) throws(HTTPError) -> HTTPRequestHead {
    var head = HTTPRequestHead(
      method: Self.text(method, of: fields.bytes), target: HTTPTarget(target, in: fields.bytes),
      version: version, fields: fields)
    try checkHost(&head)
    head.framing = try framing(&head.fields, limits: limits)
    if fields.contains(.expect) {
      let expected = fields.elements(of: "Expect")
      guard expected.allSatisfy({ $0.isEqual(ignoringCase: "100-continue".utf8) }) else {
        throw HTTPError(
          status: 417, code: "unknownExpectation", message: "Expect supports only 100-continue")
      }
    }
    return head
  }

  /// RFC 9112, section 3.2.
  private func checkHost(_ head: inout HTTPRequestHead) throws(HTTPError) {
    guard let host = head.fields.firstValue(of: .host) else {
      if version == .http11 { throw .badRequest("badHost", "the request has no Host field") }
      return try replaceHost(&head)
    }
    guard head.fields.lines.count(where: { $0.field == .host }) == 1 else {
      throw .badRequest("badHost", "the request has several Host fields")
    }
    guard host.isEmpty || HTTPTarget.isAuthority(host) else {
      throw .badRequest("badHost", "the Host field contains no valid host")
    }
    try replaceHost(&head)
  }

  private func replaceHost(_ head: inout HTTPRequestHead) throws(HTTPError) {
    guard let authority = head.target.authority else { return }
    try head.fields.set("Host", String(decoding: authority, as: UTF8.self))
  }

  /// RFC 9112, section 6.3. Whatever two servers could understand in two ways is refused.
  private func framing(_ fields: inout HTTPFields, limits: HTTPLimits) throws(HTTPError)
    -> HTTPFraming
  {
    let hasLength = fields.contains(.contentLength)
    if fields.contains(.transferEncoding) {
      guard version == .http11, !hasLength else {
        throw .badRequest(
          "badLength", "Transfer-Encoding is used in HTTP/1.0, or together with Content-Length")
      }
      try checkCodings(fields)
      return .chunked
    }
    guard hasLength else { return .none }
    // Where there is no limit, a number that no integer holds is none.
    guard let length = fields.takeLength(), length < .max || limits.bodyBytesMax < .max else {
      throw .badRequest("badLength", "Content-Length is not a number, or is given several times")
    }
    guard length <= limits.bodyBytesMax else { throw .bodyTooLarge(limit: limits.bodyBytesMax) }
    return .length(length)
  }

  private func checkCodings(_ fields: HTTPFields) throws(HTTPError) {
    let chunked = "chunked".utf8
    let lines = fields.values(of: "Transfer-Encoding")
    if lines.count == 1, lines[0].isEqual(ignoringCase: chunked) { return }
    var codings = fields.elements(of: "Transfer-Encoding")
    guard let last = codings.popLast(), last.isEqual(ignoringCase: chunked), !codings.isEmpty,
      !codings.contains(where: { $0.isEqual(ignoringCase: chunked) })
    else {
      throw .badRequest("badLength", "chunked is not the last transfer coding, or occurs twice")
    }
    throw HTTPError(
      status: 501, code: "unsupportedCoding",
      message: "chunked is the only supported transfer coding")
  }
}

extension HTTPVersion {
  /// Any version, as messages name it.
  struct Number {
    let major: UInt8
    let minor: UInt8

    /// Reads `HTTP/1.1`; `nil` for anything else than one digit each.
    init?(_ text: Range<Int>, of bytes: [UInt8]) {
      guard text.count == 8 else { return nil }
      let digits = bytes.withUnsafeBufferPointer { bytes -> (UInt8, UInt8)? in
        let text = UnsafeBufferPointer(rebasing: bytes[text])
        // Another case is another protocol.
        guard text[0] == UInt8(ascii: "H"), text[1] == UInt8(ascii: "T"), text[2] == text[1],
          text[3] == UInt8(ascii: "P"), text[4] == UInt8(ascii: "/"), text[5].isDigit,
          text[6] == UInt8(ascii: "."), text[7].isDigit
        else { return nil }
        return (text[5] - 0x30, text[7] - 0x30)
      }
      guard let digits else { return nil }
      (major, minor) = digits
    }

    /// `nil` for those whose messages look different.
    var known: HTTPVersion? { major == 1 ? (minor == 0 ? .http10 : .http11) : nil }
  }
}

extension HTTPFields {
  /// The length of the body, with equal lines made one; `nil` if it is no number, or they differ.
  mutating func takeLength() -> Int? {
    var length: Range<Int>?
    var hasSeveral = false
    for line in lines where line.field == .contentLength {
      if let length {
        if bytes[line.value] != bytes[length] { return nil }
        hasSeveral = true
      } else {
        length = line.value
      }
    }
    if hasSeveral { removeRepeats(of: .contentLength) }
    return length.flatMap { bytes[$0].decimal }
  }
}
