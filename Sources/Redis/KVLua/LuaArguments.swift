import Glibc

/// The arguments of a function that Swift provides for scripts, read as Lua's own functions read
/// theirs: numbers and texts stand for each other.
struct LuaArguments {
  /// The name of the function in error texts.
  let function: String
  let values: [LuaValue]

  var count: Int { values.count }

  /// Positions count from 1, as in error texts.
  subscript(place: Int) -> LuaValue? {
    values.indices.contains(place - 1) ? values[place - 1] : nil
  }

  func wrong(_ place: Int, _ reason: String) -> LuaError {
    LuaError("bad argument #\(place) to '\(function)' (\(reason))")
  }

  func text(_ place: Int) throws(LuaError) -> [UInt8] {
    switch self[place] {
    case .text(let text)?: return text
    case .number(let number)?: return numberText(number, digits: 14)
    case let other:
      throw wrong(place, "string expected, got \(other?.type ?? "no value")")
    }
  }

  func number(_ place: Int) throws(LuaError) -> Double {
    guard let number = self[place]?.asNumber else {
      throw wrong(place, "number expected, got \(self[place]?.type ?? "no value")")
    }
    return number
  }

  func number(_ place: Int, or usual: Double) throws(LuaError) -> Double {
    switch self[place] {
    case nil, .null?: usual
    default: try number(place)
    }
  }

  /// A number as C's `int`, which what does not fit is cut to.
  func integer(_ place: Int, or usual: Int) throws(LuaError) -> Int {
    let number = try number(place, or: Double(usual))
    return Int(Int32(clamping: Int64(exactly: number.rounded(.towardZero)) ?? .min))
  }
}

extension LuaValue {
  /// The value as a number, if it is one or a text that contains only one.
  var asNumber: Double? {
    switch self {
    case .number(let number): return number
    case .text(let text):
      let text = text.drop(while: isSpace)
      guard let last = text.lastIndex(where: { !isSpace($0) }) else { return nil }
      return parsedNumber(Array(text[...last]), isWhole: true)?.number
    default: return nil
    }
  }
}

func isSpace(_ byte: UInt8) -> Bool { byte == 0x20 || 0x09...0x0D ~= byte }

/// Reads a number at the beginning of a text, as C's `strtod`.
/// - Parameter isWhole: whether the text must contain nothing else.
func parsedNumber(_ text: [UInt8], isWhole: Bool) -> (number: Double, count: Int)? {
  guard let first = text.first, !isSpace(first) else { return nil }
  return (text + [0]).withUnsafeBytes { bytes in
    let start = bytes.bindMemory(to: CChar.self).baseAddress
    guard let start else { return nil }
    var end: UnsafeMutablePointer<CChar>?
    let number = strtod(start, &end)
    let count = end.map { UnsafePointer($0) - start } ?? 0
    return count > 0 && (!isWhole || count == text.count) ? (number, count) : nil
  }
}
