/// A field of a request or response. Names are in lower case.
package struct HeaderField: Hashable, Sendable {
  package let name: [UInt8]
  package let value: [UInt8]

  package init(name: [UInt8], value: [UInt8]) { (self.name, self.value) = (name, value) }

  package init(_ name: String, _ value: String) {
    self.init(name: Array(name.utf8), value: Array(value.utf8))
  }

  /// What it counts in tables and limits, in bytes (RFC 7541, section 4.1).
  var size: Int { name.count + value.count + 32 }

  package func isNamed(_ text: StaticString) -> Bool {
    name.count == text.utf8CodeUnitCount && text.withUTF8Buffer { $0.elementsEqual(name) }
  }

  /// RFC 7541, appendix A.
  static let staticTable: [HeaderField] = [
    ":authority", ":method=GET", ":method=POST", ":path=/", ":path=/index.html", ":scheme=http",
    ":scheme=https", ":status=200", ":status=204", ":status=206", ":status=304", ":status=400",
    ":status=404", ":status=500", "accept-charset", "accept-encoding=gzip, deflate",
    "accept-language", "accept-ranges", "accept", "access-control-allow-origin", "age", "allow",
    "authorization", "cache-control", "content-disposition", "content-encoding", "content-language",
    "content-length", "content-location", "content-range", "content-type", "cookie", "date", "etag",
    "expect", "expires", "from", "host", "if-match", "if-modified-since", "if-none-match",
    "if-range", "if-unmodified-since", "last-modified", "link", "location", "max-forwards",
    "proxy-authenticate", "proxy-authorization", "range", "referer", "refresh", "retry-after",
    "server", "set-cookie", "strict-transport-security", "transfer-encoding", "user-agent", "vary",
    "via", "www-authenticate",
  ].map { (row: String) in
    HeaderField(String(row.prefix { $0 != "=" }), String(row.drop { $0 != "=" }.dropFirst()))
  }
}

/// Fields in the form of HPACK. They refer to no dynamic table, so any connection can send them.
package struct HeaderBlock: Sendable {
  package private(set) var bytes: [UInt8] = []

  package init(_ fields: [HeaderField]) {
    for field in fields {
      if let place = HeaderField.staticTable.firstIndex(of: field) {
        append(place + 1, bits: 7, after: 0x80)
        continue
      }
      let place: Int? = HeaderField.staticTable.firstIndex { $0.name == field.name }
      append(place.map { $0 + 1 } ?? 0, bits: 4, after: 0)
      for text in place == nil ? [field.name, field.value] : [field.value] {
        append(text.count, bits: 7, after: 0)
        bytes += text
      }
    }
  }

  private mutating func append(_ number: Int, bits: Int, after flags: UInt8) {
    let limit: Int = 1 << bits - 1
    bytes.append(flags | UInt8(min(number, limit)))
    guard number >= limit else { return }
    var rest: Int = number - limit
    while rest >= 0x80 {
      bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
      rest >>= 7
    }
    bytes.append(UInt8(rest))
  }
}
