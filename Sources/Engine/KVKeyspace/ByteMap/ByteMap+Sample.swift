import CKVSharedBlock
import KVBasics
import KVRedisCommands

extension ByteMap {
  /// Visits the keys of a database in a random leaf; perhaps none, if the leaf has others, too. The
  /// entries are valid while the map is not changed.
  package func visitAnyLeaf(
    of database: Int, _ random: inout SeededGenerator, _ body: (KeyEntry) -> Void
  ) {
    guard let root else { return }
    let ranges = Keyspace.ranges(of: database)
    let counts = ranges.count == 1 ? [1] : ranges.map { estimatedCount(from: $0.start, to: $0.end) }
    let isFirst = random.next(in: 0..<max(1, counts.reduce(0, +))) < counts[0]
    var (start, end) = ranges[isFirst ? 0 : ranges.count - 1]
    var node = root
    while !node.isLeaf {
      let (first, last) = Self.children(of: node, from: start, to: end)
      let index = random.next(in: first...last)
      // A node can only compare keys that could be in it.
      if index > first { start = nil }
      if index < last { end = nil }
      node = node.child(index)
    }
    node.prefetchEntries()
    for place in Self.places(in: node, from: start, to: end) { body(node.key(place)) }
  }

  private func estimatedCount(from start: [UInt8]?, to end: [UInt8]?) -> Int {
    root.map { Self.estimate($0, start, end) } ?? 0
  }

  private static func estimate(_ node: TreeNode, _ start: [UInt8]?, _ end: [UInt8]?) -> Int {
    shardkv_count_visit()
    if node.isLeaf { return places(in: node, from: start, to: end).count }
    func count(_ index: Int, _ start: [UInt8]?, _ end: [UInt8]?) -> Int {
      estimate(node.child(index), start, end)
    }
    let (first, last) = children(of: node, from: start, to: end)
    if first == last { return count(first, start, end) }
    let edges = count(first, start, nil) + count(last, nil, end)
    return last == first + 1
      ? edges : edges + (last - first - 1) * count((first + last) / 2, nil, nil)
  }

  private static func children(of node: TreeNode, from start: [UInt8]?, to end: [UInt8]?)
    -> (first: Int, last: Int)
  {
    let first = start?.withUnsafeBytes { node.childIndex($0) } ?? 0
    return (first, max(first, end?.withUnsafeBytes { node.childIndex($0) } ?? node.count - 1))
  }

  private static func places(in leaf: TreeNode, from start: [UInt8]?, to end: [UInt8]?)
    -> Range<Int>
  {
    let high = end?.withUnsafeBytes { leaf.locate($0).index } ?? leaf.count
    return min(high, start?.withUnsafeBytes { leaf.locate($0).index } ?? 0)..<high
  }
}
