import KVRESP
import KVRedisCommands

extension CommandFunction {
  static let hyperLogLogs = [
    CommandFunction("pfadd") { call in
      let found = try call.hyperLogLog(1)
      var value = found ?? HyperLogLog()
      var hasChanged = found == nil
      for place in 2..<max(2, call.count) where value.add(call[place]) { hasChanged = true }
      if hasChanged { try call.put(1, value.bytes, deadline: nil) }
      return .integer(hasChanged ? 1 : 0)
    },
    CommandFunction("pfcount") { call in
      var all = HyperLogLog()
      for key in call.keys {
        if let value = try call.hyperLogLog(key) { all.merge(value) }
      }
      return .integer(all.estimate)
    },
    CommandFunction("pfmerge") { call in
      var all = HyperLogLog()
      for key in call.keys {
        if let value = try call.hyperLogLog(key) { all.merge(value) }
      }
      try call.put(1, all.bytes, deadline: nil)
      return .ok
    },
  ]
}

extension CommandCall {
  fileprivate func hyperLogLog(_ key: Int) throws(CommandError) -> HyperLogLog? {
    guard let bytes = try readString(key, { Array($0) }) else { return nil }
    return try HyperLogLog(bytes)
  }
}

/// Estimates how many different elements were added. Its bytes are those of Redis, so that a value
/// can be moved between both: `HYLL`, the encoding, three unused bytes, eight for a known estimate,
/// and the registers.
struct HyperLogLog {
  private static let registerCount = 16_384
  private static let registerBits: UInt64 = 14
  private static let headBytes = 16
  private static let denseBytes = headBytes + registerCount * 6 / 8
  /// A longer sparse value becomes a dense one.
  private static let sparseBytesMax = 3_000
  private static let sparseMax: UInt8 = 32

  private static let damaged = CommandError("INVALIDOBJ Corrupted HLL object detected")

  private var registers = [UInt8](repeating: 0, count: registerCount)
  private var isDense = false

  init() {}

  init(_ bytes: [UInt8]) throws(CommandError) {
    guard bytes.count >= Self.headBytes, bytes.starts(with: Array("HYLL".utf8)), bytes[4] <= 1,
      bytes[4] == 1 || bytes.count == Self.denseBytes
    else { throw CommandError("WRONGTYPE Key is not a valid HyperLogLog string value.") }
    isDense = bytes[4] == 0
    if isDense {
      for index in 0..<Self.registerCount {
        let (place, shift) = (Self.headBytes + index * 6 / 8, index * 6 % 8)
        let high = shift > 2 ? Int(bytes[place + 1]) << 8 : 0
        registers[index] = UInt8(truncatingIfNeeded: (Int(bytes[place]) | high) >> shift & 63)
      }
    } else {
      try readSparse(bytes[Self.headBytes...])
    }
  }

  /// Runs of equal registers: `00` and `01` begin those of zeros, `1` those of a value.
  private mutating func readSparse(_ bytes: ArraySlice<UInt8>) throws(CommandError) {
    var (index, rest) = (0, bytes)
    while let code = rest.popFirst() {
      var (count, value) = (Int(code & 0x3F) + 1, UInt8(0))
      if code & 0x80 != 0 {
        (count, value) = (Int(code & 3) + 1, code >> 2 & 31 + 1)
      } else if code & 0x40 != 0 {
        guard let low = rest.popFirst() else { throw Self.damaged }
        count = Int(code & 0x3F) << 8 + Int(low) + 1
      }
      guard index + count <= Self.registerCount else { throw Self.damaged }
      if value > 0 { for place in index..<index + count { registers[place] = value } }
      index += count
    }
    guard index == Self.registerCount else { throw Self.damaged }
  }

  var bytes: [UInt8] {
    var bytes = Array("HYLL".utf8) + [1, 0, 0, 0]
    // The highest bit says that no estimate is known.
    bytes += [0, 0, 0, 0, 0, 0, 0, 0x80]
    if !isDense, let sparse = sparseRegisters { return bytes + sparse }
    bytes[4] = 0
    bytes += [UInt8](repeating: 0, count: Self.denseBytes - Self.headBytes)
    for (index, register) in registers.enumerated() where register > 0 {
      let (place, shift) = (Self.headBytes + index * 6 / 8, index * 6 % 8)
      let bits = Int(register) << shift
      bytes[place] |= UInt8(truncatingIfNeeded: bits)
      if shift > 2 { bytes[place + 1] |= UInt8(truncatingIfNeeded: bits >> 8) }
    }
    return bytes
  }

