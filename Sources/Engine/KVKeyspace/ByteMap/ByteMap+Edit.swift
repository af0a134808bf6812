import KVBasics

extension ByteMap {
  /// The marks of a key that a change sets, besides its value.
  package struct Update {
    /// The new version; `nil`: one more than before, or 1 for a new key.
    var version: UInt64?
    var modified: UInt64 = 0
    /// The new deadline, where 0 is none; `nil`: unchanged.
    var deadline: UInt64? = 0
    /// `nil`: unchanged.
    var kind: ValueKind? = .string
    /// A key whose deadline is before this time counts as missing.
    var now: UInt64 = 0
  }

  /// The effect of a change on a key.
  package struct Changed {
    package var marks = EntryMarks(version: 0)
    /// The deadline of the old entry; 0: none.
    var oldDeadline: UInt64 = 0
    /// The number of the old entry's last change; 0: there was no entry.
    package var oldModified: UInt64 = 0
    /// How many more entries the map has: 1, 0 or -1.
    var countAdded = 0

    @inline(__always)
    var deadlines: DeadlineChange {
      DeadlineChange(old: oldDeadline == 0 ? .max : oldDeadline, new: marks.expiry)
    }
  }

  /// Sets a value.
  @discardableResult
  package mutating func put(_ key: [UInt8], _ value: [UInt8], _ update: Update = Update())
    -> Changed
  {
    key.withUnsafeBytes { key in value.withUnsafeBytes { put(key, $0, update) } }
  }

  /// Sets a value from memory outside of this map.
  mutating func put(
    _ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, _ update: Update
  ) -> Changed {
    change(Change(key, value, update, isWeighted: isWeighted)).changed
  }

  /// Appends bytes to a value, or creates the value.
  @discardableResult
  package mutating func append(
    _ key: [UInt8], _ suffix: [UInt8], _ update: Update = Update(deadline: nil)
  ) -> Changed {
    key.withUnsafeBytes { key in suffix.withUnsafeBytes { append(key, $0, update) } }
  }

  /// Appends bytes from memory outside of this map to a value, or creates the value.
  mutating func append(
    _ key: UnsafeRawBufferPointer, _ suffix: UnsafeRawBufferPointer, _ update: Update
  ) -> Changed {
    change(Change(key, suffix, update, keepsValue: true, isWeighted: isWeighted)).changed
  }

  /// Changes a value in place, after it was extended with zeros to at least `countMin` bytes. A
  /// missing key gets a new value.
  mutating func edit<Result>(
    _ key: UnsafeRawBufferPointer, countMin: Int, _ update: Update,
    _ body: (UnsafeMutableRawBufferPointer) -> Result
  ) -> (changed: Changed, result: Result) {
    let none = UnsafeRawBufferPointer(start: nil, count: 0)
    let done = change(Change(key, none, update, keepsValue: true, countMin: countMin))
    // The map owns the entry, and no other map shares it any more.
    let result = body(done.entry.unsafelyUnwrapped.mutableValue)
    return (done.changed, result)
  }

  /// Changes a value in place, which has `count` bytes afterwards. While `body` changes it, it also
  /// has all bytes that it had before.
  /// - Parameters:
  ///   - weight: how many elements are added; see ``Run``.
  ///   - spareMax: the most bytes that are allocated for later growth.
  mutating func resize(
    _ key: UnsafeRawBufferPointer, to count: Int, weight: Int = 0, spareMax: Int = .max,
    _ update: Update,
    _ body: (UnsafeMutableRawBufferPointer) -> Void
  ) -> Changed {
    let none = UnsafeRawBufferPointer(start: nil, count: 0)
    var change = Change(
      key, none, update, keepsValue: true, countMin: count, isWeighted: isWeighted)
    (change.weightAdded, change.spareMax, change.mayShrink) = (weight, spareMax, true)
    let done = self.change(change)
    let entry = done.entry.unsafelyUnwrapped
    body(entry.mutableValue)
    if entry.value.count > count { entry.truncate(to: count) }
    return done.changed
  }

