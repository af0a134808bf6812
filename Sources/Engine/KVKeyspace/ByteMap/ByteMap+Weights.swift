import CKVSharedBlock

/// The size of some runs, or of a key's value. The entries of a weighted map are runs, and each
/// inner node stores the weight of each child. So the element with a number, and the size of any
/// range, are found in logarithmic time.
package struct Weight: Equatable, Sendable, AdditiveArithmetic {
  package var elements: Int
  package var bytes: Int

  package static let zero = Weight(elements: 0, bytes: 0)

  @inline(__always)
  package init(elements: Int, bytes: Int) { (self.elements, self.bytes) = (elements, bytes) }

  /// That of one run, including its key.
  @inline(__always)
  init(_ run: KeyEntry) {
    self.init(elements: Run.count(run.value), bytes: run.key.count &+ run.value.count)
  }

  @inline(__always)
  package static func + (left: Weight, right: Weight) -> Weight {
    Weight(elements: left.elements &+ right.elements, bytes: left.bytes &+ right.bytes)
  }

  @inline(__always)
  package static func - (left: Weight, right: Weight) -> Weight {
    Weight(elements: left.elements &- right.elements, bytes: left.bytes &- right.bytes)
  }
}

extension ByteMap {
  /// The number of elements in all entries below `key`.
  package func weight(below key: UnsafeRawBufferPointer) -> Int { sum(below: key).elements }

  /// The size of all entries below `key`, with their keys, in bytes.
  package func bytes(below key: UnsafeRawBufferPointer) -> Int { sum(below: key).bytes }

  @inline(__always)
  private func sum(below key: UnsafeRawBufferPointer) -> Weight {
    guard let root else { return .zero }
    var node = root
    var sum = Weight.zero
    while !node.isLeaf {
      let index = node.childIndex(key)
      for place in 0..<index { sum = sum + node.weight(place) }
      node = node.child(index)
    }
    for place in 0..<node.locate(key).index { sum = sum + Weight(node.key(place)) }
    return sum
  }

  /// The entry with the element of this number, counted from 0 over all entries, and the number of
  /// its first element; `nil`: there are not so many elements.
  package func withEntry<Result>(
    ofElement number: Int, _ body: (Element, _ first: Int) -> Result
  ) -> Result? {
    guard let root, number >= 0 else { return nil }
    var node = root
    var first = 0
    while !node.isLeaf {
      shardkv_count_visit()
      var place = 0
      while place < node.count, first + node.weight(place).elements <= number {
        first += node.weight(place).elements
        place += 1
      }
      guard place < node.count else { return nil }
      node = node.child(place)
    }
    shardkv_count_visit()
    for place in 0..<node.count {
      let count = Run.count(node.key(place).value)
      if first + count > number { return body(Element(node.key(place)), first) }
      first += count
    }
    return nil
  }
}

extension TreeNode {
  /// The weight of all entries of this node.
  var totalWeight: Weight {
    (0..<count).reduce(.zero) { $0 + (isLeaf ? Weight(key($1)) : weight($1)) }
  }
}
