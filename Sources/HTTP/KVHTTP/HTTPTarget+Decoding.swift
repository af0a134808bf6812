// What servers read in a target. Proxies pass it on byte by byte.
extension HTTPTarget {
  /// The path to compare with those that a server knows: decoded, and without `.` and `..`. An
  /// encoded slash counts as one. Throws 400 for an escape that is none, and for an encoded NUL.
  package func route() throws(HTTPError) -> String {
    let path = path.isEmpty ? [UInt8(ascii: "/")] : try Self.percentDecoded(path)
    guard !path.contains(0) else {
      throw .badRequest("badTarget", "the path has an encoded NUL")
    }
    return String(decoding: Self.withoutDotSegments(path), as: UTF8.self)
  }

  /// What follows `prefix` in the path, decoded: a key, which may have any bytes, dots and slashes
  /// too. `nil` if the path does not begin with `prefix` as it stands. Throws as ``route()`` does,
  /// but not for a NUL.
  package func suffix(after prefix: String) throws(HTTPError) -> [UInt8]? {
    guard path.starts(with: prefix.utf8) else { return nil }
    return try Self.percentDecoded(path.dropFirst(prefix.utf8.count))
  }

  /// The value of the first parameter of the query with this name, decoded; empty if it has none,
  /// as in `?verbose`. Throws 400 for an escape that is none.
  package func parameter(_ name: String) throws(HTTPError) -> String? {
    for parameter in try parameters() where parameter.name == name { return parameter.value }
    return nil
  }

  /// The parameters of the query in order, decoded as a browser encodes a form: `+` is a blank.
  package func parameters() throws(HTTPError) -> [(name: String, value: String)] {
    var parameters: [(name: String, value: String)] = []
    for pair in (query ?? []).split(separator: UInt8(ascii: "&")) {
      let name = pair.prefix { $0 != UInt8(ascii: "=") }
      parameters.append(
        (try Self.formText(name), try Self.formText(pair[name.endIndex...].dropFirst())))
    }
    return parameters
  }

  private static func formText(_ bytes: ArraySlice<UInt8>) throws(HTTPError) -> String {
    let blank = bytes.map { $0 == UInt8(ascii: "+") ? 0x20 : $0 }
    return String(decoding: try percentDecoded(blank[...]), as: UTF8.self)
  }

  /// Throws 400 if `%` is not followed by two hexadecimal digits.
  static func percentDecoded(_ text: ArraySlice<UInt8>) throws(HTTPError) -> [UInt8] {
    guard var escape = text.firstIndex(of: UInt8(ascii: "%")) else { return Array(text) }
    var decoded: [UInt8] = []
    decoded.reserveCapacity(text.count)
    decoded += text[..<escape]
    while escape < text.endIndex {
      guard text[escape] == UInt8(ascii: "%") else {
        decoded.append(text[escape])
        escape += 1
        continue
      }
      guard text.endIndex - escape > 2, let high = text[escape + 1].hexadecimalValue,
        let low = text[escape + 2].hexadecimalValue
      else { throw .badRequest("badTarget", "the target has a % without two hexadecimal digits") }
      decoded.append(high << 4 | low)
      escape += 3
    }
    return decoded
  }

  /// RFC 3986, section 5.2.4, for a path that begins with a slash.
  private static func withoutDotSegments(_ path: [UInt8]) -> [UInt8] {
    let slash = UInt8(ascii: "/")
    let dot = UInt8(ascii: ".")
    guard path.first == slash else { return path }
    var kept: [ArraySlice<UInt8>] = []
    var endsWithDots = false
    for segment in path.split(separator: slash, omittingEmptySubsequences: false).dropFirst() {
      endsWithDots = segment == [dot] || segment == [dot, dot]
      if !endsWithDots { kept.append(segment) }
      if segment == [dot, dot] { _ = kept.popLast() }
    }
    if endsWithDots { kept.append([]) }
    return kept.flatMap { [slash] + $0 }
  }
}
