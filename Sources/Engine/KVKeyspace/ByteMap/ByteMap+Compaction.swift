import KVBasics

/// Deleted keys leave holes in their slabs. Compaction replaces the entries and nodes in sparse
/// slabs by copies, which fill the holes of others. The content of the map stays the same.
extension ByteMap {
  /// Compacts the leaf for `key` and the path to it, and sets `key` to that of the next leaf.
  package mutating func compact(at key: inout [UInt8]) -> CompactionCursor.Step {
    var isShared = isRootShared()
    guard var node = root else { return .ended }
    var (next, hasWork) = ([UInt8]?.none, false)
    key.withUnsafeBytes { key in
      var bound: KeyEntry?
      while !node.isLeaf {
        let index = node.childIndex(key)
        if index + 1 < node.count { bound = node.key(index + 1) }
        hasWork = hasWork || node.shouldMove || node.keysToMove(index..<index + 1) != 0
        isShared = isShared || !node.ownsChild(index) || node.child(index).isShared
        node = node.child(index)
      }
      next = bound.map { Array($0.key) }
    }
    if hasWork || node.shouldMove || node.keysToMove(0..<node.count) != 0 {
      // The other map would keep the old blocks, so that the copies would only take more memory.
      if isShared { return .blocked }
      key.withUnsafeBytes { move(pathTo: $0) }
    }
    key = next ?? []
    return next == nil ? .ended : .advanced
  }

  private mutating func move(pathTo key: UnsafeRawBufferPointer) {
    if let root, root.shouldMove { owner = TreeRoot(root.copy(borrowing: false)) }
    var node = root.unsafelyUnwrapped
    while !node.isLeaf {
      let index = node.childIndex(key)
      // A bound is often shared with the node above, and each gets a copy of its own.
      if node.keysToMove(index..<index + 1) != 0 { node.moveKey(index) }
      if case let child = node.child(index), child.shouldMove {
        node.setChild(index, child.copy(borrowing: false))
        child.release()
      }
      node = node.child(index)
    }
    let bits = node.keysToMove(0..<node.count)
    for index in 0..<node.count where bits >> index & 1 == 1 { node.key(index).prefetch() }
    for index in 0..<node.count where bits >> index & 1 == 1 && !node.key(index).isShared {
      node.moveKey(index)
    }
  }
}

extension TreeNode {
  fileprivate func moveKey(_ index: Int) {
    guard ownsKey(index) else { return }
    let old = key(index)
    setKey(index, old.copy())
    old.release()
  }
}
