import KVAccess
import KVBasics
import KVHTTP

extension HTTPFields {
  /// The address of the client, as reported by trusted proxies: the last one listed that is not
  /// itself a trusted proxy. Anything before it may be forged. `nil`: no address is listed.
  ///
  /// `X-Forwarded-For` takes precedence over `Forwarded` (RFC 7239), which fewer proxies support.
  func client(behind trusted: [AddressRange]) -> String? {
    let nodes =
      contains("X-Forwarded-For")
      ? elements(of: "X-Forwarded-For")
      : elements(of: "Forwarded").map { Self.parameter("for", of: $0) }
    var client: String?
    for node in nodes.reversed() {
      guard let address = Self.address(of: String(decoding: node, as: UTF8.self)) else { break }
      client = address
      if !trusted.contains(where: { $0.contains(address) }) { break }
    }
    return client
  }

  /// Whether the first proxy says that its client uses TLS.
  var reportsHTTPS: Bool {
    let schemes: [ArraySlice<UInt8>] =
      elements(of: "X-Forwarded-Proto").prefix(1)
      + elements(of: "Forwarded").prefix(1).map { Self.parameter("proto", of: $0) }
    return schemes.contains {
      $0.isEqual(ignoringCase: "https".utf8) || $0.isEqual(ignoringCase: "wss".utf8)
    }
  }

  /// The value of a parameter in one element, such as `for="[2001:db8::1]:4711";proto=https`; empty
  /// if there is none.
  private static func parameter(_ name: String, of element: ArraySlice<UInt8>) -> ArraySlice<UInt8>
  {
    for pair in element.split(separator: UInt8(ascii: ";")) {
      let pair = pair.drop { $0 == 0x20 || $0 == 0x09 }
      guard let mark = pair.firstIndex(of: UInt8(ascii: "=")),
        String(decoding: pair[..<mark], as: UTF8.self).lowercased() == name
      else { continue }
      let value = pair[(mark + 1)...]
      return value.first == UInt8(ascii: "\"") ? value.dropFirst().dropLast() : value
    }
    return []
  }

  /// The address without the port that some proxies add; `nil` for `unknown` and hidden names.
  private static func address(of node: String) -> String? {
    let host = IPAddress(node) == nil ? Endpoint(node)?.host ?? node : node
    let isBracketed = host.first == "[" && host.last == "]"
    return IPAddress(isBracketed ? String(host.dropFirst().dropLast()) : host).map { "\($0)" }
  }
}
