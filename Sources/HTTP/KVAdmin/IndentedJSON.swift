/// A JSON document with a line for each field and element, for people.
///
/// - Parameter document: JSON without blanks between its parts.
package func indented(_ document: [UInt8]) -> [UInt8] {
  var out: [UInt8] = []
  out.reserveCapacity(document.count * 2)
  var depth = 0
  var isText = false
  var isEscaped = false
  func breakLine() {
    out.append(0x0A)
    out += [UInt8](repeating: 0x20, count: 2 * depth)
  }
  for (index, byte) in document.enumerated() {
    if isText {
      out.append(byte)
      isText = isEscaped || byte != UInt8(ascii: "\"")
      isEscaped = !isEscaped && byte == UInt8(ascii: "\\")
      continue
    }
    let before = index > 0 ? document[index - 1] : 0
    switch byte {
    case UInt8(ascii: "}"), UInt8(ascii: "]"):
      depth = max(0, depth - 1)
      if before != UInt8(ascii: "{"), before != UInt8(ascii: "[") { breakLine() }
      out.append(byte)
    default:
      if before == UInt8(ascii: "{") || before == UInt8(ascii: "[") { breakLine() }
      out.append(byte)
      switch byte {
      case UInt8(ascii: "{"), UInt8(ascii: "["): depth += 1
      case UInt8(ascii: ","): breakLine()
      case UInt8(ascii: ":"): out.append(0x20)
      case UInt8(ascii: "\""): isText = true
      default: break
      }
    }
  }
  out.append(0x0A)
  return out
}
