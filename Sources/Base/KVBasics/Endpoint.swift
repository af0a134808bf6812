/// The two parts of `host:port` or `[host]:port`.
package struct Endpoint: Hashable, Sendable {
  /// The host; an IPv6 address has no brackets.
  package let host: String
  package let port: UInt16

  /// `nil` if the text does not have this form.
  package init?(_ text: String) {
    guard let colon = text.lastIndex(of: ":"), let port = UInt16(text[text.index(after: colon)...])
    else { return nil }
    var host = text[..<colon]
    if host.first == "[", host.last == "]" { host = host.dropFirst().dropLast() }
    guard !host.isEmpty else { return nil }
    self.host = String(host)
    self.port = port
  }

  /// Whether the host stands for every address of a machine. A program can listen there, but others
  /// cannot connect to it.
  package var isEveryAddress: Bool {
    let zeros = host.lowercased().hasPrefix("::ffff:") ? String(host.dropFirst(7)) : host
    return host == "*" || zeros.allSatisfy { "0:.".contains($0) }
  }
}

/// Why a typed text is not an address, in words.
package struct AddressError: Error, Hashable, Sendable, CustomStringConvertible {
  package let description: String
  package init(_ description: String) { self.description = description }
}

// Addresses as people type and save them. The result is text again, because addresses are stored
// and compared as text.
extension Endpoint {
  /// The addresses of a list, each as `host:port`. They may be separated by commas, semicolons,
  /// white space and line ends, and surrounded by quotes and a byte order mark. Empty if there is
  /// none.
  package static func list(typed text: String) throws(AddressError) -> [String] {
    var addresses: [String] = []
    for item in items(typed: text) { addresses.append(try address(typed: item)) }
    return addresses
  }

  /// The items of a typed list.
  package static func items(typed text: String) -> [String] {
    text.unicodeScalars.split { $0.properties.isWhitespace || fillers.contains($0) }
      .map { String($0) }
  }

  /// Includes the byte order mark and the zero-width space, which are invisible.
  private static let fillers = Array(",;\"'\u{FEFF}\u{200B}".unicodeScalars)

  /// The same as ``address(typed:)`` for a host that may lack its port.
  package static func address(typed text: String, usualPort: Int) throws(AddressError) -> String {
    let isBareIPv6 = !text.hasPrefix("[") && text.count { $0 == ":" } > 1
    let hasPort = !isBareIPv6 && text.contains(":") && !text.hasSuffix("]")
    let host = isBareIPv6 && !text.contains("/") ? "[\(text)]" : text
    return try address(typed: hasPort ? text : "\(host):\(usualPort)")
  }

  /// One address as `host:port`; `http://` before it and `/` after it are removed.
  package static func address(typed text: String) throws(AddressError) -> String {
    var address = text[...]
    if let scheme = text.firstRange(of: "://") {
      guard ["http", "tcp"].contains(text[..<scheme.lowerBound].lowercased()) else {
        throw AddressError(
          "'\(text)' has an unsupported scheme: write only HOST:PORT")
      }
      address = text[scheme.upperBound...]
      if address.last == "/" { address.removeLast() }
    }
    guard let colon = address.lastIndex(of: ":"), address.last != "]" else {
      throw AddressError("'\(text)' has no port: write HOST:PORT, such as 127.0.0.1:7101")
    }
    guard let port = UInt16(address[address.index(after: colon)...]), port > 0 else {
      throw AddressError("the port of '\(text)' must be a number from 1 to 65535")
    }
    guard let endpoint = Endpoint(String(address)) else {
      throw AddressError("'\(text)' has no host: write HOST:PORT, such as 127.0.0.1:7101")
    }
    guard endpoint.host != "*" else {
      throw AddressError("'\(text)' is only for listening: name a host that can be reached")
    }
    return String(address)
  }
}

extension Endpoint {
  /// Whether only this machine can reach it.
  package var isLoopback: Bool {
    ["localhost", "::1", "[::1]"].contains(host.lowercased())
      || host.hasPrefix("127.") && host.allSatisfy { $0 == "." || $0.isNumber }
  }
}
