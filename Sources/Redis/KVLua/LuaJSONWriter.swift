/// `cjson.encode`.
struct LuaJSONWriter {
  /// What the functions of `cjson` can change, for one script.
  struct Settings {
    var convertsSparse = false
    var sparseRatio = 2
    var sparseSafe = 10
    var depthMax = 1_000
    var readDepthMax = 1_000
    var digits = 14
    /// Whether NaN and infinity are written, and whether as `null`.
    var writesInvalid = false
    var writesInvalidAsNull = false
    var readsInvalid = true
  }

  private let settings: Settings
  private var bytes: [UInt8] = []

  /// More than a script can keep.
  private static let bytesMax = 64 << 20

  static func encode(_ value: LuaValue, _ settings: Settings) throws(LuaError) -> [UInt8] {
    var writer = LuaJSONWriter(settings: settings)
    try writer.write(value, depth: 0)
    return writer.bytes
  }

  private init(settings: Settings) { self.settings = settings }

  private mutating func write(_ value: LuaValue, depth: Int) throws(LuaError) {
    switch value {
    case .null, .jsonNull: bytes += Array("null".utf8)
    case .boolean(let value): bytes += Array((value ? "true" : "false").utf8)
    case .number(let number): try write(number)
    case .text(let text): write(text)
    case .table(let pairs):
      guard depth < settings.depthMax else {
        throw LuaError("Cannot serialise, excessive nesting (\(depth + 1))")
      }
      if let length = try length(pairs), length > 0 {
        try writeList(pairs, length, depth: depth + 1)
      } else {
        try writeObject(pairs, depth: depth + 1)
      }
    case .other(let name): throw LuaError("Cannot serialise \(name): type not supported")
    }
    guard bytes.count <= Self.bytesMax else { throw LuaError("Cannot serialise: too long") }
  }

  private mutating func write(_ number: Double) throws(LuaError) {
    if number.isFinite { return bytes += numberText(number, digits: settings.digits) }
    if settings.writesInvalidAsNull { return bytes += Array("null".utf8) }
    guard settings.writesInvalid else {
      throw LuaError("Cannot serialise number: must not be NaN or Inf")
    }
    bytes += numberText(number, digits: settings.digits)
  }

  /// The highest index if the table has only indexes from 1 on; `nil`: it is an object.
  private func length(_ pairs: [LuaValue.Pair]) throws(LuaError) -> Int? {
    var length = 0
    for pair in pairs {
      guard case .number(let number) = pair.key, let index = Int(exactly: number), index >= 1 else {
        return nil
      }
      length = max(length, index)
    }
    let ratio = settings.sparseRatio
    if ratio > 0, length / ratio >= pairs.count, length > pairs.count * ratio,
      length > settings.sparseSafe
    {
      if settings.convertsSparse { return nil }
      throw LuaError("Cannot serialise table: excessively sparse array")
    }
    return length
  }

  private mutating func writeList(
    _ pairs: [LuaValue.Pair], _ length: Int, depth: Int
  ) throws(LuaError) {
    bytes.append(UInt8(ascii: "["))
    var sorted = pairs
    let isSorted = pairs.indices.allSatisfy { pairs[$0].key == .number(Double($0 + 1)) }
    if !isSorted { sorted.sort { ($0.key.asNumber ?? 0) < ($1.key.asNumber ?? 0) } }
    var next = 1
    for pair in sorted {
      let index = Int(pair.key.asNumber ?? 0)
      guard bytes.count + 5 * min(index - next, Self.bytesMax) <= Self.bytesMax else {
        throw LuaError("Cannot serialise: too long")
      }
      while next <= index {
        if next > 1 { bytes.append(UInt8(ascii: ",")) }
        try write(next == index ? pair.value : .null, depth: depth)
        next += 1
      }
    }
    bytes.append(UInt8(ascii: "]"))
  }

  private mutating func writeObject(
    _ pairs: [LuaValue.Pair], depth: Int
  ) throws(LuaError) {
    bytes.append(UInt8(ascii: "{"))
    for (place, pair) in pairs.enumerated() {
      if place > 0 { bytes.append(UInt8(ascii: ",")) }
      switch pair.key {
      case .number(let number):
        bytes.append(UInt8(ascii: "\""))
        try write(number)
        bytes.append(UInt8(ascii: "\""))
      case .text(let text): write(text)
      default:
        throw LuaError(
          "Cannot serialise \(pair.key.type): table key must be a number or string")
      }
      bytes.append(UInt8(ascii: ":"))
      try write(pair.value, depth: depth)
    }
    bytes.append(UInt8(ascii: "}"))
  }

  private mutating func write(_ text: [UInt8]) {
    bytes.reserveCapacity(bytes.count + text.count + 2)
    bytes.append(UInt8(ascii: "\""))
    for byte in text {
      switch byte {
      case 0x08: bytes += [0x5C, 0x62]
      case 0x09: bytes += [0x5C, 0x74]
      case 0x0A: bytes += [0x5C, 0x6E]
      case 0x0C: bytes += [0x5C, 0x66]
      case 0x0D: bytes += [0x5C, 0x72]
      case 0x22, 0x2F, 0x5C: bytes += [0x5C, byte]
      case 0..<0x20, 0x7F:
        bytes += Array("\\u00".utf8)
        for digit in [byte >> 4, byte & 15] {
          bytes.append(digit < 10 ? 0x30 + digit : 0x57 + digit)
        }
      default: bytes.append(byte)
      }
    }
    bytes.append(UInt8(ascii: "\""))
  }
}
