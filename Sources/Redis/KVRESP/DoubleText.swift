/// The text of a double as Redis sends it since 7.2: the fewest digits that give the same double
/// again, with an exponent where that avoids many zeros.
package enum DoubleText {
  private static let (zero, point): (UInt8, UInt8) = (UInt8(ascii: "0"), UInt8(ascii: "."))

  package static func bytes(_ value: Double) -> [UInt8] {
    if value.isNaN { return Array("nan".utf8) }
    let sign: [UInt8] = value.sign == .minus ? [UInt8(ascii: "-")] : []
    if value.isInfinite { return sign + Array("inf".utf8) }
    if value.isZero { return sign + [zero] }
    if let whole = Int64(exactly: value), whole.magnitude <= 1 << 62 {
      return Array(String(whole).utf8)
    }
    let (digits, scale): ([UInt8], Int) = decimal(value.magnitude)
    return sign + layout(digits, scale: scale)
  }

  /// The digits without zeros at either end, and the power of ten of the last one.
  private static func decimal(_ value: Double) -> (digits: [UInt8], scale: Int) {
    let parts: [Substring] = value.description.split(separator: "e" as Character)
    var digits: [UInt8] = Array(parts[0].utf8)
    var scale: Int = parts.count > 1 ? Int(parts[1]) ?? 0 : 0
    if let place = digits.firstIndex(of: point) {
      digits.remove(at: place)
      scale -= digits.count - place
    }
    while digits.last == zero {
      digits.removeLast()
      scale += 1
    }
    return (Array(digits.drop { $0 == zero }), scale)
  }

  private static func layout(_ digits: [UInt8], scale: Int) -> [UInt8] {
    let exponent: Int = scale + digits.count - 1
    if scale >= 0, scale < 8 { return digits + [UInt8](repeating: zero, count: scale) }
    if scale < 0, scale > -7 || abs(exponent) < 4 {
      guard exponent >= 0 else {
        return [zero, point] + [UInt8](repeating: zero, count: -exponent - 1) + digits
      }
      return Array(digits[...exponent]) + [point] + digits[(exponent + 1)...]
    }
    let fraction: [UInt8] = digits.count > 1 ? [point] + digits[1...] : []
    return Array(digits[..<1]) + fraction + "e\(exponent < 0 ? "-" : "+")\(abs(exponent))".utf8
  }
}
