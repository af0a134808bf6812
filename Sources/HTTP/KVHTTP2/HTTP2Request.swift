/// The head of a request (RFC 9113, section 8.3).
package struct HTTP2Request: Sendable {
  package let method: [UInt8]
  package let path: [UInt8]
  /// Without the pseudo-header fields.
  package let fields: ArraySlice<HeaderField>

  /// `nil`: it is malformed.
  init?(_ all: [HeaderField]) {
    var (method, path, scheme, authority): ([UInt8]?, [UInt8]?, [UInt8]?, [UInt8]?)
    var rest: ArraySlice<HeaderField> = all[...]
    while let field = rest.first, field.name.first == 0x3A {
      if field.isNamed(":method"), method == nil {
        method = field.value
      } else if field.isNamed(":path"), path == nil {
        path = field.value
      } else if field.isNamed(":scheme"), scheme == nil {
        scheme = field.value
      } else if field.isNamed(":authority"), authority == nil {
        authority = field.value
      } else {
        return nil
      }
      rest.removeFirst()
    }
    guard let method, let path, !path.isEmpty, scheme != nil, rest.allSatisfy(Self.isValid) else {
      return nil
    }
    (self.method, self.path, fields) = (method, path, rest)
  }

  private static func isValid(_ field: HeaderField) -> Bool {
    !field.name.isEmpty && !field.isNamed("connection") && !field.isNamed("transfer-encoding")
      && field.name.allSatisfy { $0 > 0x20 && $0 < 0x7F && $0 != 0x3A && ($0 < 0x41 || $0 > 0x5A) }
      && field.value.allSatisfy { $0 != 0 && $0 != 0x0A && $0 != 0x0D }
  }

  /// The value of the first field with this name.
  package subscript(name: StaticString) -> [UInt8]? { fields.first { $0.isNamed(name) }?.value }
}