  private struct Change {
    let key: UnsafeRawBufferPointer
    let value: UnsafeRawBufferPointer
    /// Whether `value` is appended to the present value instead of replacing it.
    let keepsValue: Bool
    /// The new value has at least so many bytes; the missing ones are zeros.
    let countMin: Int
    let update: Update
    var changed = Changed()
    /// The entry after the change.
    var entry: KeyEntry?
    var bytesAdded = 0
    let isWeighted: Bool
    var weightAdded = 0
    var spareMax = Int.max
    /// Whether the caller cuts a longer value to `countMin` bytes.
    var mayShrink = false
    /// Whether the key is higher than all others, which probably means that keys arrive in
    /// ascending order.
    var isAtEnd = true

    init(
      _ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, _ update: Update,
      keepsValue: Bool = false, countMin: Int = 0, isWeighted: Bool = false
    ) {
      self.isWeighted = isWeighted
      self.key = key
      self.value = value
      self.update = update
      self.keepsValue = keepsValue
      self.countMin = countMin
    }

    /// The marks of the new entry that replaces `old`; `nil`: there was none.
    @inline(__always)
    mutating func settle(after old: EntryMarks?) -> EntryMarks {
      let marks = EntryMarks(
        version: update.version ?? (old?.version ?? 0) + 1, modified: update.modified,
        deadline: update.deadline ?? old?.deadline ?? 0,
        kind: update.kind ?? old?.kind ?? .string)
      changed.marks = marks
      return marks
    }
  }

  @inline(__always)
  private mutating func change(_ change: Change) -> Change {
    let root = uniqueRoot()
    var done = change
    Self.apply(&done, to: root)
    count += done.changed.countAdded
    bytes += done.bytesAdded
    note(done.changed.deadlines, root: root)
    if root.count == TreeNode.capacity {
      let top = TreeNode.make(isLeaf: false, isWeighted: isWeighted)
      let none = UnsafeRawBufferPointer(start: nil, count: 0)
      top.insert(
        KeyEntry.make(key: none, marks: Self.boundMarks, value: none), child: root.retain(), at: 0)
      Self.splitChild(of: top, at: 0, isAtEnd: done.isAtEnd)
      owner = TreeRoot(top)
    }
    return done
  }

  /// A bound between nodes is not a key.
  private static var boundMarks: EntryMarks { EntryMarks(version: 1) }

  /// The root, after it was copied if another map shares it.
  @inline(__always)
  mutating func uniqueRoot() -> TreeNode {
    if isRootShared() { copyRoot() }
    return root.unsafelyUnwrapped
  }

  @inline(never)
  private mutating func copyRoot() {
    owner = TreeRoot(root?.copy(borrowing: isTemporary) ?? TreeNode.make(isLeaf: true))
  }

  /// Whether the root is missing, or another map refers to it.
  @inline(__always)
  mutating func isRootShared() -> Bool {
    !isKnownUniquelyReferenced(&owner) || root.unsafelyUnwrapped.isShared
  }

  /// A child of a node that only this map uses, after it was copied if another map shares it.
  static func uniqueChild(of node: TreeNode, at index: Int) -> TreeNode {
    let child = node.child(index)
    if node.ownsChild(index), !child.isShared { return child }
    let copy = child.copy(borrowing: node.isBorrowing)
    if node.ownsChild(index) { child.release() }
    node.setChild(index, copy)
    return copy
  }

  private static func apply(_ change: inout Change, to node: TreeNode) {
    guard !node.isLeaf else {
      applyToLeaf(&change, node)
      return
    }
    let index = node.childIndex(change.key)
    if index + 1 < node.count { change.isAtEnd = false }
    let child = uniqueChild(of: node, at: index)
    apply(&change, to: child)
    if node.hasWeights {
      let added = Weight(elements: change.weightAdded, bytes: change.bytesAdded)
      node.setWeight(index, node.weight(index) + added)
    } else {
      node.note(change.changed.deadlines, inChild: index)
    }
    if child.count == TreeNode.capacity { splitChild(of: node, at: index, isAtEnd: change.isAtEnd) }
  }

  @inline(__always)
  private static func applyToLeaf(_ change: inout Change, _ node: TreeNode) {
    let place = node.locate(change.key)
    guard place.isFound else {
      if place.index < node.count { change.isAtEnd = false }
      let zeros = max(0, change.countMin - change.value.count)
      let entry = KeyEntry.make(
        key: change.key, marks: change.settle(after: nil), value: change.value, zeros: zeros)
      node.insert(entry, at: place.index)
      change.entry = entry
      change.changed.countAdded = 1
      change.bytesAdded = change.key.count + change.value.count + zeros
      if change.isWeighted { change.weightAdded = Run.count(change.value) }
      return
    }
    change.isAtEnd = false
    let entry = node.key(place.index)
    let old = entry.marks
    let isAlive = old.isAlive(at: change.update.now)
    let marks = change.settle(after: isAlive ? old : nil)
    change.changed.oldDeadline = old.deadline
    change.changed.oldModified = old.modified
    change.entry =
      change.keepsValue && isAlive
      ? extend(entry, at: place.index, node, marks, &change)
      : replace(entry, at: place.index, node, marks, &change)
  }

