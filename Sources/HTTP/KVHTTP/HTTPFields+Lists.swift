// Fields whose values are lists (RFC 9110, section 5.6.1).
extension HTTPFields {
  /// The elements of all lines with this name, without blanks around them and without empty ones.
  /// A comma in quotes is part of its element.
  package func elements(of name: String) -> [ArraySlice<UInt8>] {
    var elements: [ArraySlice<UInt8>] = []
    _ = hasElement(of: name) { element in
      elements.append(element)
      return false
    }
    return elements
  }

  /// Whether a list names this word, in either case: `close` in `Connection`, `trailers` in `TE`.
  package func lists(_ word: String, in name: String) -> Bool {
    for line in lines where isNamed(line, name) {
      // Mostly there is one element.
      if isEqual(line.value, word) { return true }
      if line.value.count > word.utf8.count,
        hasElement(in: line.value, where: { $0.isEqual(ignoringCase: word.utf8) })
      {
        return true
      }
    }
    return false
  }

  private func hasElement(of name: String, where isFound: (ArraySlice<UInt8>) -> Bool) -> Bool {
    lines.contains { isNamed($0, name) && hasElement(in: $0.value, where: isFound) }
  }

  func hasElement(
    in range: Range<Int>, where isFound: (ArraySlice<UInt8>) -> Bool
  ) -> Bool {
    var start = range.lowerBound
    var isQuoted = false
    for index in range.lowerBound...range.upperBound {
      if index < range.upperBound {
        if bytes[index] == UInt8(ascii: "\"") { isQuoted.toggle() }
        guard bytes[index] == UInt8(ascii: ","), !isQuoted else { continue }
      }
      let element = bytes[start..<index].trimmed
      if !element.isEmpty, isFound(element) { return true }
      start = index + 1
    }
    return false
  }

  /// Removes what is meant for the next party alone and not passed on: the fields about the
  /// connection, and all that `Connection` names (RFC 9110, section 7.6.1).
  ///
  /// Whoever passes on `TE: trailers` or an upgrade looks for it first, and adds it anew. `Host`
  /// stays though it be named: without it a request is invalid, and a stranger could have it gone.
  package mutating func removeConnectionFields() {
    if connectionOptions.contains(.others) {
      for name in elements(of: "Connection").prefix(Self.namesMax)
      where !name.isEqual(ignoringCase: "Host".utf8) {
        remove(String(decoding: name, as: UTF8.self))
      }
    }
    removeAll { KnownFields.ofConnection.contains($1.field) }
  }

  /// Nobody names more, but to cost time: each is looked for among all fields.
  private static let namesMax = 100
}
