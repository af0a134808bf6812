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
    var view = root.view
    while !view.isLeaf {
      let (first, last) = Self.children(of: view, from: start, to: end)
      let index = random.next(in: first...last)
      // A node can only compare keys that could be in it.
      if index > first { start = nil }
      if index < last { end = nil }
      view = view.child(index)._withUnsafeGuaranteedRef { $0.view }
    }
    for place in Self.places(in: view, from: start, to: end) { body(view.key(place)) }
  }

  private func estimatedCount(from start: [UInt8]?, to end: [UInt8]?) -> Int {
    root.map { root in withExtendedLifetime(root) { Self.estimate(root.view, start, end) } } ?? 0
  }

  private static func estimate(_ view: NodeView, _ start: [UInt8]?, _ end: [UInt8]?) -> Int {
    shardkv_count_visit()
    if view.isLeaf { return places(in: view, from: start, to: end).count }
    func count(_ index: Int, _ start: [UInt8]?, _ end: [UInt8]?) -> Int {
      estimate(view.child(index)._withUnsafeGuaranteedRef { $0.view }, start, end)
    }
    let (first, last) = children(of: view, from: start, to: end)
    if first == last { return count(first, start, end) }
    let edges = count(first, start, nil) + count(last, nil, end)
    let middle = view.child((first + last) / 2)._withUnsafeGuaranteedRef { $0.view }
    if middle.isLeaf { return edges + (last - first - 1) * middle.count }
    return (first + 1..<last).reduce(edges) { $0 + count($1, nil, nil) }
  }

  private static func children(of view: NodeView, from start: [UInt8]?, to end: [UInt8]?)
    -> (first: Int, last: Int)
  {
    let first = start?.withUnsafeBytes { view.childIndex($0) } ?? 0
    return (first, max(first, end?.withUnsafeBytes { view.childIndex($0) } ?? view.count - 1))
  }

  private static func places(in leaf: NodeView, from start: [UInt8]?, to end: [UInt8]?)
    -> Range<Int>
  {
    let high = end?.withUnsafeBytes { leaf.locate($0).index } ?? leaf.count
    return min(high, start?.withUnsafeBytes { leaf.locate($0).index } ?? 0)..<high
  }
}
