/// A 64-bit hash that only those who know its key can compute: SipHash-2-4, by Aumasson and
/// Bernstein.
package struct KeyedHash: Sendable {
  private typealias State = (UInt64, UInt64, UInt64, UInt64)

  private let start: State

  /// - Parameter key: at least 16 bytes, of which the first 16 count.
  init(key: [UInt8]) {
    let (low, high) = (Self.word(key[0..<8]), Self.word(key[8..<16]))
    start = (
      low ^ 0x736F_6D65_7073_6575, high ^ 0x646F_7261_6E64_6F6D, low ^ 0x6C79_6765_6E65_7261,
      high ^ 0x7465_6462_7974_6573
    )
  }

  /// Derives the key from all these passwords, in any order. So the hash cannot be used to test a
  /// guess at one of them without knowing all others.
  package init(passwords: [PasswordHash]) {
    let sorted = passwords.map(\.bytes).sorted { $0.lexicographicallyPrecedes($1) }
    self.init(key: SHA256.hash(of: Array(sorted.joined())))
  }

  package func value(of bytes: [UInt8]) -> UInt64 {
    var state = start
    func take(_ word: UInt64) {
      state.3 ^= word
      for _ in 0..<2 { Self.mix(&state) }
      state.0 ^= word
    }
    let whole = bytes.count / 8 * 8
    for place in stride(from: 0, to: whole, by: 8) { take(Self.word(bytes[place..<place + 8])) }
    take(Self.word(bytes[whole...]) | UInt64(bytes.count) << 56)
    state.2 ^= 0xFF
    for _ in 0..<4 { Self.mix(&state) }
    return state.0 ^ state.1 ^ state.2 ^ state.3
  }

  /// Up to eight bytes as a number, the lowest first.
  private static func word(_ bytes: ArraySlice<UInt8>) -> UInt64 {
    bytes.reversed().reduce(0) { $0 << 8 | UInt64($1) }
  }

  private static func mix(_ state: inout State) {
    func step(_ sum: inout UInt64, _ other: inout UInt64, _ count: UInt64) {
      sum &+= other
      other = rotated(other, count) ^ sum
    }
    var (a, b, c, d) = state
    step(&a, &b, 13)
    step(&c, &d, 16)
    a = rotated(a, 32)
    step(&c, &b, 17)
    step(&a, &d, 21)
    state = (a, b, rotated(c, 32), d)
  }

  /// Rotates a word to the left.
  private static func rotated(_ word: UInt64, _ count: UInt64) -> UInt64 {
    word << count | word >> (64 - count)
  }
}
