/// The 64-bit form of XXH3 with seed 0, by its specification (xxhash_spec.md, version 0.2.0). Redis
/// calls it the digest of a value. Entries of the log depend on it, so it cannot come from a
/// library that some replicas may lack.
enum XXH3 {
  private typealias Bytes = UnsafeRawBufferPointer

  private static let small: [UInt64] = [0x9E37_79B1, 0x85EB_CA77, 0xC2B2_AE3D]
  private static let large: [UInt64] = [
    0x9E37_79B1_85EB_CA87, 0xC2B2_AE3D_27D4_EB4F, 0x1656_67B1_9E37_79F9, 0x85EB_CA77_C2B2_AE63,
    0x27D4_EB2F_1656_67C5,
  ]
  private static let secret: [UInt8] = [
    0xB8, 0xFE, 0x6C, 0x39, 0x23, 0xA4, 0x4B, 0xBE, 0x7C, 0x01, 0x81, 0x2C, 0xF7, 0x21, 0xAD, 0x1C,
    0xDE, 0xD4, 0x6D, 0xE9, 0x83, 0x90, 0x97, 0xDB, 0x72, 0x40, 0xA4, 0xA4, 0xB7, 0xB3, 0x67, 0x1F,
    0xCB, 0x79, 0xE6, 0x4E, 0xCC, 0xC0, 0xE5, 0x78, 0x82, 0x5A, 0xD0, 0x7D, 0xCC, 0xFF, 0x72, 0x21,
    0xB8, 0x08, 0x46, 0x74, 0xF7, 0x43, 0x24, 0x8E, 0xE0, 0x35, 0x90, 0xE6, 0x81, 0x3A, 0x26, 0x4C,
    0x3C, 0x28, 0x52, 0xBB, 0x91, 0xC3, 0x00, 0xCB, 0x88, 0xD0, 0x65, 0x8B, 0x1B, 0x53, 0x2E, 0xA3,
    0x71, 0x64, 0x48, 0x97, 0xA2, 0x0D, 0xF9, 0x4E, 0x38, 0x19, 0xEF, 0x46, 0xA9, 0xDE, 0xAC, 0xD8,
    0xA8, 0xFA, 0x76, 0x3F, 0xE3, 0x9C, 0x34, 0x3F, 0xF9, 0xDC, 0xBB, 0xC7, 0xC7, 0x0B, 0x4F, 0x1D,
    0x8A, 0x51, 0xE0, 0x4B, 0xCD, 0xB4, 0x59, 0x31, 0xC8, 0x9F, 0x7E, 0xC9, 0xD9, 0x78, 0x73, 0x64,
    0xEA, 0xC5, 0xAC, 0x83, 0x34, 0xD3, 0xEB, 0xC3, 0xC5, 0x81, 0xA0, 0xFF, 0xFA, 0x13, 0x63, 0xEB,
    0x17, 0x0D, 0xDD, 0x51, 0xB7, 0xF0, 0xDA, 0x49, 0xD3, 0x16, 0x55, 0x26, 0x29, 0xD4, 0x68, 0x9E,
    0x2B, 0x16, 0xBE, 0x58, 0x7D, 0x47, 0xA1, 0xFC, 0x8F, 0xF8, 0xB8, 0xD1, 0x7A, 0xD0, 0x31, 0xCE,
    0x45, 0xCB, 0x3A, 0x8F, 0x95, 0x16, 0x04, 0x28, 0xAF, 0xD7, 0xFB, 0xCA, 0xBB, 0x4B, 0x40, 0x7E,
  ]

  static func hash(_ input: UnsafeRawBufferPointer) -> UInt64 {
    secret.withUnsafeBytes { secret in
      switch input.count {
      case ...16: short(input, secret)
      case ...240: medium(input, secret)
      default: long(input, secret)
      }
    }
  }

