import KVSettings

/// A JSON document from a proxy's response, in which fields can be looked up by name.
struct ReadJSON {
  private let content: ConfigValue.Content

  /// A document that is not a JSON object counts as empty.
  init(_ bytes: [UInt8]) { content = .table(ConfigDocument(json: bytes, skipsNull: true).entries) }

  private init(_ value: ConfigValue) { content = value.content }

  subscript(name: String) -> ReadJSON? {
    guard case .table(let entries) = content else { return nil }
    return entries.first { $0.key == name }.map { ReadJSON($0.value) }
  }

  var list: [ReadJSON] {
    if case .array(let values) = content { values.map { ReadJSON($0) } } else { [] }
  }

  var text: String? {
    switch content {
    case .string(let text): text
    case .integer(let number): "\(number)"
    case .float(let number): "\(number)"
    case .boolean(let isOn): "\(isOn)"
    case .word, .array, .table: nil
    }
  }

  /// Not inlined: the optimizer of Swift 6.3.1 crashes otherwise.
  @inline(never) var number: Double? {
    if case .integer(let number) = content { return Double(number) }
    if case .float(let number) = content { return number }
    return nil
  }

  /// The sum of all numbers in an object.
  var sum: Double {
    guard case .table(let entries) = content else { return 0 }
    return entries.reduce(0) { $0 + (ReadJSON($1.value).number ?? 0) }
  }
}
