import CKVSharedBlock

struct TreeNodeHeader {
  /// The number of entries in a leaf, or of children in an inner node.
  var count: UInt16
  var isLeaf: Bool
  /// The number of the node's arrays.
  var columnCount: UInt8
  /// All keys that can be in this node, judged by the nodes above it, share their first `fence`
  /// bytes.
  var fence: UInt32
  /// The offset of the words in their keys. All present keys share their first `skip` bytes; `skip`
  /// ≥ `fence`.
  var skip: UInt32
  /// The node that keeps the borrowed keys and children of this one alive; `nil`: there are none.
  var lender: TreeNode?
}

/// A node of the tree, with its arrays in one allocation: words, keys and, in an inner node,
/// children. Inner nodes of a weighted map also have the ``Weight`` of each child, in two arrays,
/// and those of other maps the earliest deadline below each child.
///
/// The keys of a leaf are its entries. In an inner node, key `i` is the lower bound of child `i`;
/// key 0 is the lower bound of the node itself, and is never compared. A word is the eight bytes of
/// its key from ``TreeNodeHeader/skip`` on, so that most comparisons need only the node. After the
/// last key the words have the highest possible value.
///
/// A map changes only nodes that no other map shares.
///
/// A copy of a node needs a reference to each key and child, and in a large map each of those is a
/// cache miss. So the copies of a temporary map *borrow* them: they retain only the original. The
/// lowest bit of a borrowed pointer is set.
///
/// This is a pointer to a block, like a ``KeyEntry``: whoever creates a node owns a reference.
struct TreeNode {
  static let capacity = 64
  /// A node with fewer keys is merged with a neighbour, unless it is the root.
  static let countMin = 16

  private let block: UnsafeMutableRawPointer

  @inline(__always)
  var header: UnsafeMutablePointer<TreeNodeHeader> {
    (block + 8).assumingMemoryBound(to: TreeNodeHeader.self)
  }
  /// The first array. Eight words are in one line of the processor's cache.
  @inline(__always)
  var base: UnsafeMutableRawPointer { block + Self.headerBytes }
  private static var headerBytes: Int { 64 }

  private init(_ header: TreeNodeHeader) {
    let bytes = Self.headerBytes + Int(header.columnCount) * Self.column
    guard let block = shardkv_block_make(bytes) else { fatalError("no memory for a node") }
    self.block = block
    (block + 8).initializeMemory(as: TreeNodeHeader.self, to: header)
  }

  static func make(isLeaf: Bool, isWeighted: Bool = false) -> TreeNode {
    let columnCount: UInt8 = isLeaf ? 2 : isWeighted ? 5 : 4
    let node = TreeNode(
      TreeNodeHeader(count: 0, isLeaf: isLeaf, columnCount: columnCount, fence: 0, skip: 0))
    node.base.initializeMemory(as: UInt64.self, repeating: .max, count: capacity)
    return node
  }

  @inline(__always)
  @discardableResult
  func retain() -> TreeNode {
    shardkv_block_retain(block)
    return self
  }

  /// Releases a reference, and frees the node with its last one.
  @inline(__always)
  func release() {
    if shardkv_block_release(block) { free() }
  }

  private func free() {
    shardkv_count_visit()
    release(0..<count)
    header.pointee.lender?.release()
    shardkv_block_free(block)
  }

  /// Whether there is more than one reference.
  @inline(__always)
  var isShared: Bool { !shardkv_block_is_unique(block) }

  /// Whether the node should be replaced by a copy, so that its slab becomes empty.
  var shouldMove: Bool {
    withUnsafePointer(to: UInt(bitPattern: block)) { shardkv_blocks_to_move($0, 1) != 0 }
  }

  /// The same for these keys, with one bit for each from the lowest on.
  func keysToMove(_ range: Range<Int>) -> UInt64 {
    let keys = (base + Self.column).assumingMemoryBound(to: UInt.self)
    return shardkv_blocks_to_move(keys + range.lowerBound, range.count)
  }

