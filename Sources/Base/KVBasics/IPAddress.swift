/// An IP address, version 4 or 6, as a number.
package enum IPAddress: Hashable, Sendable, CustomStringConvertible {
  case v4(UInt32)
  case v6(UInt128)

  /// Reads four decimal numbers without leading zeros, or eight hexadecimal groups, of which one
  /// run of zeros may be omitted; `nil` for anything else.
  package init?(_ text: some StringProtocol) {
    let text = Substring(text)
    if let number = Self.v4(text) {
      self = .v4(number)
    } else if let number = Self.v6(text) {
      self = .v6(number)
    } else {
      return nil
    }
  }

  private static func v4(_ text: Substring) -> UInt32? {
    let parts = text.split(separator: ".", omittingEmptySubsequences: false)
    guard parts.count == 4 else { return nil }
    var result: UInt32 = 0
    for part in parts {
      guard let number = UInt8(part), String(number) == part else { return nil }
      result = result << 8 | UInt32(number)
    }
    return result
  }

  private static func v6(_ text: Substring) -> UInt128? {
    let parts = text.split(separator: ":", omittingEmptySubsequences: false)
    guard parts.count >= 3, parts.count <= 9 else { return nil }
    let middle = parts.indices.dropFirst().dropLast().filter { parts[$0].isEmpty }
    guard middle.count <= 1 else {
      return text == "::" ? 0 : nil
    }
    guard let gap = middle.first else { return parts.count == 8 ? number(parts[...]) : nil }
    let head = gap == 1 && parts[0].isEmpty ? parts[..<0] : parts[..<gap]
    let last = parts.count - 1
    let tail = gap == last - 1 && parts[last].isEmpty ? parts[last..<last] : parts[(gap + 1)...]
    guard head.count + tail.count < 8, let high = number(head), let low = number(tail) else {
      return nil
    }
    return (head.isEmpty ? 0 : high << UInt128(16 * (8 - head.count))) | low
  }

  private static func number(_ groups: ArraySlice<Substring>) -> UInt128? {
    var result: UInt128 = 0
    for group in groups {
      guard (1...4).contains(group.utf8.count), group.first != "+",
        let number = UInt16(group, radix: 16)
      else { return nil }
      result = result << 16 | UInt128(number)
    }
    return result
  }

  /// One spelling for each address; IPv6 in its shortest form without brackets (RFC 5952).
  package var description: String {
    switch self {
    case .v4(let number):
      return "\(number >> 24).\(number >> 16 & 255).\(number >> 8 & 255).\(number & 255)"
    case .v6(let number):
      let groups = (0..<8).map { UInt16(truncatingIfNeeded: number >> UInt128(16 * (7 - $0))) }
      func joined(_ part: ArraySlice<UInt16>) -> String {
        part.map { String($0, radix: 16) }.joined(separator: ":")
      }
      guard let zeros = Self.longestZeros(groups) else { return joined(groups[...]) }
      return joined(groups[..<zeros.lowerBound]) + "::" + joined(groups[zeros.upperBound...])
    }
  }

  /// The first of the longest runs of at least two zeros.
  private static func longestZeros(_ groups: [UInt16]) -> Range<Int>? {
    var best: Range<Int>?
    var begin = 0
    for (index, group) in groups.enumerated() {
      if group != 0 {
        begin = index + 1
      } else if index - begin + 1 >= max(2, (best?.count ?? 0) + 1) {
        best = begin..<index + 1
      }
    }
    return best
  }
}
