/// Reads an integer as Redis does: an optional `-`, digits without leading zeros, and a value
/// within 64 bits. `+5`, `05`, `-0`, blanks and the empty text are not integers.
package func strictInteger(_ bytes: [UInt8]) -> Int64? {
  bytes.withUnsafeBytes { strictInteger($0) }
}

/// Reads an integer from a part of `bytes`, by the rules of ``strictInteger(_:)``; `nil` if the
/// range is not within `bytes`.
package func strictInteger(_ bytes: [UInt8], in range: Range<Int>) -> Int64? {
  guard range.lowerBound >= 0, range.upperBound <= bytes.count else { return nil }
  return bytes.withUnsafeBytes { strictInteger(UnsafeRawBufferPointer(rebasing: $0[range])) }
}

/// Reads an integer from memory that somebody else owns.
package func strictInteger(_ bytes: UnsafeRawBufferPointer) -> Int64? {
  guard 1...20 ~= bytes.count else { return nil }
  if bytes[0] == UInt8(ascii: "0") { return bytes.count == 1 ? 0 : nil }
  // So few digits cannot overflow.
  guard bytes.count <= 18, bytes[0] != UInt8(ascii: "-") else { return longOrNegative(bytes) }
  var value: Int64 = 0
  for byte in bytes {
    let digit = byte &- UInt8(ascii: "0")
    guard digit <= 9 else { return nil }
    value = value &* 10 &+ Int64(digit)
  }
  return value
}

private func longOrNegative(_ bytes: UnsafeRawBufferPointer) -> Int64? {
  let isNegative = bytes[0] == UInt8(ascii: "-")
  var index = isNegative ? 1 : 0
  guard index < bytes.count, bytes[index] != UInt8(ascii: "0") else { return nil }
  var magnitude: UInt64 = 0
  while index < bytes.count {
    guard bytes[index] >= UInt8(ascii: "0"), bytes[index] <= UInt8(ascii: "9") else { return nil }
    let (product, isTooHigh) = magnitude.multipliedReportingOverflow(by: 10)
    let (sum, overflows) = product.addingReportingOverflow(UInt64(bytes[index] - 0x30))
    if isTooHigh || overflows { return nil }
    magnitude = sum
    index += 1
  }
  if isNegative {
    return magnitude <= Int64.min.magnitude ? Int64(truncatingIfNeeded: 0 &- magnitude) : nil
  }
  return Int64(exactly: magnitude)
}
