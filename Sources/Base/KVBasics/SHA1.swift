/// A SHA-1 (FIPS 180-4), by which clients of Redis name scripts. It must not protect anything.
package struct SHA1: Hashable, Sendable {
  private var words: SIMD8<UInt32> = [
    0x6745_2301, 0xEFCD_AB89, 0x98BA_DCFE, 0x1032_5476, 0xC3D2_E1F0, 0, 0, 0,
  ]

  package init(of bytes: [UInt8]) {
    var end = Array(bytes[(bytes.count & ~63)...]) + [0x80]
    end += [UInt8](repeating: 0, count: (120 - end.count % 64) % 64)
    end += withUnsafeBytes(of: (UInt64(bytes.count) * 8).bigEndian) { Array($0) }
    for (part, count) in [(bytes, bytes.count / 64), (end, end.count / 64)] {
      part.withUnsafeBytes { part in
        for block in 0..<count { add(part, at: block * 64) }
      }
    }
  }

  /// Used by dictionaries instead of the standard hash: these bits are mixed already.
  package func _rawHashValue(seed: Int) -> Int {
    let mixed = (UInt64(words[0]) << 32 | UInt64(words[1])) ^ UInt64(truncatingIfNeeded: seed)
    return Int(truncatingIfNeeded: (mixed &* 0x9E37_79B9_7F4A_7C15) >> 24)
  }

  /// The 40 hexadecimal digits in lower case.
  package var digits: [UInt8] {
    (0..<40).map { place in
      let digit = UInt8(words[place / 8] >> UInt32(28 - place % 8 * 4) & 15)
      return digit < 10 ? 0x30 + digit : 0x57 + digit
    }
  }

  /// Reads 40 hexadecimal digits in either case; `nil`: these are not.
  package init?(digits: [UInt8]) { self.init(digits: digits, in: digits.indices) }

  /// The same for a part of the bytes.
  package init?(digits: [UInt8], in range: Range<Int>) {
    guard range.count == 40, range.lowerBound >= 0, range.upperBound <= digits.count else {
      return nil
    }
    var isValid = true
    digits.withUnsafeBytes { digits in
      for place in 0..<5 {
        let eight = digits.loadUnaligned(
          fromByteOffset: range.lowerBound + 8 * place, as: UInt64.self
        ).littleEndian
        // Only letters have the bit 0x40, and those in lower case also 0x20.
        let word = HexadecimalDigits.value(of: eight | (eight >> 1) & 0x2020_2020_2020_2020)
        isValid = isValid && word != nil
        words[place] = word ?? 0
      }
    }
    guard isValid else { return nil }
  }

  private mutating func add(_ bytes: UnsafeRawBufferPointer, at start: Int) {
    withUnsafeTemporaryAllocation(of: UInt32.self, capacity: 80) { schedule in
      for place in 0..<16 {
        schedule[place] = UInt32(
          bigEndian: bytes.loadUnaligned(fromByteOffset: start + place * 4, as: UInt32.self))
      }
      for place in 16..<80 {
        let sum =
          schedule[place - 3] ^ schedule[place - 8] ^ schedule[place - 14] ^ schedule[place - 16]
        schedule[place] = sum << 1 | sum >> 31
      }
      var (a, b, c, d, e) = (words[0], words[1], words[2], words[3], words[4])
      for place in 0..<80 {
        let (mix, constant): (UInt32, UInt32) =
          switch place / 20 {
          case 0: (b & c | ~b & d, 0x5A82_7999)
          case 1: (b ^ c ^ d, 0x6ED9_EBA1)
          case 2: (b & c | b & d | c & d, 0x8F1B_BCDC)
          default: (b ^ c ^ d, 0xCA62_C1D6)
          }
        let next = (a << 5 | a >> 27) &+ mix &+ e &+ constant &+ schedule[place]
        (e, d, c, b, a) = (d, c, b << 30 | b >> 2, a, next)
      }
      words = words &+ [a, b, c, d, e, 0, 0, 0]
    }
  }
}
