import KVRedisCommands

extension ByteMap {
  /// The number of keys in a range. Looks at the nodes between its ends, and not at their keys.
  package func count(in range: NameRange) -> Int {
    guard let root else { return 0 }
    return range.start.withUnsafeBytes { start in
      range.end.withUnsafeBytes { Self.count(root.view, from: start, before: $0) }
    }
  }

  /// `nil`: the node has no key beyond that end.
  private static func count(
    _ view: NodeView, from start: UnsafeRawBufferPointer?, before end: UnsafeRawBufferPointer?
  ) -> Int {
    guard !view.isLeaf else {
      let high = end.map { view.locate($0).index } ?? view.count
      return max(0, high - (start.map { view.locate($0).index } ?? 0))
    }
    let first = start.map { view.childIndex($0) } ?? 0
    let last = end.map { view.childIndex($0) } ?? view.count - 1
    guard first <= last else { return 0 }
    return (first...last).reduce(0) { count, index in
      let child = view.child(index)._withUnsafeGuaranteedRef { $0.view }
      return count
        + Self.count(child, from: index == first ? start : nil, before: index == last ? end : nil)
    }
  }

  /// Visits the keys in a range until `body` returns `false`.
  /// - Parameter cursor: only keys above it.
  /// - Returns: whether `body` always returned `true`.
  package func forEach(in range: NameRange, after cursor: [UInt8]?, _ body: (Element) -> Bool)
    -> Bool
  {
    var start = range.start
    if let cursor, !cursor.lexicographicallyPrecedes(start) {
      start = cursor
    } else if withElement(of: start, body) == false {
      return false
    }
    var goesOn = true
    forEach(after: start) { element in
      guard element.key.lexicographicallyPrecedes(range.end) else { return false }
      goesOn = body(element)
      return goesOn
    }
    return goesOn
  }
}
