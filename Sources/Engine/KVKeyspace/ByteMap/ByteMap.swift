import CKVSharedBlock
import KVBasics

/// A map from bytes to bytes, with a version and other marks for each key, in ascending order of
/// the keys.
///
/// A copy-on-write B+tree: a copy of the map takes O(1) and shares everything, and the first change
/// after it copies one path from the root to a leaf. Each entry and each node is one block.
///
/// Unchecked sendable: a map changes only nodes and entries that no other map shares, and reference
/// counts are atomic, so copies of a map are independent values.
package struct ByteMap: @unchecked Sendable {
  var owner: TreeRoot?
  /// Valid while the map is not changed.
  @inline(__always)
  var root: TreeNode? { owner?.node }
  /// The number of keys.
  package internal(set) var count = 0
  /// The size of all keys and values in bytes.
  package internal(set) var bytes = 0
  /// The earliest deadline of an entry; `UInt64.max` if there is none. A weighted map has none.
  package internal(set) var firstDeadline = UInt64.max
  /// Whether the nodes know the ``Weight`` of their entries.
  let isWeighted: Bool
  /// Whether this is a copy that will soon be dropped. Its first changes then cost a fraction, but
  /// what they replace stays in memory for as long as it exists.
  package var isTemporary = false

  package init() { isWeighted = false }

  init(isWeighted: Bool) { self.isWeighted = isWeighted }

  package var isEmpty: Bool { count == 0 }

  /// How many nodes and entries of any maps this thread has visited or freed. Only tests read it,
  /// to show that the work for a request does not grow with the data.
  package static var visitCount: UInt64 { shardkv_visit_count() }

  /// An entry that is being read. Its bytes are valid only until the call that provides it returns.
  package struct Element {
    package let key: UnsafeRawBufferPointer
    package let value: UnsafeRawBufferPointer
    package let marks: EntryMarks
    let entry: KeyEntry

    @inline(__always)
    init(_ entry: KeyEntry) {
      key = entry.key
      value = entry.value
      marks = entry.marks
      self.entry = entry
    }
  }

  package func value(of key: [UInt8]) -> (value: [UInt8], version: UInt64)? {
    withElement(of: key) { (Array($0.value), $0.marks.version) }
  }

  /// Reads an entry without copying it.
  package func withElement<Result>(of key: [UInt8], _ body: (Element) -> Result) -> Result? {
    key.withUnsafeBytes { key in
      find(key).map { body(Element($0)) }
    }
  }

  /// Reads an entry whose key is not in an array of its own, without copying it.
  @inline(__always)
  package func withElement<Result>(
    of key: UnsafeRawBufferPointer, _ body: (Element) -> Result
  ) -> Result? {
    find(key).map { body(Element($0)) }
  }

  /// Visits the entries in ascending order until `body` returns `false`; with a `cursor` only those
  /// whose key is above it.
  package func forEach(after cursor: [UInt8]? = nil, _ body: (Element) -> Bool) {
    guard let root else { return }
    if let cursor {
      _ = cursor.withUnsafeBytes { Self.visit(root, after: $0, body) }
    } else {
      _ = Self.visit(root, after: nil, body)
    }
  }

  /// The entry of a key, which is valid while the map is not changed.
  package func find(_ key: UnsafeRawBufferPointer) -> KeyEntry? {
    guard let root else { return nil }
    var node = root
    while !node.isLeaf {
      node = node.child(node.childIndex(key))
    }
    let place = node.locate(key)
    return place.isFound ? node.key(place.index) : nil
  }

  /// The entry with the highest key that is not above `key`. It is valid while the map is not
  /// changed.
  func find(atMost key: UnsafeRawBufferPointer) -> KeyEntry? {
    guard let root else { return nil }
    var (node, before) = (root, TreeNode?.none)
    while !node.isLeaf {
      let index = node.childIndex(key)
      if index > 0 { before = node.child(index - 1) }
      node = node.child(index)
    }
    let place = node.locate(key)
    if place.isFound { return node.key(place.index) }
    if place.index > 0 { return node.key(place.index - 1) }
    guard let before else { return nil }
    node = before
    while !node.isLeaf { node = node.child(node.count - 1) }
    return node.key(node.count - 1)
  }

  private static func visit(
    _ node: TreeNode, after cursor: UnsafeRawBufferPointer?, _ body: (Element) -> Bool
  ) -> Bool {
    guard !node.isLeaf else {
      let place = cursor.map { node.locate($0) } ?? (index: 0, isFound: false)
      for index in (place.isFound ? place.index + 1 : place.index)..<node.count {
        shardkv_count_visit()
        guard body(Element(node.key(index))) else { return false }
        // Neighbouring entries are far apart in memory.
        node.key(min(index &+ 4, node.count &- 1)).prefetch()
      }
      return true
    }
    let start = cursor.map { node.childIndex($0) } ?? 0
    for index in start..<node.count {
      let child = node.child(index)
      guard visit(child, after: index == start ? cursor : nil, body) else { return false }
    }
    return true
  }

  /// A random entry, each with about the same probability; `nil` if there is none.
  ///
  /// Goes down by random places among all that a node has room for, and starts again at an empty
  /// one. So a key in a full leaf is as likely as one in a small leaf. All leaves are at the same
  /// depth.
  package func withAnyElement<Result>(
    _ random: inout SeededGenerator, _ body: (Element) -> Result
  ) -> Result? {
    guard let root else { return nil }
    while true {
      shardkv_count_visit()
      var node = root
      var index = random.next(in: 0..<node.count)
      while !node.isLeaf, index < node.count {
        node = node.child(index)
        index = random.next(in: 0..<TreeNode.capacity)
      }
      guard index < node.count else { continue }
      return body(Element(node.key(index)))
    }
  }
}
