import KVBasics

/// Addresses that begin with the same bits: `10.0.0.0/8`, `fd00::/8`, or a single one.
package struct AddressRange: Hashable, Sendable, CustomStringConvertible {
  private let first: UInt128
  /// How many bits are compared, of 32 or 128.
  private let bits: Int
  private let isIPv4: Bool

  /// Reads an address, alone or with `/` and a number of bits; `nil` for anything else. IPv6 may be
  /// in brackets.
  package init?(_ text: String) {
    let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
    guard var host = parts.first else { return nil }
    if host.first == "[", host.last == "]" {
      host = host.dropFirst().dropLast()
      guard host.contains(":") else { return nil }
    }
    guard let (number, width) = Self.number(host) else { return nil }
    var bits = width
    if parts.count == 2 {
      guard let given = Int(parts[1]), String(given) == parts[1], 0...width ~= given else {
        return nil
      }
      bits = given
    }
    self.bits = bits
    isIPv4 = width == 32
    first = Self.masked(number, bits, of: width)
  }

  /// Whether the range contains this address, given without a port. An IPv4 address in IPv6 form
  /// counts as IPv4.
  package func contains(_ host: String) -> Bool {
    // The system appends an interface to addresses that are only valid there.
    guard let (number, width) = Self.number(host.prefix { $0 != "%" }), (width == 32) == isIPv4
    else { return false }
    return Self.masked(number, bits, of: width) == first
  }

  /// Whether the range contains all addresses of its version.
  package var isAll: Bool { bits == 0 }

  package var description: String {
    let address: IPAddress = isIPv4 ? .v4(UInt32(truncatingIfNeeded: first)) : .v6(first)
    return "\(address)/\(bits)"
  }

  private static func number(_ host: Substring) -> (UInt128, Int)? {
    // The form in which the system reports an IPv4 client of a dual-stack socket.
    let mapped = "::ffff:"
    let isMapped = host.hasPrefix(mapped) && host.contains(".")
    return switch IPAddress(isMapped ? host.dropFirst(mapped.count) : host) {
    case .v4(let number)?: (UInt128(number), 32)
    case .v6(let number)?: (number, 128)
    case nil: nil
    }
  }

  private static func masked(_ number: UInt128, _ bits: Int, of width: Int) -> UInt128 {
    bits == 0 ? 0 : (number >> UInt128(width - bits)) << UInt128(width - bits)
  }
}