  /// A copy of the node that shares its entries or children.
  func copy(borrowing: Bool) -> TreeNode {
    let copy = TreeNode(header.pointee)
    copy.base.copyMemory(from: base, byteCount: columnCount * Self.column)
    if borrowing, !isBorrowing {
      copy.header.pointee.lender = retain()
      copy.mark(0..<count, asBorrowed: true)
      return copy
    }
    header.pointee.lender?.retain()
    for index in 0..<count where ownsKey(index) { key(index).retain() }
    if !isLeaf {
      for index in 0..<count where ownsChild(index) { child(index).retain() }
    }
    return copy
  }

  private static var column: Int { TreeNode.capacity * 8 }

  @inline(__always)
  var count: Int {
    get { Int(header.pointee.count) }
    nonmutating set { header.pointee.count = UInt16(newValue) }
  }
  @inline(__always)
  var isLeaf: Bool { header.pointee.isLeaf }
  @inline(__always)
  var columnCount: Int { Int(header.pointee.columnCount) }
  @inline(__always)
  var hasWeights: Bool { columnCount == 5 }
  @inline(__always)
  var skip: Int { Int(header.pointee.skip) }
  @inline(__always)
  var fence: Int { Int(header.pointee.fence) }
  /// The first key that is compared.
  @inline(__always)
  var first: Int { isLeaf ? 0 : 1 }

  @inline(__always)
  func word(_ index: Int) -> UInt64 { base.load(fromByteOffset: index &* 8, as: UInt64.self) }

  @inline(__always)
  func setWord(_ index: Int, _ word: UInt64) {
    base.storeBytes(of: word, toByteOffset: index &* 8, as: UInt64.self)
  }

  @inline(__always)
  func key(_ index: Int) -> KeyEntry {
    unsafeBitCast(pointer(1, index) & ~1, to: KeyEntry.self)
  }

  @inline(__always)
  func setKey(_ index: Int, _ key: KeyEntry) {
    base.storeBytes(of: key, toByteOffset: Self.column &+ index &* 8, as: KeyEntry.self)
  }

  @inline(__always)
  func child(_ index: Int) -> TreeNode {
    unsafeBitCast(pointer(2, index) & ~1, to: TreeNode.self)
  }

  @inline(__always)
  func setChild(_ index: Int, _ child: TreeNode) {
    base.storeBytes(
      of: child, toByteOffset: 2 &* Self.column &+ index &* 8, as: TreeNode.self)
  }

  /// Whether the node is a copy in a temporary map.
  @inline(__always)
  var isBorrowing: Bool { header.pointee.lender != nil }

  /// Whether the node has a reference of its own to the key.
  @inline(__always)
  func ownsKey(_ index: Int) -> Bool { pointer(1, index) & 1 == 0 }

  @inline(__always)
  func ownsChild(_ index: Int) -> Bool { pointer(2, index) & 1 == 0 }

  @inline(__always)
  private func pointer(_ column: Int, _ index: Int) -> UInt {
    base.load(fromByteOffset: column &* Self.column &+ index &* 8, as: UInt.self)
  }

  /// Marks these keys, and their children, without changing any count of references.
  func mark(_ range: Range<Int>, asBorrowed: Bool) {
    let bit: UInt = asBorrowed ? 1 : 0
    for column in 1...(isLeaf ? 1 : 2) {
      let pointers = (base + column * Self.column).assumingMemoryBound(to: UInt.self)
      for index in range { pointers[index] = pointers[index] & ~1 | bit }
    }
  }

  /// Gives up the node's own references to these keys and their children.
  @inline(__always)
  func release(_ range: Range<Int>) {
    for index in range where ownsKey(index) { key(index).release() }
    if !isLeaf {
      for index in range where ownsChild(index) { child(index).release() }
    }
  }

