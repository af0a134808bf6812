/// `bit`: functions on the lower 32 bits of numbers.
enum BitFunctions {
  static func run(_ arguments: LuaArguments) throws(LuaError) -> LuaValue {
    let first = try bits(arguments, 1)
    switch arguments.function {
    case "tobit": return value(first)
    case "bnot": return value(~first)
    case "bswap": return value(first.byteSwapped)
    case "tohex": return .text(hexadecimal(first, try arguments.integer(2, or: 8)))
    case "band", "bor", "bxor":
      var result = first
      for place in 2..<max(2, arguments.count + 1) {
        let next = try bits(arguments, place)
        switch arguments.function {
        case "band": result &= next
        case "bor": result |= next
        default: result ^= next
        }
      }
      return value(result)
    default: return value(shifted(first, by: try bits(arguments, 2) & 31, arguments.function))
    }
  }

  private static func shifted(_ bits: UInt32, by count: UInt32, _ function: String) -> UInt32 {
    switch function {
    case "lshift": bits << count
    case "rshift": bits >> count
    case "arshift": UInt32(bitPattern: Int32(bitPattern: bits) >> Int32(count))
    case "rol": bits << count | bits >> (32 - count)
    default: bits >> count | bits << (32 - count)
    }
  }

  private static func bits(_ arguments: LuaArguments, _ place: Int) throws(LuaError) -> UInt32 {
    // The sum has its ones at the lowest bits of the fraction, rounded.
    UInt32(truncatingIfNeeded: (try arguments.number(place) + 0x1.8p52).bitPattern)
  }

  private static func value(_ bits: UInt32) -> LuaValue {
    .number(Double(Int32(bitPattern: bits)))
  }

  /// The lowest digits of a number; a negative count: in capitals.
  private static func hexadecimal(_ bits: UInt32, _ count: Int) -> [UInt8] {
    let letters = Array((count < 0 ? "0123456789ABCDEF" : "0123456789abcdef").utf8)
    return (0..<min(8, abs(count))).reversed().map { letters[Int(bits >> UInt32(4 * $0) & 15)] }
  }
}
