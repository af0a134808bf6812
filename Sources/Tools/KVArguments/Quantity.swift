/// Why a text is no value of its kind: what is wrong with it, without the text itself.
package struct ValueError: Error, Hashable, Sendable, CustomStringConvertible {
  package var description: String
  package init(_ description: String) { self.description = description }
}

/// The one reader of numbers, durations and sizes, wherever they were written: on a command line,
/// in a variable or in a file. White space and quotes around them, and letter case, mean nothing.
package enum Quantity {
  /// A whole number; `_` may stand between digits.
  package static func count(_ text: String) throws(ValueError) -> Int {
    let digits = joined(trimmed(text))
    guard let number = Int(digits) else {
      let isNumber = digits.drop { "+-".contains($0) }.allSatisfy { "0"..."9" ~= $0 }
      throw complaint(text)
        ?? ValueError(
          isNumber && !digits.isEmpty ? "it is too large" : "it is not a whole number")
    }
    return number
  }

  /// Milliseconds of `250ms`, `5s`, `1.5 s`, `2m`, `1h` or `7d`. Only 0 needs no unit.
  package static func milliseconds(_ text: String) throws(ValueError) -> UInt64 {
    let (number, unit) = measure(text)
    if unit.isEmpty, number == "0" { return 0 }
    guard let factor = timeUnits[unit.lowercased()] else {
      throw complaint(text)
        ?? ValueError(
          unit.isEmpty && !number.isEmpty
            ? "the unit is missing, as in \(number)ms or \(number)s"
            : "'\(unit)' is not a unit of time; use ms, s, m, h or d")
    }
    guard let time = try product(number, factor) else { throw complaint(text) ?? noNumber(number) }
    return time
  }

  /// Bytes of `4096`, `512KiB`, `1.5 GiB` (powers of 1,024) or `50MB` (powers of 1,000).
  /// - Parameter isRate: they are bytes a second, and `/s` may follow.
  package static func bytes(_ text: String, isRate: Bool = false) throws(ValueError) -> Int {
    var measured = trimmed(text)
    if isRate, let slash = measured.lastIndex(of: "/"),
      ["/s", "/sec", "/second"].contains(measured[slash...].lowercased().filter { $0 != " " })
    {
      measured = String(measured[..<slash])
    }
    let (number, unit) = measure(measured)
    if unit.isEmpty || unit.lowercased() == "b", let count = Int(joined(number)) { return count }
    guard let factor = byteUnits[unit.lowercased()], !isOfBits(unit) else {
      throw complaint(text) ?? ValueError(mistake(number, unit))
    }
    guard factor > 1 || !number.contains(".") else { throw ValueError("it is not a whole number") }
    guard let product = try product(number, factor) else {
      throw complaint(text) ?? noNumber(number)
    }
    guard let bytes = Int(exactly: product) else { throw ValueError("it is too large") }
    return bytes
  }

  /// Whether a switch is on: `true`, `yes`, `on` or 1; `false`, `no`, `off` or 0.
  package static func isOn(_ text: String) throws(ValueError) -> Bool {
    switch trimmed(text).lowercased() {
    case "1", "true", "yes", "on": return true
    case "0", "false", "no", "off": return false
    default: throw complaint(text) ?? ValueError("it is neither true nor false")
    }
  }

  /// As it can be read again, in the largest unit without a rest: `90s`, `2m`.
  package static func text(milliseconds: UInt64) -> String {
    let units: [(name: String, size: UInt64)] = [("h", 3_600_000), ("m", 60_000), ("s", 1_000)]
    guard milliseconds > 0 else { return "0s" }
    let unit = units.first { milliseconds.isMultiple(of: $0.size) } ?? ("ms", 1)
    return "\(milliseconds / unit.size)\(unit.name)"
  }

  /// As it can be read again, in the largest unit without a rest: `16MiB`, `50MB`, `1000B`.
  package static func text(bytes: Int) -> String {
    let names = ["TiB", "GiB", "MiB", "KiB", "TB", "GB", "MB"]
    let units = names.map { (name: $0, size: Int(byteUnits[$0.lowercased()] ?? 1)) }
    guard bytes > 0 else { return "\(bytes)" }
    let unit = units.first { bytes.isMultiple(of: $0.size) } ?? ("B", 1)
    return "\(bytes / unit.size)\(unit.name)"
  }

  private static let timeUnits: [String: UInt64] = [
    "ms": 1, "s": 1_000, "sec": 1_000, "m": 60_000, "min": 60_000, "h": 3_600_000, "d": 86_400_000,
  ]

  private static let byteUnits: [String: UInt64] = [
    "b": 1, "kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40, "kb": 1_000,
    "mb": 1_000_000, "gb": 1_000_000_000, "tb": 1_000_000_000_000,
  ]

  /// `Mb` is a million bits to those who care for case; `mb` is typed by those who do not.
  private static func isOfBits(_ unit: String) -> Bool {
    ["Kb", "Mb", "Gb", "Tb"].contains(unit) || unit.lowercased().contains("bit")
      || unit.lowercased().hasSuffix("ps")
  }

  private static func mistake(_ number: String, _ unit: String) -> String {
    if number.isEmpty { return "it does not begin with a number" }
    if unit.isEmpty { return "it is not a whole number" }
    if isOfBits(unit) {
      return
        "\(unit) may mean bits; give bytes, such as \(number)MiB or \(number)MB"
    }
    let letter = unit.uppercased()
    if ["K", "M", "G", "T"].contains(letter) {
      let choices = "\(number)\(letter)iB or \(number)\(letter)B"
      return "\(unit) may be a power of 2 or of 10; give \(choices)"
    }
    return "'\(unit)' is not a unit of bytes; use KiB, MiB, GiB, KB, MB or GB"
  }

  /// A number and the letters behind it.
  private static func measure(_ text: String) -> (number: String, unit: String) {
    let text = trimmed(text)
    let unit = text.reversed().prefix { $0.isLetter }.reversed()
    return (trimmed(String(text.dropLast(unit.count))), String(unit))
  }

  /// Without `_` between digits.
  private static func joined(_ digits: String) -> String {
    digits.first == "_" || digits.last == "_" ? digits : digits.filter { $0 != "_" }
  }

  private static func noNumber(_ text: String) -> ValueError {
    ValueError("'\(text)' is not a number such as 5 or 1.5")
  }

  /// Reads a number with up to nine digits after its point, and rounds what it is `factor` times.
  /// - Returns: `nil` for a text that is no such number.
  private static func product(_ number: String, _ factor: UInt64) throws(ValueError) -> UInt64? {
    let parts = joined(number).split(separator: ".", maxSplits: 1, omittingEmptySubsequences: false)
    let whole = parts.first ?? ""
    let fraction = parts.count == 2 ? parts[1] : ""
    guard !whole.isEmpty, fraction.count <= 9, fraction.allSatisfy({ "0"..."9" ~= $0 }),
      whole.first == "+" || whole.allSatisfy({ "0"..."9" ~= $0 })
    else { return nil }
    let scale = fraction.reduce(UInt64(1)) { scale, _ in scale * 10 }
    var rest = factor.multipliedFullWidth(by: UInt64(fraction) ?? 0)
    let (low, isCarried) = rest.low.addingReportingOverflow(scale / 2)
    rest = (rest.high + (isCarried ? 1 : 0), low)
    guard case (let product, false)? = UInt64(whole)?.multipliedReportingOverflow(by: factor),
      case (let sum, false) = product.addingReportingOverflow(
        scale.dividingFullWidth(rest).quotient)
    else { throw ValueError("it is too large") }
    return sum
  }

  /// What is wrong with many a number that was copied from elsewhere.
  private static func complaint(_ text: String) -> ValueError? {
    let text = trimmed(text)
    if text.isEmpty { return ValueError("it is empty") }
    // Any space may stand before a unit.
    let marks = text.unicodeScalars.lazy.filter { !$0.properties.isWhitespace }
    if let stray = marks.compactMap(Lookalike.init).first {
      return ValueError("it contains \(stray)")
    }
    if text.first == "-" { return ValueError("it is negative") }
    if text.contains(","), text.first?.isNumber == true {
      return ValueError("the comma is ambiguous: leave it out, or write a decimal point")
    }
    return nil
  }
}
