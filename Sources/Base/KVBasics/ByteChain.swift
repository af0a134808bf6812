/// Many bytes that stay in the arrays where they are, until they are taken piece by piece.
package struct ByteChain: Sendable {
  /// The first one last.
  private var segments: [ArraySlice<UInt8>]
  package private(set) var count: Int

  package init(_ segments: [ArraySlice<UInt8>]) {
    self.segments = segments.reversed()
    count = segments.reduce(0) { $0 + $1.count }
  }

  /// The first bytes, at most so many. They are copied if they are in several segments.
  package func prefix(_ most: Int) -> ArraySlice<UInt8> {
    let wanted = min(most, count)
    if let first = segments.last, first.count >= wanted { return first.prefix(wanted) }
    var bytes: [UInt8] = []
    bytes.reserveCapacity(wanted)
    for segment in segments.reversed() {
      guard bytes.count < wanted else { break }
      bytes += segment.prefix(wanted - bytes.count)
    }
    return bytes[...]
  }

  /// Removes the first bytes, at most so many.
  package mutating func removeFirst(_ most: Int) {
    let rest = count - min(most, count)
    while count > rest, let first = segments.popLast() {
      let removed = min(first.count, count - rest)
      if removed < first.count { segments.append(first.dropFirst(removed)) }
      count -= removed
    }
  }
}
