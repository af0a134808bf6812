// Changes of a node that no other map shares. Keys and children are passed with a reference, which
// the node then owns.

extension TreeNode {
  /// Inserts a key, and in an inner node its child, at `index`.
  func insert(_ key: KeyEntry, child: TreeNode? = nil, at index: Int) {
    if skip > fence {
      // The present keys may have a longer common prefix than the node requires, and the new key
      // may not have it.
      let shared = count > first ? commonPrefix(key.key, self.key(first).key) : 0
      if shared < skip { setSkip(max(fence, shared)) }
    }
    shift(from: index, by: 1)
    setKey(index, key)
    setWord(index, index < first ? 0 : keyWord(key.key, at: self.skip))
    if let child { setChild(index, child) }
    count += 1
    // As a node fills, its keys may turn out to have a longer common prefix than was known.
    if count == 8 || count == 32 { fit(fence: fence) }
  }

  /// Removes a key, and in an inner node its child, and releases their references.
  func remove(at index: Int) { remove(index..<index + 1) }

  /// The same for a range of keys.
  @inline(__always)
  func remove(_ range: Range<Int>) {
    release(range)
    shift(from: range.upperBound, by: -range.count)
    shrink(to: count - range.count)
  }

  /// Replaces the key at `index` by another that fits in the same place.
  func replaceKey(at index: Int, with key: KeyEntry) {
    if ownsKey(index) { self.key(index).release() }
    setKey(index, key)
    fit(fence: fence)
  }

  /// Appends this range of another node; both nodes then share its content.
  func append(from source: TreeNode, _ range: Range<Int>) {
    for index in range { source.key(index).retain() }
    if !isLeaf {
      for index in range { source.child(index).retain() }
    }
    for column in 0..<columnCount {
      let offset = column * TreeNode.capacity * 8
      (base + offset + count * 8).copyMemory(
        from: source.base + offset + range.lowerBound * 8, byteCount: range.count * 8)
    }
    if source.isBorrowing { mark(count..<count + range.count, asBorrowed: false) }
    count += range.count
  }

  /// Inserts this range of another node at the beginning; both nodes then share its content.
  func prepend(from source: TreeNode, _ range: Range<Int>) {
    let behind = count
    shift(from: 0, by: range.count)
    count = 0
    append(from: source, range)
    count += behind
  }

  /// Removes everything from `index` on.
  func truncate(to index: Int) {
    release(index..<count)
    shrink(to: index)
  }

  /// Sets a new fence, and computes the words again.
  func fit(fence: Int) {
    header.pointee.fence = UInt32(fence)
    var skip = fence
    if count > first + 1 {
      let shared = commonPrefix(key(first).key, key(count - 1).key)
      // Each search must compare the bytes between fence and skip, which is not worth it for only a
      // few.
      if shared >= fence + 3 { skip = shared }
    }
    setSkip(skip)
  }

  /// The length of the prefix that all keys of child `index` share, judged by the bounds around it.
  func fence(ofChild index: Int) -> Int {
    guard index + 1 < count else { return fence }
    return max(fence, commonPrefix(key(index).key, key(index + 1).key))
  }

  private func shrink(to newCount: Int) {
    for index in newCount..<count { setWord(index, UInt64.max) }
    count = newCount
  }

  private func setSkip(_ skip: Int) {
    header.pointee.skip = UInt32(skip)
    if !isLeaf { setWord(0, 0) }
    for index in first..<max(first, count) { setWord(index, keyWord(key(index).key, at: skip)) }
  }

  /// Moves everything from `index` on, in all columns.
  private func shift(from index: Int, by distance: Int) {
    for column in 0..<columnCount {
      let source = base + column * TreeNode.capacity * 8 + index * 8
      (source + distance * 8).copyMemory(from: source, byteCount: (count - index) * 8)
    }
  }
}
