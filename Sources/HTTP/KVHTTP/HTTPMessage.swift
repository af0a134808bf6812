/// The minor versions of HTTP/1 that differ; later ones are read as 1.1.
package enum HTTPVersion: Hashable, Sendable {
  case http10
  case http11
}

/// How a message says where its body ends.
package enum HTTPFraming: Hashable, Sendable {
  /// There is no body, and none is announced.
  case none
  /// So many bytes.
  case length(Int)
  /// Chunks with a length each; trailers may follow.
  case chunked
  /// Until the connection ends; only responses.
  case untilClose

  /// How the body is sent to a client of this version: without a length it is sent in chunks, or to
  /// HTTP/1.0, which does not know chunks, until the connection ends.
  package func inResponse(to version: HTTPVersion) -> HTTPFraming {
    switch self {
    case .chunked, .untilClose: version == .http11 ? .chunked : .untilClose
    case .none, .length: self
    }
  }
}

/// What a parser gives of a message, in this order.
package enum HTTPPart<Head: Equatable & Sendable>: Equatable, Sendable {
  case head(Head)
  /// The next bytes of the body, at least one.
  case body([UInt8])
  /// The message is complete. Only a chunked one can have trailers.
  case end(trailers: HTTPFields)

  init(_ part: HTTPBodyPart) {
    self =
      switch part {
      case .bytes(let bytes): .body(bytes)
      case .end(let trailers): .end(trailers: trailers)
      }
  }
}

/// All of a request but its body.
package struct HTTPRequestHead: Equatable, Sendable {
  /// Upper and lower case differ: `GET`.
  package var method: String
  package var target: HTTPTarget
  /// What the client speaks.
  package var version: HTTPVersion
  /// With one `Host` that is valid, but for HTTP/1.0; that of the target if it names one.
  package var fields: HTTPFields
  package var framing: HTTPFraming

  package init(
    method: String, target: HTTPTarget, version: HTTPVersion = .http11,
    fields: HTTPFields = HTTPFields(), framing: HTTPFraming = .none
  ) {
    self.method = method
    self.target = target
    self.version = version
    self.fields = fields
    self.framing = framing
  }

  /// Whether the client may send another request on the connection.
  package var keepsAlive: Bool { fields.keepAlive(version) }

  /// Whether the client sends the body only after a response 100, or after a pause.
  package var expectsContinue: Bool {
    version == .http11 && framing != .none && fields.lists("100-continue", in: "Expect")
  }

  /// What the client wants to speak after a response 101, as `Upgrade` names it; `nil`: nothing.
  ///
  /// `h2c` is left out: it comes with a field for the next party alone, without which a server has
  /// to refuse it, and HTTP/2 did away with it (RFC 9113, section 3.1).
  package var upgrade: String? {
    // Mostly there is no such field, which is quickly seen.
    guard version == .http11, fields.contains(.upgrade), fields.lists("upgrade", in: "Connection")
    else { return nil }
    let protocols = fields.elements(of: "Upgrade").filter { !$0.isEqual(ignoringCase: "h2c".utf8) }
    if protocols.isEmpty { return nil }
    return protocols.map { String(decoding: $0, as: UTF8.self) }.joined(separator: ", ")
  }
}

/// All of a response but its body.
package struct HTTPResponseHead: Equatable, Sendable {
  /// 100 to 999.
  package var status: Int
  /// The words after the status as a server sent them; `nil`: the usual ones.
  package internal(set) var phrase: [UInt8]?
  /// What the server speaks.
  package var version: HTTPVersion
  package var fields: HTTPFields
  package var framing: HTTPFraming

  package init(
    status: Int, phrase: [UInt8]? = nil, version: HTTPVersion = .http11,
    fields: HTTPFields = HTTPFields(), framing: HTTPFraming = .none
  ) {
    self.status = status
    self.phrase = phrase
    self.version = version
    self.fields = fields
    self.framing = framing
  }

  /// Whether the final response is still to come. 101 is final: another protocol follows.
  package var isInterim: Bool { Self.isInterim(status) }
  static func isInterim(_ status: Int) -> Bool { (100..<200).contains(status) && status != 101 }

  /// Whether the connection can be used for another request after this response.
  package var keepsAlive: Bool {
    // Chunks in 1.0 are a mistake after which the connection is not to be trusted (RFC 9112, 6.1).
    framing != .untilClose && !(framing == .chunked && version == .http10)
      && fields.keepAlive(version)
  }
}
