// The entries of a weighted map are runs of elements. Each inner node stores how many elements each
// of its children has, so that an element can be found by its number.

extension ByteMap {
  /// The number of elements in all entries below `key`.
  package func weight(below key: UnsafeRawBufferPointer) -> Int {
    guard let root else { return 0 }
    var view = root.view
    var sum = 0
    while !view.isLeaf {
      let index = view.childIndex(key)
      for place in 0..<index { sum += view.weight(place) }
      view = view.child(index)._withUnsafeGuaranteedRef { $0.view }
    }
    for place in 0..<view.locate(key).index { sum += Run.count(view.key(place).value) }
    return sum
  }

  /// The entry with the element of this number, counted from 0 over all entries, and the number of
  /// its first element; `nil`: there are not so many elements.
  package func withEntry<Result>(
    ofElement number: Int, _ body: (Element, _ first: Int) -> Result
  ) -> Result? {
    guard let root, number >= 0 else { return nil }
    var view = root.view
    var first = 0
    while !view.isLeaf {
      var place = 0
      while place < view.count, first + view.weight(place) <= number {
        first += view.weight(place)
        place += 1
      }
      guard place < view.count else { return nil }
      view = view.child(place)._withUnsafeGuaranteedRef { $0.view }
    }
    for place in 0..<view.count {
      let count = Run.count(view.key(place).value)
      if first + count > number { return body(Element(view.key(place)), first) }
      first += count
    }
    return nil
  }
}

extension NodeView {
  /// The number of elements in all entries of this node.
  var totalWeight: Int {
    var sum = 0
    if isLeaf {
      for place in 0..<count { sum += Run.count(key(place).value) }
    } else {
      for place in 0..<count { sum += weight(place) }
    }
    return sum
  }
}
