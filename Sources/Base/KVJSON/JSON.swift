import KVBasics

/// A JSON document that a program prints for other programs. Fields keep their order.
package enum JSON: Hashable, Sendable {
  case object([Field])
  case array([JSON])
  case string(String)
  /// A string, or `{"b64":"…"}` if the bytes are not UTF-8.
  case bytes([UInt8])
  case integer(Int)
  case number(Double)
  case bool(Bool)
  case null

  /// A field of an object.
  package struct Field: Hashable, Sendable {
    package var name: String
    package var value: JSON

    package init(name: String, value: JSON) {
      self.name = name
      self.value = value
    }
  }

  /// An object with these fields, in this order.
  package static func fields(_ fields: KeyValuePairs<String, JSON>) -> JSON {
    .object(fields.map { Field(name: $0.key, value: $0.value) })
  }

  /// A number that is never negative; if it is too large for an integer, the largest integer.
  package static func count(_ value: UInt64) -> JSON { .integer(Int(clamping: value)) }

  /// The document as one line.
  package var text: String {
    var out = ""
    write(to: &out)
    return out
  }

  private func write(to out: inout String) {
    switch self {
    case .object(let fields):
      out += "{"
      for (index, field) in fields.enumerated() {
        if index > 0 { out += "," }
        Self.quote(field.name, to: &out)
        out += ":"
        field.value.write(to: &out)
      }
      out += "}"
    case .array(let values):
      out += "["
      for (index, value) in values.enumerated() {
        if index > 0 { out += "," }
        value.write(to: &out)
      }
      out += "]"
    case .string(let text): Self.quote(text, to: &out)
    case .bytes(let bytes):
      if let text = String(validating: bytes, as: UTF8.self) {
        Self.quote(text, to: &out)
      } else {
        out += "{\"b64\":\"\(Base64.text(bytes))\"}"
      }
    case .integer(let value): out += String(value)
    case .number(let value): out += value.isFinite ? "\(value)" : "null"
    case .bool(let value): out += value ? "true" : "false"
    case .null: out += "null"
    }
  }

  private static func quote(_ text: String, to out: inout String) {
    out += "\""
    defer { out += "\"" }
    // Most texts need no escapes, and copying them as a whole is several times as fast.
    if text.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x22 && $0 != 0x5C && $0 != 0x7F }) {
      out += text
      return
    }
    for scalar in text.unicodeScalars {
      switch scalar {
      case "\"": out += "\\\""
      case "\\": out += "\\\\"
      case "\n": out += "\\n"
      case "\r": out += "\\r"
      case "\t": out += "\\t"
      case _ where scalar.value < 0x20 || scalar.value == 0x7F:
        let digits = String(scalar.value, radix: 16)
        out += "\\u" + String(repeating: "0", count: 4 - digits.count) + digits
      default: out.unicodeScalars.append(scalar)
      }
    }
  }
}
