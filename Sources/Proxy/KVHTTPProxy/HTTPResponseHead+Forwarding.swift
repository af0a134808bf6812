import KVHTTP

extension HTTPResponseHead {
  /// The fields that the proxy adds to a response.
  ///
  /// - Parameters:
  ///   - closes: the connection ends with this response.
  ///   - wall: milliseconds since 1970.
  func fieldsToAdd(
    for version: HTTPVersion, closes: Bool, wall: UInt64
  ) throws(HTTPError) -> HTTPFields {
    var added = HTTPFields()
    if !fields.contains(.date) {
      try added.append("Date", HTTPDate.text(secondsSince1970: wall / 1_000))
    }
    var options: [String] = []
    // A response 426 must name the protocol to switch to (RFC 9110, section 15.5.22).
    if status == 101 || status == 426, let upgrade = fields["Upgrade"] {
      try added.append("Upgrade", upgrade)
      options.append("upgrade")
    }
    if status != 101 {
      if closes {
        options.append("close")
      } else if version == .http10 {
        options.append("keep-alive")
      }
    }
    if !options.isEmpty { try added.append("Connection", options.joined(separator: ", ")) }
    return added
  }

  /// How many seconds the server keeps the connection open, if it says so.
  var keepAliveSeconds: UInt64? {
    guard fields.contains(.keepAlive), let text = fields["Keep-Alive"] else { return nil }
    for parameter in text.split(separator: ",") {
      let parts = parameter.split(separator: "=").map { $0.filter { $0 != " " }.lowercased() }
      if parts.count == 2, parts[0] == "timeout" { return UInt64(parts[1]) }
    }
    return nil
  }
}