  /// `nil`: a register is too high, or they are too many.
  private var sparseRegisters: [UInt8]? {
    var (bytes, index) = ([UInt8](), 0)
    while index < Self.registerCount {
      let value = registers[index]
      var end = index + 1
      while end < Self.registerCount, registers[end] == value { end += 1 }
      var count = end - index
      guard value <= Self.sparseMax else { return nil }
      if value == 0 {
        let length = count - 1
        bytes += count <= 64 ? [UInt8(length)] : [0x40 | UInt8(length >> 8), UInt8(length & 0xFF)]
      }
      while value > 0, count > 0 {
        bytes.append(0x80 | (value - 1) << 2 | UInt8(min(count, 4) - 1))
        count -= 4
      }
      guard bytes.count + Self.headBytes <= Self.sparseBytesMax else { return nil }
      index = end
    }
    return bytes
  }

  /// Returns whether the element changed something.
  mutating func add(_ element: UnsafeRawBufferPointer) -> Bool {
    let hash = Self.hash(element)
    let index = Int(hash & UInt64(Self.registerCount - 1))
    // The number of zeros up to the first one, plus one; a one behind the last bit ends it.
    let rest = hash >> Self.registerBits | 1 << (64 - Self.registerBits)
    let value = UInt8(rest.trailingZeroBitCount + 1)
    guard value > registers[index] else { return false }
    registers[index] = value
    return true
  }

  mutating func merge(_ other: HyperLogLog) {
    isDense = isDense || other.isDense
    for (index, value) in other.registers.enumerated() where value > registers[index] {
      registers[index] = value
    }
  }

  /// The number of different elements by Ertl's estimator (arXiv:1702.01284), as in Redis.
  var estimate: Int64 {
    let last = Int(64 - Self.registerBits)
    var counts = [Int](repeating: 0, count: 64)
    for value in registers { counts[Int(value)] += 1 }
    let size = Double(Self.registerCount)
    var sum = size * Self.tau((size - Double(counts[last + 1])) / size)
    for value in (1...last).reversed() { sum = (sum + Double(counts[value])) * 0.5 }
    sum += size * Self.sigma(Double(counts[0]) / size)
    // Registers that no element can have set may add up to nothing.
    return Int64(exactly: (0.721347520444481703680 * size * size / sum).rounded()) ?? .max
  }

  private static func sigma(_ value: Double) -> Double {
    if value == 1 { return .infinity }
    var (power, factor, sum, last) = (value, 1.0, value, -1.0)
    while sum != last {
      power *= power
      last = sum
      sum += power * factor
      factor += factor
    }
    return sum
  }

  private static func tau(_ value: Double) -> Double {
    if value == 0 || value == 1 { return 0 }
    var (root, factor, sum, last) = (value, 1.0, 1 - value, -1.0)
    while sum != last {
      root = root.squareRoot()
      last = sum
      factor *= 0.5
      sum -= (1 - root) * (1 - root) * factor
    }
    return sum / 3
  }

  /// MurmurHash64A with Redis' seed.
  private static func hash(_ bytes: UnsafeRawBufferPointer) -> UInt64 {
    let factor: UInt64 = 0xC6A4_A793_5BD1_E995
    var hash = 0xADC8_3B19 ^ (UInt64(bytes.count) &* factor)
    let whole = bytes.count & ~7
    for place in stride(from: 0, to: whole, by: 8) {
      var word = UInt64(
        littleEndian: bytes.loadUnaligned(fromByteOffset: place, as: UInt64.self))
      word = word &* factor
      word ^= word >> 47
      hash = (hash ^ (word &* factor)) &* factor
    }
    if whole < bytes.count {
      hash ^= bytes[whole...].reversed().reduce(0) { $0 << 8 | UInt64($1) }
      hash = hash &* factor
    }
    hash ^= hash >> 47
    hash = hash &* factor
    return hash ^ hash >> 47
  }
}
