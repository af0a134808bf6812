import KVBasics

/// The address of a backend: an IP address or a name, and a port.
///
/// Two spellings of one IP address are equal. The order is the same everywhere: IPv4 by number,
/// then IPv6 by number, then names as text, and finally the port.
package struct BackendAddress: Hashable, Comparable, Sendable, CustomStringConvertible {
  package enum Host: Hashable, Comparable, Sendable {
    case v4(UInt32)
    case v6(UInt128)
    /// A host name, or any other text that is not an IP address.
    case name(String)
  }

  package let host: Host
  /// 0 if the text contains no port.
  package let port: UInt16
  /// `10.0.0.1:80`, `[::1]:80` or `host:80`, in one spelling for each address; without a port only
  /// the host.
  package let text: String

  /// Reads `host:port`, with brackets around IPv6. A text in any other form counts as a name
  /// without a port.
  package init(_ text: String) {
    let (host, port) = Self.split(text)
    self.init(host: host, port: port)
  }

  package init(host: Host, port: UInt16) {
    self.host = host
    self.port = port
    let name = Self.text(of: host)
    if port == 0 {
      text = name
    } else if case .v6 = host {
      text = "[\(name)]:\(port)"
    } else {
      text = "\(name):\(port)"
    }
  }

  package var description: String { text }

  /// Only the host; IPv6 in its shortest form without brackets (RFC 5952).
  package var hostText: String { Self.text(of: host) }

  package static func < (left: Self, right: Self) -> Bool {
    left.host == right.host ? left.port < right.port : left.host < right.host
  }

  private static func split(_ text: String) -> (Host, UInt16) {
    if let endpoint = Endpoint(text), endpoint.port > 0 {
      let isBracketed = text.first == "["
      switch IPAddress(endpoint.host) {
      case .v6(let number)? where isBracketed: return (.v6(number), endpoint.port)
      case .v4(let number)?: return (.v4(number), endpoint.port)
      default: break
      }
      if !isBracketed, !endpoint.host.contains(where: { ":[]".contains($0) }) {
        return (.name(endpoint.host), endpoint.port)
      }
    }
    return switch IPAddress(text) {
    case .v4(let number): (.v4(number), 0)
    case .v6(let number): (.v6(number), 0)
    case nil: (.name(text), 0)
    }
  }

  private static func text(of host: Host) -> String {
    switch host {
    case .name(let name): name
    case .v4(let number): "\(IPAddress.v4(number))"
    case .v6(let number): "\(IPAddress.v6(number))"
    }
  }
}
