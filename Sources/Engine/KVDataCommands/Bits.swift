import KVRESP
import KVRedisCommands
import KVShardMap

extension CommandFunction {
  /// Bit 0 is the highest bit of the first byte. Bits after a value are zero.
  static let bits = [
    CommandFunction("setbit") { call in
      let offset = try call.bitOffset(2)
      guard call[3].count == 1, case let bit = call[3][0] &- UInt8(ascii: "0"), bit <= 1 else {
        throw CommandError.bit
      }
      let index = Int(offset >> 3)
      let mask: UInt8 = 0x80 >> UInt8(offset & 7)
      // `nil`: the value must be extended, even for a zero.
      let old = try call.readString(1) { $0.count > index ? $0[index] : nil } ?? nil
      let new = bit == 1 ? (old ?? 0) | mask : (old ?? 0) & ~mask
      if old != new { call.edit(1, countMin: index + 1) { $0[index] = new } }
      return .integer((old ?? 0) & mask == 0 ? 0 : 1)
    },
    CommandFunction("getbit") { call in
      let offset = try call.bitOffset(2, bytesMax: CommandCall.readBytesMax)
      let byte = try call.readString(1) { $0.count > offset >> 3 ? $0[Int(offset >> 3)] : 0 } ?? 0
      return .integer(Int64(byte >> (7 - UInt8(offset & 7)) & 1))
    },
    CommandFunction("bitcount") { call in try call.countBits() },
    CommandFunction("bitpos") { call in try call.findBit() },
    CommandFunction("bitop") { call in
      var combination = try BitCombination(call)
      // A key may be named often, and everything else waits while its value is read again and
      // again.
      let sources = call.keys.dropFirst()
      let most = call.limits.combinedBytesMax
      let total = try sources.reduce(0) { sum, key in sum + (try call.length(key)) }
      guard total <= most else {
        throw CommandError(
          "ERR the values have more than \(most) bytes together: combine them in several steps")
      }
      for key in sources {
        if try call.readString(key, { combination.add($0) }) == nil {
          combination.add(UnsafeRawBufferPointer(start: nil, count: 0))
        }
      }
      if combination.bytes.isEmpty { call.remove(2) } else { try call.put(2, combination.bytes) }
      return .integer(Int64(combination.bytes.count))
    },
    CommandFunction("bitfield", "bitfield_ro") { call in
      let fields = try Bitfield(call)
      return try fields.run(&call)
    },
  ]
}

extension CommandCall {
  /// Up to which byte Redis reads bits by default. Those behind a value are zero.
  static let readBytesMax = 512 << 20

  /// - Parameter bytesMax: `nil`: the offset must be within the longest value.
  @inline(__always)
  func bitOffset(_ place: Int, bytesMax: Int? = nil) throws(CommandError) -> Int64 {
    guard let offset = strictInteger(self[place]), offset >= 0,
      offset >> 3 < bytesMax ?? valueBytesMax
    else { throw .bitOffset }
    return offset
  }

  /// Redis 7.0 looks at the range only if the key is a string; later versions look at it first.
  fileprivate func countBits() throws(CommandError) -> RESPReply {
    if rules.hasNewerRedis, count != 2 {
      guard count == 4 || count == 5 else { throw .syntax }
      _ = (try integer(2), try integer(3), try isBits(4))
    }
    guard let size = try readString(1, { $0.count }) else { return .integer(0) }
    guard count == 2 || count == 4 || count == 5 else { throw .syntax }
    var part: ClosedRange<Int64>? = clamped(0, -1, Int64(size)).map(Self.bits(ofBytes:))
    if count > 2 {
      guard let start = strictInteger(self[2]), let end = strictInteger(self[3]) else {
        throw .notAnInteger
      }
      // Redis checks this before the unit.
      if start < 0, end < 0, start > end { return .integer(0) }
      part = Self.bits(start, end, isBits: try isBits(4), Int64(size))
    }
    guard let part else { return .integer(0) }
    return .integer(try readString(1) { Self.count($0, part) } ?? 0)
  }

  private static func count(_ bytes: UnsafeRawBufferPointer, _ part: ClosedRange<Int64>) -> Int64 {
    let (first, last) = (Int(part.lowerBound >> 3), Int(part.upperBound >> 3))
    // Bits before and after the range do not count in its first and last byte.
    let before = bytes[first] & ~(0xFF >> UInt8(part.lowerBound & 7))
    let behind = bytes[last] & (0x7F >> UInt8(part.upperBound & 7))
    let all = bytes[first...last].reduce(0) { $0 + $1.nonzeroBitCount }
    return Int64(all - before.nonzeroBitCount - behind.nonzeroBitCount)
  }

  /// The position of the first such bit, or -1. A missing key counts as endless zeros.
  fileprivate func findBit() throws(CommandError) -> RESPReply {
    let bit = try integer(2)
    guard bit == 0 || bit == 1 else { throw CommandError("ERR The bit argument must be 1 or 0.") }
    if rules.hasNewerRedis, count > 3 {
      guard count <= 6 else { throw .syntax }
      _ = (try integer(3), try isBits(5), count > 4 ? try integer(4) : 0)
    }
    guard let size = try readString(1, { $0.count }) else { return .integer(bit == 1 ? -1 : 0) }
    var part: ClosedRange<Int64>? = clamped(0, -1, Int64(size)).map(Self.bits(ofBytes:))
    if count > 3 {
      guard count <= 6 else { throw .syntax }
      guard let start = strictInteger(self[3]) else { throw .notAnInteger }
      let isBits = try isBits(5)
      guard let end = count < 5 ? -1 : strictInteger(self[4]) else { throw .notAnInteger }
      part = Self.bits(start, end, isBits: isBits, Int64(size))
    }
    guard let part else { return .integer(-1) }
    let found = try readString(1) { Self.find(isOn: bit == 1, $0, part) } ?? nil
    // Without an end, zeros follow the value.
    return .integer(found ?? (bit == 0 && count < 5 ? part.upperBound + 1 : -1))
  }

  private static func find(
    isOn: Bool, _ bytes: UnsafeRawBufferPointer, _ part: ClosedRange<Int64>
  ) -> Int64? {
    let first = Int(part.lowerBound >> 3)
    let others: UInt8 = isOn ? 0 : 0xFF
    for place in first...Int(part.upperBound >> 3) where bytes[place] != others {
      // Inverted if necessary, so that the search is always for a one.
      var sought = bytes[place] ^ others
      if place == first { sought &= 0xFF >> UInt8(part.lowerBound & 7) }
      if sought == 0 { continue }
      let position = Int64(place) << 3 + Int64(sought.leadingZeroBitCount)
      return position <= part.upperBound ? position : -1
    }
    return nil
  }

  /// Whether the unit of a range, if there is one at this place, is bits instead of bytes.
  func isBits(_ place: Int) throws(CommandError) -> Bool {
    guard count > place else { return false }
    let unit = option(place)
    guard unit == "byte" || unit == "bit" else { throw .syntax }
    return unit == "bit"
  }

  /// The bits between two ends, which count bits or bytes; negative ones count from the end.
  static func bits(_ start: Int64, _ end: Int64, isBits: Bool, _ size: Int64)
    -> ClosedRange<Int64>?
  {
    isBits ? clamped(start, end, size << 3) : clamped(start, end, size).map(bits(ofBytes:))
  }

  private static func bits(ofBytes range: ClosedRange<Int64>) -> ClosedRange<Int64> {
    range.lowerBound << 3...range.upperBound << 3 + 7
  }
}
