import KVJSON

/// Why a node refuses a request or a connection: words for people, and a code for programs.
package struct Reason: Hashable, Sendable, CustomStringConvertible,
  ExpressibleByStringInterpolation
{
  /// What a client decides by. Programs skip codes that they do not know.
  package enum Code: String, CaseIterable, Sendable {
    /// The node requires a login, and the hello had none.
    case loginRequired
    /// The user or the password is wrong.
    case loginWrong
    /// The login does not have the right to this request.
    case rightMissing
    /// The request needs a feature level that the group has not confirmed.
    case upgradeNeeded
    /// The node cannot read the request, or does not know a command in it.
    case unreadable
    /// The hello names another cluster than that of the node.
    case otherCluster
    /// The node accepts only connections with TLS.
    case tlsRequired

    /// Whether the login is the reason, so that repeating the request does not help.
    package var isDenial: Bool {
      switch self {
      case .loginRequired, .loginWrong, .rightMissing: true
      case .upgradeNeeded, .unreadable, .otherCluster, .tlsRequired: false
      }
    }
  }

  /// What happened, and the next step.
  package var text: String
  /// `nil`: the words are all there is.
  package var code: Code?

  package init(_ text: String, _ code: Code? = nil) {
    self.text = text
    self.code = code
  }

  package init(stringLiteral text: String) { self.init(text) }

  package var description: String { text }

  /// The same reason as that of the node at `address`.
  package func at(_ address: String) -> Reason { Reason("\(address): \(text)", code) }
}

extension Reason {
  /// Released nodes send words only, and released clients search for them: the words of a reason
  /// with a code must contain these.
  static let releasedWords: [(words: String, code: Code)] = [
    ("asks for a log-in", .loginRequired), ("wrong user or password", .loginWrong),
    (": this needs the right to ", .rightMissing), ("until the upgrade", .upgradeNeeded),
    ("these bytes are not a valid request", .unreadable),
    ("this node belongs to cluster ", .otherCluster), ("accepts only TLS", .tlsRequired),
  ]

  /// Reads the fields `reason` and `code`.
  init(_ object: JSONObject) throws(JSONError) {
    let text = try object.text("reason")
    if let name = try object.optionalText("code") {
      self.init(text, Code(rawValue: name))
    } else {
      self.init(text, Self.releasedWords.first { text.contains($0.words) }?.code)
    }
  }
}

extension FrameWriter {
  mutating func reason(_ reason: Reason) {
    text("reason", reason.text)
    if let code = reason.code { text("code", code.rawValue) }
  }
}
