import KVBalancing
import KVBasics

/// The first bytes on a connection to a server, which tell it the address of the client: the PROXY
/// protocol of HAProxy.
package enum ProxyHeader {
  package enum Version: String, CaseIterable, Hashable, Sendable {
    /// Version 1: one line of text.
    case v1
    /// Version 2: binary.
    case v2
  }

  /// The header for a client's connection.
  ///
  /// - Parameters:
  ///   - client: the client's address and port. If it is not an IP address, the header contains no
  ///     addresses.
  ///   - entrance: the address that the client connected to. If it is a name, or another version of
  ///     IP, the header contains only its port.
  package static func bytes(
    _ version: Version, from client: BackendAddress, to entrance: BackendAddress
  ) -> [UInt8] {
    let target: BackendAddress.Host
    switch (client.host, entrance.host) {
    case (.name, _): return ofOwnConnection(version)
    case (.v4, .v4), (.v6, .v6): target = entrance.host
    case (.v4, _): target = .v4(0)
    case (.v6, _): target = .v6(0)
    }
    let source = numbers(of: client.host)
    let isIPv4 = source.count == 4
    switch version {
    case .v1:
      let hosts = "\(text(of: source)) \(text(of: numbers(of: target)))"
      return Array("PROXY TCP\(isIPv4 ? 4 : 6) \(hosts) \(client.port) \(entrance.port)\r\n".utf8)
    case .v2:
      let ports = [client.port, entrance.port].flatMap { [UInt8($0 >> 8), UInt8($0 & 0xFF)] }
      let rest = source + numbers(of: target) + ports
      return signature + [0x21, isIPv4 ? 0x11 : 0x21, 0, UInt8(rest.count)] + rest
    }
  }

  /// The header for the proxy's own connections, such as health checks.
  package static func ofOwnConnection(_ version: Version) -> [UInt8] {
    switch version {
    case .v1: Array("PROXY UNKNOWN\r\n".utf8)
    case .v2: signature + [0x20, 0, 0, 0]
    }
  }

  /// Writes all groups of an IPv6 address in full, because not every server reads `::`.
  private static func text(of numbers: [UInt8]) -> String {
    if numbers.count == 4 { return numbers.map { "\($0)" }.joined(separator: ".") }
    return stride(from: 0, to: numbers.count, by: 2).map { place in
      let group = UInt32(numbers[place]) << 8 | UInt32(numbers[place + 1])
      // An extra leading digit keeps the zeros.
      return String(0x1_0000 | group, radix: 16).dropFirst()
    }.joined(separator: ":")
  }

  private static let signature = Array("\r\n\r\n\0\r\nQUIT\n".utf8)

  /// The bytes of the address in network order; empty for a name.
  private static func numbers(of host: BackendAddress.Host) -> [UInt8] {
    switch host {
    case .v4(let number): (0..<4).map { UInt8(truncatingIfNeeded: number >> (24 - 8 * $0)) }
    case .v6(let number): (0..<16).map { UInt8(truncatingIfNeeded: number >> (120 - 8 * $0)) }
    case .name: []
    }
  }
}

extension BackendAddress {
  /// The address of a client in the form of the system. An IPv4 client of a dual-stack socket
  /// appears as `[::ffff:10.0.0.1]:5000`.
  package init(ofClient text: String) {
    let prefix = "::ffff:"
    if let endpoint = Endpoint(text), endpoint.host.hasPrefix(prefix), endpoint.host.contains(".") {
      self.init("\(endpoint.host.dropFirst(prefix.count)):\(endpoint.port)")
    } else {
      self.init(text)
    }
  }
}
