import KVHTTP
import KVProxy

extension Balance {
  /// The value that this balance hashes; empty if it does not hash, or the request has no such
  /// value.
  ///
  /// - Parameter address: the client's address, without its port.
  package func key(of head: HTTPRequestHead, from address: String) -> [UInt8] {
    switch self {
    case .hash(let key), .consistentHash(let key): key.bytes(of: head, from: address)
    case .roundRobin, .weighted, .leastConnections, .responseTime, .random: []
    }
  }
}

extension HashKey {
  /// The value of this key in a request; empty if there is none.
  ///
  /// - Parameter address: the client's address, without its port.
  package func bytes(of head: HTTPRequestHead, from address: String) -> [UInt8] {
    switch self {
    case .address: Array(address.utf8)
    case .header(let name): Array(head.fields.values(of: name).joined(separator: Array(", ".utf8)))
    case .cookie(let name): head.fields.cookie(name)
    case .query(let name): head.target.argument(name)
    case .target: head.target.originForm(for: head.method).bytes
    }
  }
}

extension HTTPTarget {
  /// The value of the first argument of the query with this name, in any letter case; empty if
  /// there is none. It is not decoded, as in nginx, so both choose the same backend.
  fileprivate func argument(_ name: String) -> [UInt8] {
    let start = Array(name.utf8) + [UInt8(ascii: "=")]
    let pair = query?.split(separator: UInt8(ascii: "&")).first {
      $0.prefix(start.count).isEqual(ignoringCase: start)
    }
    return Array(pair?.dropFirst(start.count) ?? [])
  }
}

extension HTTPFields {
  /// The value of the first cookie with this name, without surrounding quotes (RFC 6265, section
  /// 4.2.1). Names are case-sensitive. Empty if there is none.
  ///
  /// - Parameter isWanted: other values are skipped.
  func cookie(_ name: String, where isWanted: ([UInt8]) -> Bool = { _ in true }) -> [UInt8] {
    let start = Array(name.utf8) + [UInt8(ascii: "=")]
    for line in values(of: "Cookie") {
      for cookie in line.split(separator: UInt8(ascii: ";")) {
        let cookie = cookie.drop { $0 == 0x20 || $0 == 0x09 }
        guard cookie.starts(with: start) else { continue }
        var value = cookie.dropFirst(start.count)
        while let last = value.last, last == 0x20 || last == 0x09 { value.removeLast() }
        let quote = UInt8(ascii: "\"")
        if value.count > 1, value.first == quote, value.last == quote {
          value = value.dropFirst().dropLast()
        }
        if case let bytes = Array(value), isWanted(bytes) { return bytes }
      }
    }
    return []
  }
}
