extension JSON {
  /// Reads one document; `nil`: it is invalid, or has more than 64 levels.
  package init?(parsing bytes: [UInt8]) {
    let document = bytes.withUnsafeBytes { bytes -> JSON? in
      // The check limits the depth of the recursion.
      var (check, cursor) = (JSONCursor(bytes), JSONCursor(bytes))
      guard (try? check.skip()) != nil, check.isAtEnd() else { return nil }
      return try? Self.read(&cursor)
    }
    guard let document else { return nil }
    self = document
  }

  private static func read(_ cursor: inout JSONCursor) throws(JSONError) -> JSON {
    switch try cursor.next() {
    case .object:
      var fields: [Field] = []
      while let name = try cursor.nextName() {
        fields.append(Field(name: String(decoding: name, as: UTF8.self), value: try read(&cursor)))
      }
      return .object(fields)
    case .array:
      var values: [JSON] = []
      while try cursor.hasElement() { values.append(try read(&cursor)) }
      return .array(values)
    case .number(let digits):
      let text = String(decoding: digits, as: UTF8.self)
      return Int(text).map { .integer($0) } ?? .number(Double(text) ?? .nan)
    case .string(let bytes): return .string(String(decoding: bytes, as: UTF8.self))
    case .flag(let isOn): return .bool(isOn)
    case .null: return .null
    }
  }

  /// The first field of an object with this name.
  package subscript(name: String) -> JSON? {
    if case .object(let fields) = self { fields.first { $0.name == name }?.value } else { nil }
  }

  /// The values in an array or an object.
  package var values: [JSON] {
    switch self {
    case .array(let values): values
    case .object(let fields): fields.map(\.value)
    default: []
    }
  }

  /// A string without its quotes, a number or a truth value; otherwise `nil`.
  package var scalarText: String? {
    switch self {
    case .string(let content): content
    case .integer, .number, .bool: text
    default: nil
    }
  }

  /// A number of either kind; otherwise `nil`.
  package var double: Double? {
    switch self {
    case .integer(let value): Double(value)
    case .number(let value): value
    default: nil
    }
  }
}
