/// How often a key is used, in 16 bits: a logarithmic counter, and the minute of the last use. The
/// counter follows the defaults of Redis, `lfu-log-factor 10` and `lfu-decay-time 1`.
package struct UseFrequency: Sendable {
  /// The counter of a new key, so that it is not the first to be evicted.
  private static let initial = 5
  private static let logFactor = 10

  /// One less for each minute without a use. After 256 minutes the minutes repeat.
  package private(set) var counter: Int
  private let minute: UInt8

  /// - Parameters:
  ///   - bits: those of the key; 0 if nothing is known.
  ///   - now: the replicated clock, in milliseconds.
  package init(_ bits: UInt16, now: UInt64) {
    minute = UInt8(truncatingIfNeeded: now / 60_000)
    let idle = Int(minute &- UInt8(bits >> 8))
    counter = bits == 0 ? Self.initial : max(0, Int(bits & 0xFF) - idle)
  }

  /// Never 0.
  package var bits: UInt16 { UInt16(minute) << 8 | UInt16(max(1, counter)) }

  /// Counts a use: the higher the counter, the less likely it rises.
  /// - Parameter chance: a random number; 0 always counts.
  /// - Returns: whether the counter has risen.
  package mutating func count(chance: UInt64) -> Bool {
    let odds = max(0, counter - Self.initial) * Self.logFactor + 1
    guard counter < UInt8.max, chance % UInt64(odds) == 0 else { return false }
    counter += 1
    return true
  }
}
