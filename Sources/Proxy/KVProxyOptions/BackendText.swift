import KVArguments
import KVBalancing
import KVBasics
import KVProxy

extension BackendAddress {
  /// Reads the address of a backend as a person writes it: `10.0.0.1:9001`, `http://host:9001/`, or
  /// only a port, for this machine. Throws with the mistake.
  ///
  /// - Parameters:
  ///   - scheme: the scheme that the address may begin with.
  ///   - usualPort: the port that may be left out after that scheme.
  package init(
    typed text: String, scheme: String = "http", port usualPort: UInt16 = 80
  ) throws(ValueError) {
    var rest = trimmed(text)
    var usual: UInt16?
    if let mark = rest.firstRange(of: "://") {
      switch rest[..<mark.lowerBound].lowercased() {
      case scheme: usual = usualPort
      case "https" where scheme == "http": usual = 443
      case "rediss" where scheme == "redis": usual = usualPort
      case let name:
        let secure = ["http": ", or https://", "redis": ", or rediss://"][scheme] ?? ""
        throw ValueError("unsupported scheme '\(name)': write \(scheme)://HOST:PORT\(secure)")
      }
      rest = String(rest[mark.upperBound...])
      if rest.hasSuffix("/") { rest.removeLast() }
    }
    guard !rest.contains("@") else { throw ValueError("remove the user name and password") }
    guard !rest.contains(where: { "/?#".contains($0) }) else {
      throw ValueError("remove everything after the port: requests keep their own path")
    }
    if UInt16(rest) != nil { rest = "127.0.0.1:" + rest }
    if rest.hasPrefix(":") { rest = "127.0.0.1" + rest }
    let address = BackendAddress(DomainName.ascii(rest) ?? rest)
    if address.port > 0 {
      guard Endpoint(address.text)?.isEveryAddress == false else {
        throw ValueError(
          "this address is only for listening: name a host that the proxy can connect to")
      }
      if case .name(let name) = address.host, !Self.isHostName(name) {
        throw ValueError("'\(name)' is not a valid host name")
      }
      self = address
    } else if let usual, !rest.contains(":") || rest.hasSuffix("]"), !rest.isEmpty {
      try self.init(typed: "\(rest):\(usual)", scheme: scheme)
    } else {
      throw ValueError("write HOST:PORT, such as 127.0.0.1:9001")
    }
  }

  /// Whether the proxy connects to this backend by TLS.
  package static func isSecure(typed text: String) -> Bool {
    ["https://", "rediss://"].contains { trimmed(text).lowercased().hasPrefix($0) }
  }

  static func isHostName(_ name: String) -> Bool {
    (1...253).contains(name.utf8.count)
      && name.utf8.allSatisfy { byte in
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "0")...UInt8(ascii: "9"),
          UInt8(ascii: "-"), UInt8(ascii: "."), UInt8(ascii: "_"):
          true
        default: false
        }
      }
  }
}
