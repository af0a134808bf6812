/// Scores of sorted sets as eight bytes, which are in the order of the scores.
package enum Score {
  package static func bytes(_ score: Double) -> [UInt8] {
    withUnsafeBytes(of: word(score)) { Array($0) }
  }

  /// Calls `body` with the bytes of a score followed by a member, on the stack unless that is long.
  package static func withBytes<Value, Failure: Error>(
    _ score: Double, before member: UnsafeRawBufferPointer,
    _ body: (UnsafeRawBufferPointer) throws(Failure) -> Value
  ) throws(Failure) -> Value {
    let result = withUnsafeTemporaryAllocation(byteCount: byteCount + member.count, alignment: 8) {
      bytes in
      bytes.storeBytes(of: word(score), as: UInt64.self)
      UnsafeMutableRawBufferPointer(rebasing: bytes[byteCount...]).copyMemory(from: member)
      return Result { () throws(Failure) in try body(UnsafeRawBufferPointer(bytes)) }
    }
    return try result.get()
  }

  private static func word(_ score: Double) -> UInt64 {
    // Both zeros are equal.
    let bits = (score == 0 ? 0 : score).bitPattern
    return (bits >> 63 == 1 ? ~bits : bits | 1 << 63).bigEndian
  }

  package static func value(_ bytes: some Sequence<UInt8>) -> Double {
    value(ordered: bytes.prefix(8).reduce(UInt64(0)) { $0 << 8 | UInt64($1) })
  }

  /// The same, without a step for each byte.
  package static func value(_ bytes: UnsafeRawBufferPointer) -> Double {
    // Only a damaged set has shorter scores, and all versions must read them alike.
    bytes.count < byteCount ? value(bytes[...]) : value(ordered: keyWord(bytes, at: 0))
  }

  package static func value(_ bytes: RunBytes) -> Double { bytes.withUnsafeBytes { value($0) } }

  private static func value(ordered: UInt64) -> Double {
    Double(bitPattern: ordered >> 63 == 1 ? ordered & ~(1 << 63) : ~ordered)
  }

  package static let byteCount = 8
}
