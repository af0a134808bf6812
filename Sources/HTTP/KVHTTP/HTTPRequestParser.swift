/// Cuts the bytes of a client into requests, one after the other, and each into its parts.
///
/// Bytes may come in any pieces, and the result is the same but for how bodies are cut. Each byte
/// is looked at a constant number of times, and of a message no more than a head is held. Whoever
/// does not ask for the next part should not append more either.
package struct HTTPRequestParser: Sendable {
  /// For what has not been read yet.
  package var limits: HTTPLimits
  private var input = InputBuffer()
  private var stage = Stage.requestLine
  /// Some clients send an empty line after a body, so one before a request is left out.
  private var hasEmptyLine = false
  private var line: RequestLine?
  private var fields: FieldReader
  private var body: BodyReader
  private var keepsAlive = true
  private var failure: HTTPError?
  /// Whether there is a failure, which is quicker to read.
  private var hasFailed = false

  private enum Stage: Sendable {
    case requestLine, fields, body
    /// The client has said that no other request follows, or made a mistake.
    case over
  }

  package init(limits: HTTPLimits = .standard) {
    self.limits = limits
    fields = FieldReader(limits: limits, isLenient: false)
    body = BodyReader(.none, limits: limits, bytesMax: 0)
  }

  /// Whether no request has begun: the client may take its time, and loses nothing when the
  /// connection is closed.
  package var isBetweenRequests: Bool { stage == .requestLine && !hasEmptyLine && input.count == 0 }

  /// Bytes held that are not read yet.
  package var bufferedBytes: Int { input.count }

  /// Takes the next bytes of the connection. After an error, or the last request that the client
  /// wants to send, they are dropped.
  package mutating func append(_ bytes: [UInt8]) {
    if stage != .over { input.append(bytes) }
  }

  /// The next part, or `nil` until more bytes have come. After an error every call throws the same.
  package mutating func next() throws(HTTPError) -> HTTPPart<HTTPRequestHead>? {
    stage == .body ? try nextOfBody().map { HTTPPart($0) } : try nextHead().map { .head($0) }
  }

  /// The same as ``next()`` for callers that know that a head is next, which takes less time.
  package mutating func nextHead() throws(HTTPError) -> HTTPRequestHead? {
    if hasFailed, let failure { throw failure }
    do throws(HTTPError) {
      let head = try readHead()
      input.releaseMemory()
      return head
    } catch {
      throw fail(error)
    }
  }

  /// The same as ``next()`` for callers that know that a body is next, or its end.
  package mutating func nextOfBody() throws(HTTPError) -> HTTPBodyPart? {
    if hasFailed, let failure { throw failure }
    guard stage == .body else { return nil }
    do throws(HTTPError) {
      let part = try body.next(&input, &fields)
      if body.isOver {
        stage = .requestLine
        hasEmptyLine = false
        if !keepsAlive { end() }
      }
      input.releaseMemory()
      return part
    } catch {
      throw fail(error)
    }
  }

  /// Sets another limit for the body of the request whose head was just read, for callers whose
  /// limit depends on the head. Throws 413 if the head announces a longer body.
  package mutating func limitBody(of head: HTTPRequestHead, to bytesMax: Int) throws(HTTPError) {
    if case .length(let length) = head.framing, length > bytesMax {
      throw fail(.bodyTooLarge(limit: bytesMax))
    }
    body = BodyReader(head.framing, limits: limits, bytesMax: bytesMax)
  }

  private mutating func fail(_ error: HTTPError) -> HTTPError {
    failure = error
    hasFailed = true
    end()
    return error
  }

  /// Takes out what has come and is not read. After a response 101 it is of another protocol, so
  /// whoever may send one asks for no part after the request.
  package mutating func takeRest() -> [UInt8] { input.take(.max) }

  private mutating func readHead() throws(HTTPError) -> HTTPRequestHead? {
    if stage == .requestLine {
      guard try readLine() else { return nil }
      fields = FieldReader(limits: limits, isLenient: false)
      stage = .fields
    }
    guard stage == .fields, let fields = try fields.next(&input), let line = line.take() else {
      return nil
    }
    let head = try line.head(fields, limits: limits)
    keepsAlive = head.keepsAlive
    body = BodyReader(head.framing, limits: limits, bytesMax: limits.bodyBytesMax)
    stage = .body
    return head
  }

  private mutating func end() {
    stage = .over
    input = InputBuffer()
  }

  /// `false` until the first line of a request is complete.
  private mutating func readLine() throws(HTTPError) -> Bool {
    while let first = input.first {
      // Said at once: a client that speaks TLS waits for a response before it ends a line.
      guard first.isOfToken || first == 0x0D || first == 0x0A else {
        throw .badRequest("badRequest", "this is not an HTTP request; it may be encrypted")
      }
      let text = try input.line(
        bytesMax: limits.lineBytesMax,
        orThrow: HTTPError(
          status: 414, code: "targetTooLong",
          message: "the first line has more than \(limits.lineBytesMax) bytes"))
      guard let text else { return false }
      if !text.isEmpty {
        line = try RequestLine(text, of: input.bytes, from: input.start)
        return true
      }
      input.drop()
      guard !hasEmptyLine else {
        throw .badRequest("badRequest", "there are empty lines before the request")
      }
      hasEmptyLine = true
    }
    return false
  }
}
