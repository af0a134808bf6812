/// `cmsgpack`: values in the binary form of https://msgpack.org.
enum MessagePack {
  /// Tables in this many others are replaced by `nil`, so that the writing of a table that contains
  /// itself ends.
  private static let depthMax = 16

  static func encode(_ value: LuaValue, into bytes: inout [UInt8], depth: Int = 0) {
    switch value {
    case .boolean(let value): bytes.append(value ? 0xC3 : 0xC2)
    case .number(let number): encode(number, into: &bytes)
    case .text(let text):
      head(text.count, short: (0xA0, 31), long: [(0xD9, 1), (0xDA, 2), (0xDB, 4)], &bytes)
      bytes += text
    case .table(let pairs) where depth < depthMax:
      if isList(pairs) {
        head(pairs.count, short: (0x90, 15), long: [(0xDC, 2), (0xDD, 4)], &bytes)
        let sorted = pairs.sorted { ($0.key.asNumber ?? 0) < ($1.key.asNumber ?? 0) }
        for pair in sorted { encode(pair.value, into: &bytes, depth: depth + 1) }
      } else {
        head(pairs.count, short: (0x80, 15), long: [(0xDE, 2), (0xDF, 4)], &bytes)
        for pair in pairs {
          encode(pair.key, into: &bytes, depth: depth + 1)
          encode(pair.value, into: &bytes, depth: depth + 1)
        }
      }
    case .null, .table, .jsonNull, .other: bytes.append(0xC0)
    }
  }

  private static func head(
    _ count: Int, short: (tag: UInt8, max: Int), long: [(tag: UInt8, bytes: Int)],
    _ bytes: inout [UInt8]
  ) {
    if count <= short.max { return bytes.append(short.tag | UInt8(count)) }
    let form = long.first { count < 1 << (8 * $0.bytes) } ?? long[long.count - 1]
    bytes.append(form.tag)
    append(UInt64(count), form.bytes, &bytes)
  }

  /// Whether the keys are the numbers from 1 to their count.
  private static func isList(_ pairs: [LuaValue.Pair]) -> Bool {
    pairs.allSatisfy { pair in
      guard case .number(let number) = pair.key, let index = Int(exactly: number) else {
        return false
      }
      return 1...pairs.count ~= index
    }
  }

  private static func encode(_ number: Double, into bytes: inout [UInt8]) {
    guard let whole = Int64(exactly: number) else {
      if Double(Float(number)) == number {
        bytes.append(0xCA)
        return append(UInt64(Float(number).bitPattern), 4, &bytes)
      }
      bytes.append(0xCB)
      return append(number.bitPattern, 8, &bytes)
    }
    if -32...127 ~= whole { return bytes.append(UInt8(truncatingIfNeeded: whole)) }
    for (place, size) in [1, 2, 4, 8].enumerated() {
      let bits = Int64(8 * size)
      let fits =
        whole >= 0
        ? size == 8 || whole < 1 << bits : size == 8 || whole >= -(1 << (bits - 1))
      guard fits else { continue }
      bytes.append((whole >= 0 ? 0xCC : 0xD0) + UInt8(place))
      return append(UInt64(bitPattern: whole), size, &bytes)
    }
  }

  private static func append(_ value: UInt64, _ size: Int, _ bytes: inout [UInt8]) {
    for place in (0..<size).reversed() {
      bytes.append(UInt8(truncatingIfNeeded: value >> UInt64(8 * place)))
    }
  }

  // Reading.

  struct Reader {
    private let bytes: [UInt8]
    private(set) var place: Int

    init(_ bytes: [UInt8], from place: Int = 0) {
      self.bytes = bytes
      self.place = place
    }

    var isAtEnd: Bool { place >= bytes.count }

    private static let missing = LuaError("Missing bytes in input.")
    private static let wrong = LuaError("Bad data format in input.")
    /// More would overflow the stack.
    private static let depthMax = 1_000

    private mutating func number(_ size: Int) throws(LuaError) -> UInt64 {
      guard bytes.count - place >= size else { throw Self.missing }
      defer { place += size }
      return bytes[place..<place + size].reduce(0) { $0 << 8 | UInt64($1) }
    }

    mutating func next(depth: Int = 0) throws(LuaError) -> LuaValue {
      guard depth <= Self.depthMax else { throw Self.wrong }
      let tag = UInt8(try number(1))
      switch tag {
      case 0..<0x80: return .number(Double(tag))
      case 0x80..<0x90: return try map(Int(tag & 15), depth)
      case 0x90..<0xA0: return try list(Int(tag & 15), depth)
      case 0xA0..<0xC0: return try text(Int(tag & 31))
      case 0xC0: return .null
      case 0xC2, 0xC3: return .boolean(tag == 0xC3)
      case 0xCA: return .number(Double(Float(bitPattern: UInt32(try number(4)))))
      case 0xCB: return .number(Double(bitPattern: try number(8)))
      case 0xCC...0xCF: return .number(Double(try number(1 << Int(tag - 0xCC))))
      case 0xD0...0xD3:
        let size = 1 << Int(tag - 0xD0)
        let shift = UInt64(64 - 8 * size)
        return .number(Double(Int64(bitPattern: try number(size) << shift) >> Int64(shift)))
      case 0xD9...0xDB: return try text(Int(try number(1 << Int(tag - 0xD9))))
      case 0xDC, 0xDD: return try list(Int(try number(tag == 0xDC ? 2 : 4)), depth)
      case 0xDE, 0xDF: return try map(Int(try number(tag == 0xDE ? 2 : 4)), depth)
      case 0xE0...: return .number(Double(Int8(bitPattern: tag)))
      default: throw Self.wrong
      }
    }

    private mutating func text(_ count: Int) throws(LuaError) -> LuaValue {
      guard bytes.count - place >= count else { throw Self.missing }
      defer { place += count }
      return .text(Array(bytes[place..<place + count]))
    }

    private mutating func list(_ count: Int, _ depth: Int) throws(LuaError) -> LuaValue {
      var elements: [LuaValue] = []
      for _ in 0..<count { elements.append(try next(depth: depth + 1)) }
      return .list(elements)
    }

    private mutating func map(_ count: Int, _ depth: Int) throws(LuaError) -> LuaValue {
      var pairs: [LuaValue.Pair] = []
      for _ in 0..<count {
        let key = try next(depth: depth + 1)
        pairs.append(LuaValue.Pair(key: key, value: try next(depth: depth + 1)))
      }
      return .table(pairs)
    }
  }
}
