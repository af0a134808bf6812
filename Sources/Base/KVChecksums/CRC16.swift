/// CRC-16/XMODEM, which Redis Cluster uses to map keys to slots (Redis Cluster specification,
/// appendix A); 0x31C3 for "123456789".
package enum CRC16 {
  /// The checksum of a part of `bytes`; the range is clamped to the available bytes.
  package static func xmodem(_ bytes: [UInt8], in range: Range<Int>) -> UInt16 {
    let part = range.clamped(to: 0..<bytes.count)
    return bytes.withUnsafeBytes { xmodem(UnsafeRawBufferPointer(rebasing: $0[part])) }
  }

  package static func xmodem(_ bytes: UnsafeRawBufferPointer) -> UInt16 {
    xmodem(bytes) { _ in false }.checksum
  }

  /// The checksum of the bytes before the first `stop`. A closure of another module would be called
  /// for each byte.
  package static func xmodem(_ bytes: UnsafeRawBufferPointer, before stop: UInt8) -> (
    checksum: UInt16, isWhole: Bool
  ) {
    xmodem(bytes) { $0 == stop }
  }

  @inline(__always)
  private static func xmodem(_ bytes: UnsafeRawBufferPointer, until stops: (UInt8) -> Bool) -> (
    checksum: UInt16, isWhole: Bool
  ) {
    table.withUnsafeBufferPointer { table in
      var (state, offset) = (UInt16(0), 0)
      // Four lookups that need not wait for each other.
      while offset &+ 4 <= bytes.count {
        let (a, b, c, d) = (
          bytes[offset], bytes[offset &+ 1], bytes[offset &+ 2], bytes[offset &+ 3]
        )
        if stops(a) || stops(b) || stops(c) || stops(d) { break }
        let high: UInt16 = table[768 + Int(UInt8(state &>> 8) ^ a)]
        let low: UInt16 = table[512 + Int(UInt8(truncatingIfNeeded: state) ^ b)]
        state = high ^ low ^ table[256 + Int(c)] ^ table[Int(d)]
        offset &+= 4
      }
      for place in offset..<bytes.count {
        let byte = bytes[place]
        if stops(byte) { return (state, false) }
        state = state &<< 8 ^ table[Int(state &>> 8) ^ Int(byte)]
      }
      return (state, true)
    }
  }

  /// The checksum of each byte with 0 to 3 zeros after it, for the polynomial 0x1021.
  private static let table: [UInt16] = (0..<4 * 256).map { (place: Int) in
    (0..<8 * (1 + place / 256)).reduce(UInt16(place % 256) << 8) { state, _ in
      state << 1 ^ (state >> 15 == 1 ? 0x1021 : 0)
    }
  }

  package static func xmodem(_ bytes: [UInt8]) -> UInt16 { xmodem(bytes, in: 0..<bytes.count) }
}
