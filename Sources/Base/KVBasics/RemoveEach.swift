extension Array {
  /// Does the same as `removeAll(keepingCapacity: true)`, which takes several times as long for the
  /// few elements of a turn.
  package mutating func removeEach() { while !isEmpty { removeLast() } }

  /// Removes all elements, and keeps the memory unless there were more than `count`.
  @inline(__always)
  package mutating func removeAll(keepingUpTo count: Int) {
    if self.count > count {
      self = []
    } else if self.count > 4 {
      removeAll(keepingCapacity: true)
    } else {
      removeEach()
    }
  }
}
