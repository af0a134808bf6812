/// Why the bytes of a client are not a valid request. The position in the stream is lost, so the
/// connection closes after `reply` was sent. The texts are those of Redis 7.0 (networking.c).
package enum ProtocolError: Error, Hashable, Sendable {
  case lineTooLong(Line)
  case unbalancedQuotes
  /// The number of arguments is invalid or above the limit.
  case badArgumentCount
  /// The client sent more than ten arguments before its login.
  case strangersArgumentCount
  /// An argument does not begin with `$`.
  case expectedArgument(found: UInt8)
  /// The length of an argument is invalid or above the limit.
  case badArgumentLength
  /// An argument is longer than allowed before a login.
  case strangersArgumentLength
  /// All arguments together are above the limit. At its own such limit, Redis closes the connection
  /// without an answer.
  case requestTooLong
  /// The line begins with `POST` or `Host:`, so a web page is probably misusing a browser to send
  /// requests here. Redis closes the connection without an answer.
  case anotherProtocol

  /// The purpose of a line.
  package enum Line: Hashable, Sendable { case inline, argumentCount, argumentLength }

  /// The answer before the connection closes, without `-` and line end; `nil`: none.
  package var reply: [UInt8]? {
    switch self {
    case .lineTooLong(.inline): Self.text("too big inline request")
    case .lineTooLong(.argumentCount): Self.text("too big mbulk count string")
    case .lineTooLong(.argumentLength): Self.text("too big bulk count string")
    case .unbalancedQuotes: Self.text("unbalanced quotes in request")
    case .badArgumentCount: Self.text("invalid multibulk length")
    case .strangersArgumentCount: Self.text("unauthenticated multibulk length")
    // A line end would end the reply, so it is replaced by a blank.
    case .expectedArgument(let found):
      Self.text("expected '$', got '") + [found == 0x0A || found == 0x0D ? 0x20 : found, 0x27]
    case .badArgumentLength: Self.text("invalid bulk length")
    case .strangersArgumentLength: Self.text("unauthenticated bulk length")
    case .requestTooLong, .anotherProtocol: nil
    }
  }

  /// A description for the log, without the client's bytes.
  package var summary: String {
    switch self {
    case .anotherProtocol:
      "a request of another protocol (POST or Host:), perhaps from a web page that misuses a "
        + "browser"
    case .requestTooLong: "a request that is longer than the limit"
    case .expectedArgument: "a request with another byte than '$' before an argument"
    default: reply.map { String(decoding: $0, as: UTF8.self) } ?? ""
    }
  }

  private static func text(_ text: String) -> [UInt8] { Array("ERR Protocol error: \(text)".utf8) }
}
