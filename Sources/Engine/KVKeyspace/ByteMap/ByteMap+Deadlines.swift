import CKVSharedBlock
import KVBasics

/// How the deadline of an entry has changed. `UInt64.max` stands for no deadline and for no entry.
struct DeadlineChange {
  let old: UInt64
  let new: UInt64

  /// The earliest deadline below a node after this change in it, if it was `earliest` before.
  @inline(__always)
  func applied(to earliest: UInt64, of node: TreeNode) -> UInt64 {
    old == earliest && new > old ? node.earliestExpiry(atLeast: old) : min(earliest, new)
  }
}

/// Inner nodes have the earliest deadline below each child, so the tree is also the index of its
/// deadlines. Leaves have no such array, and finding their next deadline reads all their entries.
extension ByteMap {
  @inline(__always)
  mutating func note(_ change: DeadlineChange, root: TreeNode) {
    guard change.old != change.new, !isWeighted else { return }
    firstDeadline = change.applied(to: firstDeadline, of: root)
  }

  /// An entry or child whose turn has not come yet.
  private struct Place: @unchecked Sendable {
    var node: TreeNode
    var index: Int
    /// The indexes in the nodes above, in six bits each from the highest on, and the place of the
    /// next index. Paths are in the order of the keys.
    var path: UInt64 = 0
    var shift: UInt64 = 58

    var order: UInt64 { path | UInt64(index) << shift }
  }

  /// Visits the entries with deadlines before `end` until `body` returns `false`, in the order of
  /// their deadlines and then of their keys. They are valid while the map is not changed.
  package func forEachByDeadline(before end: UInt64 = .max, _ body: (KeyEntry) -> Bool) {
    guard let root, firstDeadline < end else { return }
    // Has the next place of each node that was entered.
    var places = TimerHeap<Place>()
    places.push(Place(node: root, index: root.firstIndex(of: firstDeadline)), at: firstDeadline)
    while let first = places.popFirst() {
      var place = first.kind
      while true {
        if place.node.isLeaf, !body(place.node.key(place.index)) { return }
        if let next = place.node.next(after: place.index, first.at), next.expiry < end {
          var later = place
          later.index = next.index
          places.push(later, at: next.expiry, order: later.order)
        }
        if place.node.isLeaf { break }
        let child = place.node.child(place.index)
        place = Place(
          node: child, index: child.firstIndex(of: first.at), path: place.order,
          shift: place.shift - 6)
      }
    }
  }

  /// Visits the entries with deadlines in a random one of the leaves that have any.
  package func visitAnyDeadlines(_ random: inout SeededGenerator, _ body: (KeyEntry) -> Void) {
    guard var node = root, firstDeadline != .max else { return }
    while !node.isLeaf {
      let indexes = (0..<node.count).filter { node.expiry($0) != .max }
      node = node.child(indexes[random.next(in: 0..<indexes.count)])
    }
    shardkv_count_visit()
    node.prefetchEntries()
    for index in 0..<node.count where node.expiry(index) != .max { body(node.key(index)) }
  }
}

extension TreeNode {
  @inline(__always)
  func note(_ change: DeadlineChange, inChild index: Int) {
    guard change.old != change.new else { return }
    setExpiry(index, change.applied(to: expiry(index), of: child(index)))
  }

  /// The earliest deadline below this node, which is known not to be before `least`.
  func earliestExpiry(atLeast least: UInt64) -> UInt64 {
    prefetchEntries()
    var earliest = UInt64.max
    for index in 0..<count {
      earliest = min(earliest, expiry(index))
      if earliest == least { break }
    }
    return earliest
  }

  /// The first place with a deadline that the node is known to have.
  fileprivate func firstIndex(of deadline: UInt64) -> Int {
    shardkv_count_visit()
    prefetchEntries()
    for index in 0..<count where expiry(index) == deadline { return index }
    fatalError("a node lacks the deadline \(deadline), which its parent has for it")
  }

  /// The place that follows one with this deadline, in the order of deadlines and then of places.
  fileprivate func next(after last: Int, _ deadline: UInt64) -> (index: Int, expiry: UInt64)? {
    var found = (index: 0, expiry: UInt64.max)
    for index in 0..<count {
      let expiry = expiry(index)
      guard expiry < found.expiry, expiry > deadline || expiry == deadline && index > last
      else { continue }
      found = (index, expiry)
    }
    return found.expiry == .max ? nil : found
  }

  /// The entries of a leaf are far apart in memory, and the processor can load many at a time.
  @inline(__always)
  func prefetchEntries() {
    guard isLeaf else { return }
    for index in 0..<count { key(index).prefetch() }
  }
}