  private static func short(_ input: Bytes, _ secret: Bytes) -> UInt64 {
    let length = UInt64(input.count)
    switch input.count {
    case 0: return finalMix(secret.word(56) ^ secret.word(64))
    case 1...3:
      let bytes = [input[input.count - 1], UInt8(length), input[0], input[input.count / 2]]
      let combined = bytes.reversed().reduce(0) { $0 << 8 | UInt64($1) }
      return finalMix(combined ^ secret.half(0) ^ secret.half(4))
    case 4...8:
      var value = input.half(input.count - 4) | input.half(0) << 32
      value ^= secret.word(8) ^ secret.word(16)
      value ^= (value << 49 | value >> 15) ^ (value << 24 | value >> 40)
      value &*= 0x9FB2_1C65_1E98_DF25
      value ^= (value >> 35) &+ length
      value &*= 0x9FB2_1C65_1E98_DF25
      return value ^ value >> 28
    default:
      let low = secret.word(24) ^ secret.word(32) ^ input.word(0)
      let high = secret.word(40) ^ secret.word(48) ^ input.word(input.count - 8)
      return avalanche(length &+ low.byteSwapped &+ high &+ foldedProduct(low, high))
    }
  }

  private static func medium(_ input: Bytes, _ secret: Bytes) -> UInt64 {
    func mix(_ offset: Int, _ secretOffset: Int) -> UInt64 {
      foldedProduct(
        input.word(offset) ^ secret.word(secretOffset),
        input.word(offset + 8) ^ secret.word(secretOffset + 8))
    }
    var sum = UInt64(input.count) &* large[0]
    if input.count <= 128 {
      for round in 0...(input.count - 1) / 32 {
        sum &+= mix(16 * round, 32 * round) &+ mix(input.count - 16 * round - 16, 32 * round + 16)
      }
      return avalanche(sum)
    }
    for chunk in 0..<8 { sum &+= mix(16 * chunk, 16 * chunk) }
    sum = avalanche(sum)
    for chunk in 8..<input.count / 16 { sum &+= mix(16 * chunk, 16 * (chunk - 8) + 3) }
    return avalanche(sum &+ mix(input.count - 16, 119))
  }

  private static func long(_ input: Bytes, _ secret: Bytes) -> UInt64 {
    var sums = [small[2], large[0], large[1], large[2], large[3], small[1], large[4], small[0]]
    func accumulate(stripeAt offset: Int, _ secretOffset: Int) {
      for lane in 0..<8 {
        let word = input.word(offset + 8 * lane)
        let keyed = word ^ secret.word(secretOffset + 8 * lane)
        sums[lane ^ 1] &+= word
        sums[lane] &+= (keyed & 0xFFFF_FFFF) &* (keyed >> 32)
      }
    }
    // A block has 16 stripes of 64 bytes.
    for stripe in 0..<(input.count - 1) / 64 {
      accumulate(stripeAt: 64 * stripe, 8 * (stripe % 16))
      for lane in 0..<8 where stripe % 16 == 15 {
        sums[lane] = (sums[lane] ^ sums[lane] >> 47 ^ secret.word(128 + 8 * lane)) &* small[0]
      }
    }
    accumulate(stripeAt: input.count - 64, 121)
    let merged = stride(from: 0, to: 8, by: 2).reduce(UInt64(input.count) &* large[0]) {
      sum, lane in
      sum
        &+ foldedProduct(
          sums[lane] ^ secret.word(11 + 8 * lane), sums[lane + 1] ^ secret.word(19 + 8 * lane))
    }
    return avalanche(merged)
  }

  private static func foldedProduct(_ one: UInt64, _ other: UInt64) -> UInt64 {
    let (high, low) = one.multipliedFullWidth(by: other)
    return high ^ low
  }

  private static func avalanche(_ value: UInt64) -> UInt64 {
    let mixed = (value ^ value >> 37) &* 0x1656_6791_9E37_79F9
    return mixed ^ mixed >> 32
  }

  /// The last step of XXH64.
  private static func finalMix(_ value: UInt64) -> UInt64 {
    var mixed = (value ^ value >> 33) &* large[1]
    mixed = (mixed ^ mixed >> 29) &* large[2]
    return mixed ^ mixed >> 32
  }
}

extension UnsafeRawBufferPointer {
  fileprivate func word(_ offset: Int) -> UInt64 {
    UInt64(littleEndian: loadUnaligned(fromByteOffset: offset, as: UInt64.self))
  }

  fileprivate func half(_ offset: Int) -> UInt64 {
    UInt64(UInt32(littleEndian: loadUnaligned(fromByteOffset: offset, as: UInt32.self)))
  }
}
