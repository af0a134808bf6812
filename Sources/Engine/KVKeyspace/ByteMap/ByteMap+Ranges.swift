import KVRedisCommands

extension ByteMap {
  /// Visits the keys in a range until `body` returns `false`.
  /// - Parameter cursor: only keys above it.
  /// - Returns: whether `body` always returned `true`.
  package func forEach(in range: NameRange, after cursor: [UInt8]?, _ body: (Element) -> Bool)
    -> Bool
  {
    forEach(from: range.start, to: range.end, after: cursor, body)
  }

  /// The same for a range that may be open at either end.
  package func forEach(
    from first: [UInt8]?, to end: [UInt8]?, after cursor: [UInt8]?, _ body: (Element) -> Bool
  ) -> Bool {
    var start = cursor
    if let first, cursor?.lexicographicallyPrecedes(first) ?? true {
      if withElement(of: first, body) == false { return false }
      start = first
    }
    var goesOn = true
    forEach(after: start) { element in
      if let end, !element.key.lexicographicallyPrecedes(end) { return false }
      goesOn = body(element)
      return goesOn
    }
    return goesOn
  }
}