  /// Sets the value of an entry, in place if possible. Returns the entry that has it.
  private static func replace(
    _ entry: KeyEntry, at index: Int, _ node: TreeNode, _ marks: EntryMarks, _ change: inout Change
  ) -> KeyEntry {
    let zeros = max(0, change.countMin - change.value.count)
    change.bytesAdded = change.value.count + zeros - entry.value.count
    if change.isWeighted {
      change.weightAdded = Run.count(change.value) - Run.count(entry.value)
    }
    if zeros == 0, node.ownsKey(index), entry.isUnique,
      entry.replaceValue(with: change.value, marks: marks)
    {
      return entry
    }
    let next = KeyEntry.make(key: entry.key, marks: marks, value: change.value, zeros: zeros)
    next.lastUse = entry.lastUse
    node.release(index..<index + 1)
    node.setKey(index, next)
    return next
  }

  /// Appends to the value of an entry, in place if possible. Returns the entry that has it.
  private static func extend(
    _ entry: KeyEntry, at index: Int, _ node: TreeNode, _ marks: EntryMarks, _ change: inout Change
  ) -> KeyEntry {
    let zeros = max(0, change.countMin - entry.value.count - change.value.count)
    let added = change.value.count + zeros
    change.bytesAdded = change.mayShrink ? change.countMin - entry.value.count : added
    if node.ownsKey(index), entry.isUnique,
      entry.extendValue(by: change.value, zeros: zeros, marks: marks)
    {
      return entry
    }
    // A value that has grown will probably grow again.
    let spare = added == 0 ? 0 : (entry.value.count + added) / 4
    let next = KeyEntry.make(
      key: entry.key, marks: marks, value: entry.value, suffix: change.value, zeros: zeros,
      spare: min(spare, change.spareMax))
    next.lastUse = entry.lastUse
    node.release(index..<index + 1)
    node.setKey(index, next)
    return next
  }

  /// Splits a full child into two.
  private static func splitChild(of parent: TreeNode, at index: Int, isAtEnd: Bool) {
    let left = uniqueChild(of: parent, at: index)
    // Keys in ascending order leave full leaves behind. An inner node keeps at least `countMin`
    // children on both sides, so that each of its leaves has a neighbour for merging.
    let cut =
      switch (left.isLeaf, isAtEnd) {
      case (true, true): left.count - 1
      case (false, true): left.count - TreeNode.countMin
      default: left.count / 2
      }
    let right = TreeNode.make(isLeaf: left.isLeaf, isWeighted: left.hasWeights)
    right.append(from: left, cut..<left.count)
    left.truncate(to: cut)
    parent.insert(
      bound(between: left, and: right), child: right, at: index + 1)
    left.fit(fence: parent.fence(ofChild: index))
    right.fit(fence: parent.fence(ofChild: index + 1))
    summarize(childrenOf: parent, at: index)
  }

  /// Computes the weights or the earliest deadlines of two neighbouring children again.
  static func summarize(childrenOf parent: TreeNode, at index: Int) {
    for place in index...index + 1 where place < parent.count {
      if parent.hasWeights {
        parent.setWeight(place, parent.child(place).totalWeight)
      } else {
        parent.setExpiry(place, parent.child(place).earliestExpiry(atLeast: 0))
      }
    }
  }

  /// The shortest key that is above all keys of `left` and not above any key of `right`.
  static func bound(between left: TreeNode, and right: TreeNode) -> KeyEntry {
    let next = right.key(0)
    guard left.isLeaf else { return next.retain() }
    let shared = left.count > 0 ? commonPrefix(left.key(left.count - 1).key, next.key) : 0
    let key = UnsafeRawBufferPointer(rebasing: next.key.prefix(shared + 1))
    let none = UnsafeRawBufferPointer(start: nil, count: 0)
    return KeyEntry.make(key: key, marks: boundMarks, value: none)
  }
}
