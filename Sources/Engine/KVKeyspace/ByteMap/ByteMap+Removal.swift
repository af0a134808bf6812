import KVBasics

extension ByteMap {
  /// Removes a key and returns its marks; `nil`: the key does not exist.
  package mutating func remove(_ key: [UInt8]) -> EntryMarks? { key.withUnsafeBytes { remove($0) } }

  /// Removes a key and returns its marks; `nil`: the key does not exist.
  mutating func remove(_ key: UnsafeRawBufferPointer) -> EntryMarks? {
    guard let (marks, weight) = find(key).map({ ($0.marks, isWeighted ? Weight($0) : .zero) })
    else { return nil }
    remove(1, from: key, weight: weight)
    return marks
  }

  /// Removes consecutive keys of a map without weights, a leaf at a time.
  /// - Parameters:
  ///   - first: a key of the map, in memory that stays valid.
  ///   - count: how many keys are removed; the map must have so many from `first` on.
  mutating func remove(_ count: Int, from first: UnsafeRawBufferPointer) {
    let before = self
    var left = count - remove(count, from: first, weight: .zero)
    // How many of the next keys in the copy are gone already.
    var skipped = count - left - 1
    before.forEach(after: Array(first)) { element in
      if skipped == 0, left > 0 {
        skipped = remove(left, from: element.key, weight: .zero)
        left -= skipped
      }
      skipped -= 1
      return left > 0
    }
  }

  /// Removes a key that exists, and those behind it in its leaf, up to `max` in all.
  /// - Parameter weight: that of the removed entries.
  /// - Returns: their number.
  @discardableResult
  @inline(__always)
  private mutating func remove(_ max: Int, from key: UnsafeRawBufferPointer, weight: Weight) -> Int
  {
    let root = uniqueRoot()
    let removed = Self.remove(max, from: key, in: root, weight: weight)
    count -= removed.count
    bytes -= removed.bytes
    note(removed.deadlines, root: root)
    if root.count == 0 {
      owner = nil
    } else if !root.isLeaf, root.count == 1 {
      owner = TreeRoot(root.child(0).retain())
    }
    return removed.count
  }

  private static func remove(
    _ max: Int, from key: UnsafeRawBufferPointer, in node: TreeNode, weight: Weight
  ) -> (count: Int, bytes: Int, deadlines: DeadlineChange) {
    guard !node.isLeaf else {
      let place = node.locate(key)
      invariant(place.isFound, "the key was not found in its leaf")
      let range = place.index..<place.index + min(max, node.count - place.index)
      let bytes = range.reduce(0) { $0 + node.key($1).key.count + node.key($1).value.count }
      let first = range.reduce(UInt64.max) { min($0, node.key($1).expiry) }
      node.remove(range)
      return (range.count, bytes, DeadlineChange(old: first, new: .max))
    }
    let index = node.childIndex(key)
    let child = uniqueChild(of: node, at: index)
    let removed = remove(max, from: key, in: child, weight: weight)
    if node.hasWeights {
      node.setWeight(index, node.weight(index) - weight)
    } else {
      node.note(removed.deadlines, inChild: index)
    }
    if child.count < TreeNode.countMin {
      let first = Swift.max(0, min(index, node.count - 2))
      join(childrenOf: node, at: first)
      summarize(childrenOf: node, at: first)
    }
    return removed
  }

  /// Merges two neighbouring children of which one has become small, or distributes their entries
  /// evenly.
  private static func join(childrenOf parent: TreeNode, at index: Int) {
    invariant(
      index + 1 < parent.count,
      "a child is too small in a node with \(parent.count) children")
    let left = uniqueChild(of: parent, at: index)
    let right = uniqueChild(of: parent, at: index + 1)
    let total = left.count + right.count
    if total <= TreeNode.capacity * 3 / 4 {
      left.append(from: right, 0..<right.count)
      parent.remove(at: index + 1)
      left.fit(fence: parent.fence(ofChild: index))
      return
    }
    let half = total / 2
    if left.count < half {
      let moved = half - left.count
      left.append(from: right, 0..<moved)
      right.remove(0..<moved)
    } else {
      right.prepend(from: left, half..<left.count)
      left.truncate(to: half)
    }
    parent.replaceKey(at: index + 1, with: bound(between: left, and: right))
    left.fit(fence: parent.fence(ofChild: index))
    right.fit(fence: parent.fence(ofChild: index + 1))
  }
}
