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
      var state: UInt16 = 0
      for byte in bytes {
        if stops(byte) { return (state, false) }
        state = state &<< 8 ^ table[Int(state &>> 8) ^ Int(byte)]
      }
      return (state, true)
    }
  }

  /// The checksum of each byte, for the polynomial 0x1021.
  private static let table: [UInt16] = (0..<256).map { byte in
    (0..<8).reduce(UInt16(byte) << 8) { state, _ in state << 1 ^ (state >> 15 == 1 ? 0x1021 : 0) }
  }

  package static func xmodem(_ bytes: [UInt8]) -> UInt16 { xmodem(bytes, in: 0..<bytes.count) }
}
