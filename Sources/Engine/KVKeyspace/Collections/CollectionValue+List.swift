/// Elements of a list by their position.
extension CollectionValue {
  package enum End {
    case left, right
  }

  package mutating func push(_ element: UnsafeRawBufferPointer, at end: End) {
    insert(element, at: end == .left ? 0 : count)
  }

  /// Inserts an element before the one that has this position now.
  package mutating func insert(_ element: UnsafeRawBufferPointer, at position: Int) {
    var spot = spot(position, .list)
    if let key = spot.key, rules.correctsCommands,
      ListPlace.isAtEdge(key.dropFirst(RunStore.prefixBytes))
    {
      spreadRuns()
      spot = self.spot(position, .list)
    }
    replace(consume spot, .list, removing: 0, with: Run.element(element), count: 1)
  }

  /// Removes the element at an end of a list that has some, and returns it.
  package mutating func pop(at end: End) -> [UInt8] {
    let spot = spot(end == .left ? 0 : count - 1, .list)
    let element = spot.run.element(at: spot.place).map { Array(spot.run.name($0)) }
    replace(consume spot, .list, removing: 1)
    return element ?? []
  }

  package mutating func setElement(_ position: Int, to element: UnsafeRawBufferPointer) {
    replace(spot(position, .list), .list, removing: 1, with: Run.element(element), count: 1)
  }

  package mutating func removeElements(_ positions: Range<Int>) { remove(positions, .list) }

  /// Removes the equal elements among those at these positions, the last one first.
  package mutating func removeElements(equalTo sought: UnsafeRawBufferPointer, in span: Range<Int>)
  {
    var rest = span
    while !rest.isEmpty {
      // The positions of all at once could take more memory than the list.
      let slice = rest.suffix(4_096)
      var (positions, current) = ([Int](), slice.lowerBound)
      forEachElement(slice) { element in
        if element.elementsEqual(sought) { positions.append(current) }
        current += 1
        return true
      }
      for position in positions.reversed() { removeElements(position..<position + 1) }
      rest = rest.dropLast(slice.count)
    }
  }

  /// Visits the elements at these positions until `body` returns `false`.
  package func forEachElement(
    _ positions: Range<Int>, isReversed: Bool = false, _ body: (RunBytes) -> Bool
  ) {
    forEach(positions, .list, isReversed: isReversed) { element, _ in body(element) }
  }

  package func listElement(_ position: Int) -> RunBytes? {
    var found: RunBytes?
    forEachElement(position..<position + 1) { element in
      found = element
      return false
    }
    return found
  }
}
