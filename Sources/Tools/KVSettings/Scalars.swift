/// Parses a TOML value without quotes: a number or a boolean. Everything else is a word, including
/// dates, because no setting has one.
/// - Returns: `nil` for an integer that is too large.
func scalar(_ text: String) -> ConfigValue.Content? {
  if text == "true" || text == "false" { return .boolean(text == "true") }
  let bytes = Array(text.utf8)
  let isSigned = bytes.first == UInt8(ascii: "+") || bytes.first == UInt8(ascii: "-")
  let body = isSigned ? Array(bytes.dropFirst()) : bytes
  if body == Array("inf".utf8) || body == Array("nan".utf8) {
    return Double(text).map { .float($0) } ?? .word(text)
  }
  guard let first = body.first, isDigit(first) else { return .word(text) }
  if !isSigned, first == UInt8(ascii: "0"), body.count > 2, let radix = radices[body[1]] {
    guard areJoined(body.dropFirst(2), by: { isDigit($0, radix: radix) }) else {
      return .word(text)
    }
    return Int64(text.dropFirst(2).filter { $0 != "_" }, radix: radix).map { .integer($0) }
  }
  return number(text, body)
}

private let radices = [UInt8(ascii: "x"): 16, UInt8(ascii: "o"): 8, UInt8(ascii: "b"): 2]

/// Parses a decimal number. Only `text` contains the sign.
private func number(_ text: String, _ body: [UInt8]) -> ConfigValue.Content? {
  let isExponent: (UInt8) -> Bool = { $0 == UInt8(ascii: "e") || $0 == UInt8(ascii: "E") }
  let mantissa = body.prefix { !isExponent($0) }
  let whole = mantissa.prefix { $0 != UInt8(ascii: ".") }
  let fraction = mantissa.dropFirst(whole.count + 1)
  var exponent = body.dropFirst(mantissa.count + 1)
  if let sign = exponent.first, sign == UInt8(ascii: "+") || sign == UInt8(ascii: "-") {
    exponent = exponent.dropFirst()
  }
  // TOML forbids leading zeros, because some languages use them for octal numbers.
  guard areJoined(whole, by: { isDigit($0) }), whole.count == 1 || whole.first != UInt8(ascii: "0"),
    whole.count == mantissa.count || areJoined(fraction, by: { isDigit($0) }),
    mantissa.count == body.count || areJoined(exponent, by: { isDigit($0) })
  else { return .word(text) }
  let digits = text.filter { $0 != "_" }
  if whole.count == body.count { return Int64(digits).map { .integer($0) } }
  return Double(digits).map { .float($0) }
}

/// Whether all are digits, with single underscores between them.
private func areJoined(_ digits: ArraySlice<UInt8>, by isDigit: (UInt8) -> Bool) -> Bool {
  var isAfterDigit = false
  for byte in digits {
    if byte == UInt8(ascii: "_") {
      guard isAfterDigit else { return false }
      isAfterDigit = false
    } else {
      guard isDigit(byte) else { return false }
      isAfterDigit = true
    }
  }
  return isAfterDigit
}

func isDigit(_ byte: UInt8, radix: Int = 10) -> Bool {
  switch byte {
  case UInt8(ascii: "0")...UInt8(ascii: "9"): Int(byte - UInt8(ascii: "0")) < radix
  case UInt8(ascii: "a")...UInt8(ascii: "f"), UInt8(ascii: "A")...UInt8(ascii: "F"): radix == 16
  default: false
  }
}
