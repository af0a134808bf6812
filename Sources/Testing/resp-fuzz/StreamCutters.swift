import KVRESP

/// A parser of a stream, as the fuzzer uses it.
protocol StreamCutter {
  associatedtype Message: Equatable
  associatedtype Failure: Error & Equatable

  /// The parser's name in findings.
  var name: String { get }
  /// The number of bytes that the parser says it holds.
  var heldBytes: Int { get }
  /// The largest allowed value of ``heldBytes`` after receiving this number of bytes.
  static func heldBytesMax(received: Int) -> Int
  mutating func append(_ bytes: [UInt8])
  mutating func next() throws(Failure) -> Message?
}

/// A server's parser. The client may log in during the stream.
struct RequestCutter: StreamCutter {
  let name: String
  private var parser: RequestParser
  /// The number of requests after which the client is logged in and gets the higher limits.
  private var requestsOfStranger: Int?

  init(_ name: String, _ limits: RequestLimits, knownAfter requestsOfStranger: Int? = nil) {
    self.name = name
    parser = RequestParser(limits: limits)
    self.requestsOfStranger = requestsOfStranger
  }

  var heldBytes: Int { parser.bufferedBytes }

  /// The shortest argument takes six bytes.
  static func heldBytesMax(received: Int) -> Int {
    received + received / 6 * RequestLimits.argumentUpkeepBytes
  }

  mutating func append(_ bytes: [UInt8]) { parser.append(bytes) }

  mutating func next() throws(ProtocolError) -> RESPRequest? {
    let request = try parser.next()
    if let left = requestsOfStranger, request != nil {
      requestsOfStranger = left > 1 ? left - 1 : nil
      if left <= 1 { parser.limits = .known }
    }
    return request
  }

  static let known = RequestCutter("a client that is logged in", .known)
  static let stranger = RequestCutter("a client without a login", .stranger)
  /// Parsers with limits that even short inputs reach, and parsers whose client logs in.
  static let others = [
    RequestCutter("a client that is logged in, with low limits", Self.littleRoom(isKnown: true)),
    RequestCutter("a client without a login, with low limits", Self.littleRoom(isKnown: false)),
    RequestCutter("a client that logs in", .stranger, knownAfter: 1),
    RequestCutter(
      "a client that logs in, with low limits", Self.littleRoom(isKnown: false), knownAfter: 1),
  ]

  private static func littleRoom(isKnown: Bool) -> RequestLimits {
    RequestLimits(
      argumentsMax: 4, argumentBytesMax: 16, lineBytesMax: 24, requestBytesMax: 96,
      isKnown: isKnown)
  }
}

/// A client's parser.
struct ClientReplyCutter: StreamCutter {
  let name: String
  private var parser: ReplyParser

  init(_ name: String, _ limits: ReplyLimits) {
    self.name = name
    parser = ReplyParser(limits: limits)
  }

  /// This parser does not report what it holds.
  var heldBytes: Int { 0 }
  static func heldBytesMax(received: Int) -> Int { received }

  mutating func append(_ bytes: [UInt8]) { parser.append(bytes) }
  mutating func next() throws(ReplyError) -> RESPReply? { try parser.next() }

  static let standard = ClientReplyCutter("a client", .standard)
  static let littleRoom = ClientReplyCutter(
    "a client with low limits", ReplyLimits(bulkBytesMax: 12, elementsMax: 6, depthMax: 2))
}
