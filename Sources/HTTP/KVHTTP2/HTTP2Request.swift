/// The head of a request (RFC 9113, section 8.3).
package struct HTTP2Request: Sendable {
  package let method: [UInt8]
  package let path: [UInt8]
  package let authority: [UInt8]?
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
    (self.method, self.path, self.authority, fields) = (method, path, authority, rest)
  }

  private static func isValid(_ field: HeaderField) -> Bool {
    !field.name.isEmpty && !field.isNamed("connection") && !field.isNamed("transfer-encoding")
      && field.name.allSatisfy { $0 > 0x20 && $0 < 0x7F && $0 != 0x3A && ($0 < 0x41 || $0 > 0x5A) }
      && field.value.allSatisfy { $0 != 0 && $0 != 0x0A && $0 != 0x0D }
  }

  /// The head as one of HTTP/1.1, after which the connection ends; `nil`: it cannot be written so.
  /// - Parameter isChunked: whether a body of unknown length follows.
  package func asHTTP1(isChunked: Bool) -> [UInt8]? {
    guard (method + path + (authority ?? [])).allSatisfy({ $0 > 0x20 }) else { return nil }
    var all: [HeaderField] = fields.filter { authority == nil || !$0.isNamed("host") }
    if let authority { all.append(HeaderField(name: Array("host".utf8), value: authority)) }
    if isChunked { all.append(HeaderField("transfer-encoding", "chunked")) }
    var bytes: [UInt8] = method + [0x20] + path
    bytes += " HTTP/1.1\r\nconnection: close\r\n".utf8
    for field in all { bytes += [field.name, [0x3A, 0x20], field.value, [0x0D, 0x0A]].joined() }
    return bytes + [0x0D, 0x0A]
  }

  /// The value of the first field with this name.
  package subscript(name: StaticString) -> [UInt8]? { fields.first { $0.isNamed(name) }?.value }
}
