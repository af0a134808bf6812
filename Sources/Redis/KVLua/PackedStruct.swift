/// `struct`: values in the binary form of C's structures, described by a format.
struct PackedStruct {
  private let format: [UInt8]
  private let arguments: LuaArguments
  private var place = 0
  private var isBigEndian = false
  private var alignment = 1

  private static let integerBytesMax = 32

  init(_ arguments: LuaArguments) throws(LuaError) {
    self.arguments = arguments
    format = Array(try arguments.text(1).prefix { $0 != 0 })
  }

  private struct Option {
    let letter: UInt8
    var size: Int
    /// The bytes before the value.
    let padding: Int

    var isSigned: Bool { letter >= 0x61 }
  }

  /// The next option for a value; others take effect at once.
  private mutating func next(at position: Int) throws(LuaError) -> Option? {
    while place < format.count {
      let letter = format[place]
      place += 1
      let size: Int
      switch letter {
      case UInt8(ascii: "b"), UInt8(ascii: "B"), UInt8(ascii: "x"): size = 1
      case UInt8(ascii: "h"), UInt8(ascii: "H"): size = 2
      case UInt8(ascii: "f"): size = 4
      case UInt8(ascii: "l"), UInt8(ascii: "L"), UInt8(ascii: "T"), UInt8(ascii: "d"): size = 8
      case UInt8(ascii: "c"): size = try number(or: 1)
      case UInt8(ascii: "s"): size = 0
      case UInt8(ascii: "i"), UInt8(ascii: "I"):
        size = try number(or: 4)
        guard size <= Self.integerBytesMax else {
          throw LuaError(
            "integral size \(size) is larger than limit of \(Self.integerBytesMax)")
        }
      default:
        try change(letter)
        continue
      }
      let step = min(size, alignment)
      let isAligned = size > 0 && letter != UInt8(ascii: "c")
      return Option(
        letter: letter, size: size,
        padding: isAligned ? (step - position & (step - 1)) & (step - 1) : 0)
    }
    return nil
  }

  private mutating func number(or usual: Int) throws(LuaError) -> Int {
    guard place < format.count, 0x30...0x39 ~= format[place] else { return usual }
    var number = 0
    while place < format.count, 0x30...0x39 ~= format[place] {
      number = number * 10 + Int(format[place] - 0x30)
      guard number <= Int32.max else { throw LuaError("integral size overflow") }
      place += 1
    }
    return number
  }

  private mutating func change(_ letter: UInt8) throws(LuaError) {
    switch letter {
    case UInt8(ascii: " "): break
    case UInt8(ascii: ">"): isBigEndian = true
    case UInt8(ascii: "<"): isBigEndian = false
    case UInt8(ascii: "!"):
      let wanted = try number(or: 8)
      guard wanted > 0, wanted & (wanted - 1) == 0 else {
        throw LuaError("alignment \(wanted) is not a power of 2")
      }
      alignment = wanted
    default:
      throw arguments.wrong(
        1, "invalid format option '\(String(decoding: [letter], as: UTF8.self))'")
    }
  }

  mutating func pack() throws(LuaError) -> [UInt8] {
    var bytes: [UInt8] = []
    var argument = 2
    while var option = try next(at: bytes.count) {
      bytes += [UInt8](repeating: 0, count: option.padding)
      switch option.letter {
      case UInt8(ascii: "x"): bytes.append(0)
      case UInt8(ascii: "f"):
        append(UInt64(Float(try arguments.number(argument)).bitPattern), 4, &bytes)
        argument += 1
      case UInt8(ascii: "d"):
        append(try arguments.number(argument).bitPattern, 8, &bytes)
        argument += 1
      case UInt8(ascii: "c"), UInt8(ascii: "s"):
        let text = try arguments.text(argument)
        argument += 1
        if option.size == 0 { option.size = text.count }
        guard text.count >= option.size else {
          throw arguments.wrong(argument, "string too short")
        }
        bytes += text.prefix(option.size)
        if option.letter == UInt8(ascii: "s") { bytes.append(0) }
      default:
        append(Self.bits(of: try arguments.number(argument)), option.size, &bytes)
        argument += 1
      }
    }
    return bytes
  }

  /// The number as C converts it to 64 bits, where what does not fit is the lowest number.
  private static func bits(of number: Double) -> UInt64 {
    let whole = number.rounded(.towardZero)
    return UInt64(exactly: whole) ?? UInt64(bitPattern: Int64(exactly: whole) ?? .min)
  }

  private func append(_ value: UInt64, _ size: Int, _ bytes: inout [UInt8]) {
    let little = (0..<size).map { $0 < 8 ? UInt8(truncatingIfNeeded: value >> UInt64(8 * $0)) : 0 }
    bytes += isBigEndian ? little.reversed() : little
  }

  /// The values, and the position after them, from 1 on.
  mutating func unpack() throws(LuaError) -> [LuaValue] {
    let data = try arguments.text(2)
    let first = try arguments.number(3, or: 1)
    guard first >= 1 else { throw arguments.wrong(3, "offset must be 1 or greater") }
    var position = Int(min(first, 1e15)) - 1
    var values: [LuaValue] = []
    func check(_ size: Int) throws(LuaError) {
      guard size <= data.count, position <= data.count - size else {
        throw arguments.wrong(2, "data string too short")
      }
    }
    while var option = try next(at: position) {
      position += option.padding
      try check(option.size)
      guard values.count < LuaState.resultsMax else { throw LuaError("too many results") }
      switch option.letter {
      case UInt8(ascii: "x"): break
      case UInt8(ascii: "f"):
        let bits = integer(data[position..<position + 4])
        values.append(.number(Double(Float(bitPattern: UInt32(truncatingIfNeeded: bits)))))
      case UInt8(ascii: "d"):
        values.append(.number(Double(bitPattern: integer(data[position..<position + 8]))))
      case UInt8(ascii: "c"):
        if option.size == 0 {
          guard let size = values.popLast()?.asNumber else {
            throw LuaError("format 'c0' needs a previous size")
          }
          option.size = Int(exactly: size.rounded(.towardZero)).map { max($0, -1) } ?? .max
          if option.size < 0 { option.size = .max }
          try check(option.size)
        }
        values.append(.text(Array(data[position..<position + option.size])))
      case UInt8(ascii: "s"):
        guard let end = data[position...].firstIndex(of: 0) else {
          throw LuaError("unfinished string in data")
        }
        values.append(.text(Array(data[position..<end])))
        option.size = end + 1 - position
      default:
        let bits = integer(data[position..<position + option.size])
        guard option.isSigned else {
          values.append(.number(Double(bits)))
          break
        }
        let shift = Int64(max(0, 64 - 8 * option.size))
        values.append(.number(Double(Int64(bitPattern: bits << UInt64(shift)) >> shift)))
      }
      position += option.size
    }
    return values + [.number(Double(position + 1))]
  }

  private func integer(_ bytes: ArraySlice<UInt8>) -> UInt64 {
    isBigEndian
      ? bytes.reduce(0) { $0 << 8 | UInt64($1) }
      : bytes.reversed().reduce(0) { $0 << 8 | UInt64($1) }
  }

  mutating func size() throws(LuaError) -> Int {
    var size = 0
    while let option = try next(at: size) {
      if option.letter == UInt8(ascii: "s") {
        throw arguments.wrong(1, "option 's' has no fixed size")
      }
      if option.letter == UInt8(ascii: "c"), option.size == 0 {
        throw arguments.wrong(1, "option 'c0' has no fixed size")
      }
      size += option.padding + option.size
    }
    return size
  }
}