  @inline(__always)
  func weight(_ index: Int) -> Weight {
    Weight(
      elements: base.load(fromByteOffset: 3 &* Self.column &+ index &* 8, as: Int.self),
      bytes: base.load(fromByteOffset: 4 &* Self.column &+ index &* 8, as: Int.self))
  }

  @inline(__always)
  func setWeight(_ index: Int, _ weight: Weight) {
    base.storeBytes(of: weight.elements, toByteOffset: 3 &* Self.column &+ index &* 8, as: Int.self)
    base.storeBytes(of: weight.bytes, toByteOffset: 4 &* Self.column &+ index &* 8, as: Int.self)
  }

  /// The earliest deadline of an entry, or below a child; `UInt64.max` if there is none.
  @inline(__always)
  func expiry(_ index: Int) -> UInt64 {
    isLeaf ? key(index).expiry : UInt64(pointer(3, index))
  }

  @inline(__always)
  func setExpiry(_ index: Int, _ expiry: UInt64) {
    base.storeBytes(of: expiry, toByteOffset: 3 &* Self.column &+ index &* 8, as: UInt64.self)
  }

  /// The number of keys below `key`, including those that are not compared, and whether the next
  /// one equals it.
  func locate(_ key: UnsafeRawBufferPointer) -> (index: Int, isFound: Bool) {
    shardkv_count_visit()
    let start = first
    let end = count
    let skip = self.skip
    if start >= end { return (start, false) }
    if skip > fence {
      let other = self.key(start).key
      if key.count < skip || !other.hasPrefix(skip, of: key) {
        let prefix = UnsafeRawBufferPointer(rebasing: other[..<skip])
        let mine = UnsafeRawBufferPointer(rebasing: key[..<min(skip, key.count)])
        let order = compareKeys(mine, prefix, from: fence)
        if order != 0 { return (order < 0 ? start : end, false) }
      }
    }
    let word = keyWord(key, at: skip)
    var low = max(start, wordsBelow(word))
    // Keys with the same word differ after it, or in their length.
    var high = low
    while high < end, self.word(high) == word { high &+= 1 }
    while low < high {
      let middle = (low + high) / 2
      let other = self.key(middle).key
      // The word is all that is left of both.
      if other.count == key.count, key.count <= skip + 8 { return (middle, true) }
      let order = compareKeys(other, key, from: skip)
      if order == 0 { return (middle, true) }
      if order < 0 { low = middle + 1 } else { high = middle }
    }
    return (low, false)
  }

  /// The number of words below `word`, first in blocks of eight, then within a block. There are no
  /// branches that depend on a comparison, since half of them would be mispredicted, and no
  /// comparison waits for another.
  @inline(__always)
  private func wordsBelow(_ word: UInt64) -> Int {
    var block = 0
    for index in 0..<8 { block &+= self.word(index &* 8 &+ 7) < word ? 8 : 0 }
    var below = block
    for index in 0..<8 { below &+= self.word(block &+ index) < word ? 1 : 0 }
    return below
  }

  /// The child of an inner node that contains, or would contain, `key`.
  @inline(__always)
  func childIndex(_ key: UnsafeRawBufferPointer) -> Int {
    let place = locate(key)
    return place.isFound ? place.index : place.index - 1
  }
}

/// A reference to the root of a tree, which Swift counts for the copies of a map.
final class TreeRoot {
  let node: TreeNode

  /// Takes over a reference to the node.
  init(_ node: TreeNode) { self.node = node }

  deinit { node.release() }
}

extension UnsafeRawBufferPointer {
  /// Whether both begin with the same `count` bytes, which both have.
  @inline(__always)
  fileprivate func hasPrefix(_ count: Int, of other: UnsafeRawBufferPointer) -> Bool {
    guard let one = baseAddress, let other = other.baseAddress else { return count == 0 }
    return hasSameBytes(one, other, count)
  }
}
