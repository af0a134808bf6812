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
    Self.apply(&done, to: root.view)
    count += done.changed.countAdded
    bytes += done.bytesAdded
    if root.view.count == TreeNode.capacity {
      let top = TreeNode.make(isLeaf: false, isWeighted: isWeighted)
      let none = UnsafeRawBufferPointer(start: nil, count: 0)
      top.view.insert(
        KeyEntry.make(key: none, marks: Self.boundMarks, value: none), child: .passRetained(root),
        at: 0)
      Self.splitChild(of: top.view, at: 0, isAtEnd: done.isAtEnd)
      self.root = top
    }
    return done
  }

  /// A bound between nodes is not a key.
  private static var boundMarks: EntryMarks { EntryMarks(version: 1) }

  /// The root, after it was copied if another map shares it.
  mutating func uniqueRoot() -> TreeNode {
    if !isKnownUniquelyReferenced(&root) {
      root = root?.copy(borrowing: isTemporary) ?? TreeNode.make(isLeaf: true)
    }
    return root.unsafelyUnwrapped
  }

  /// A child of a node that only this map uses, after it was copied if another map shares it.
  static func uniqueChild(of view: NodeView, at index: Int) -> NodeView {
    if !view.ownsChild(index) { _ = view.child(index).retain() }
    var child = view.child(index).takeRetainedValue()
    if !isKnownUniquelyReferenced(&child) { child = child.copy(borrowing: view.isBorrowing) }
    view.setChild(index, .passRetained(child))
    return child.view
  }

  private static func apply(_ change: inout Change, to view: NodeView) {
    guard !view.isLeaf else {
      applyToLeaf(&change, view)
      return
    }
    let index = view.childIndex(change.key)
    if index + 1 < view.count { change.isAtEnd = false }
    let child = uniqueChild(of: view, at: index)
    apply(&change, to: child)
    if view.hasWeights {
      let added = Weight(elements: change.weightAdded, bytes: change.bytesAdded)
      view.setWeight(index, view.weight(index) + added)
    }
    if child.count == TreeNode.capacity { splitChild(of: view, at: index, isAtEnd: change.isAtEnd) }
  }

  @inline(__always)
  private static func applyToLeaf(_ change: inout Change, _ view: NodeView) {
    let place = view.locate(change.key)
    guard place.isFound else {
      if place.index < view.count { change.isAtEnd = false }
      let zeros = max(0, change.countMin - change.value.count)
      let entry = KeyEntry.make(
        key: change.key, marks: change.settle(after: nil), value: change.value, zeros: zeros)
      view.insert(entry, at: place.index)
      change.entry = entry
      change.changed.countAdded = 1
      change.bytesAdded = change.key.count + change.value.count + zeros
      if change.isWeighted { change.weightAdded = Run.count(change.value) }
      return
    }
    change.isAtEnd = false
    let entry = view.key(place.index)
    let old = entry.marks
    let isAlive = old.isAlive(at: change.update.now)
    let marks = change.settle(after: isAlive ? old : nil)
    change.changed.oldDeadline = old.deadline
    change.changed.oldModified = old.modified
    change.entry =
      change.keepsValue && isAlive
      ? extend(entry, at: place.index, view, marks, &change)
      : replace(entry, at: place.index, view, marks, &change)
  }

  /// Sets the value of an entry, in place if possible. Returns the entry that has it.
  private static func replace(
    _ entry: KeyEntry, at index: Int, _ view: NodeView, _ marks: EntryMarks, _ change: inout Change
  ) -> KeyEntry {
    let zeros = max(0, change.countMin - change.value.count)
    change.bytesAdded = change.value.count + zeros - entry.value.count
    if change.isWeighted {
      change.weightAdded = Run.count(change.value) - Run.count(entry.value)
    }
    if zeros == 0, view.ownsKey(index), entry.isUnique,
      entry.replaceValue(with: change.value, marks: marks)
    {
      return entry
    }
    let next = KeyEntry.make(key: entry.key, marks: marks, value: change.value, zeros: zeros)
    next.lastUse = entry.lastUse
    view.release(index..<index + 1)
    view.setKey(index, next)
    return next
  }

  /// Appends to the value of an entry, in place if possible. Returns the entry that has it.
  private static func extend(
    _ entry: KeyEntry, at index: Int, _ view: NodeView, _ marks: EntryMarks, _ change: inout Change
  ) -> KeyEntry {
    let zeros = max(0, change.countMin - entry.value.count - change.value.count)
    let added = change.value.count + zeros
    change.bytesAdded = change.mayShrink ? change.countMin - entry.value.count : added
    if view.ownsKey(index), entry.isUnique,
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
    view.release(index..<index + 1)
    view.setKey(index, next)
    return next
  }

  /// Splits a full child into two.
  private static func splitChild(of parent: NodeView, at index: Int, isAtEnd: Bool) {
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
    right.view.append(from: left, cut..<left.count)
    left.truncate(to: cut)
    parent.insert(
      bound(between: left, and: right.view), child: .passRetained(right), at: index + 1)
    left.fit(fence: parent.fence(ofChild: index))
    right.view.fit(fence: parent.fence(ofChild: index + 1))
    if parent.hasWeights { weigh(childrenOf: parent, at: index) }
  }

  /// Counts the elements of two neighbouring children again.
  static func weigh(childrenOf parent: NodeView, at index: Int) {
    for place in index...index + 1 where place < parent.count {
      parent.setWeight(
        place, parent.child(place)._withUnsafeGuaranteedRef { $0.view.totalWeight })
    }
  }

  /// The shortest key that is above all keys of `left` and not above any key of `right`.
  static func bound(between left: NodeView, and right: NodeView) -> KeyEntry {
    let next = right.key(0)
    guard left.isLeaf else { return next.retain() }
    let shared = left.count > 0 ? commonPrefix(left.key(left.count - 1).key, next.key) : 0
    let key = UnsafeRawBufferPointer(rebasing: next.key.prefix(shared + 1))
    let none = UnsafeRawBufferPointer(start: nil, count: 0)
    return KeyEntry.make(key: key, marks: boundMarks, value: none)
  }
}
