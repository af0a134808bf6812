import KVBasics
import KVRedisCommands
import KVShardMap

@testable import KVKeyspace

extension ByteMap {
  /// Stops if a node is out of order, too small, too full, or sends keys to the wrong child.
  func checkStructure() {
    guard let root else {
      invariant(count == 0 && bytes == 0, "an empty map of \(count) keys")
      return
    }
    var keys = 0
    var depths: Set<Int> = []
    Self.check(root.view, low: nil, high: nil, depth: 0, isRoot: true, &keys, &depths)
    invariant(keys == count, "\(keys) keys counted as \(count)")
    invariant(depths.count == 1, "leaves at depths \(depths)")
  }

  private static func check(
    _ view: NodeView, low: [UInt8]?, high: [UInt8]?, depth: Int, isRoot: Bool, _ keys: inout Int,
    _ depths: inout Set<Int>
  ) {
    invariant(view.count > 0 && view.count < TreeNode.capacity, "a node of \(view.count)")
    invariant(isRoot || view.isLeaf || view.count >= TreeNode.countMin, "an inner of \(view.count)")
    invariant(view.skip >= view.fence, "skips \(view.skip) of \(view.fence)")
    for index in view.first..<view.count {
      let key = Array(view.key(index).key)
      let word = view.key(index).key.withMemoryRebound(to: UInt8.self) { bytes in
        keyWord(UnsafeRawBufferPointer(bytes), at: view.skip)
      }
      invariant(view.word(index) == word, "an old word")
      invariant(low.map { !key.lexicographicallyPrecedes($0) } ?? true, "below the bound")
      invariant(high.map { key.lexicographicallyPrecedes($0) } ?? true, "above the bound")
      invariant(key.starts(with: view.key(view.first).key.prefix(view.skip)), "skips too much")
    }
    if view.isLeaf {
      keys += view.count
      depths.insert(depth)
      return
    }
    for index in 0..<view.count {
      let weight = view.child(index)._withUnsafeGuaranteedRef {
        view.hasWeights ? $0.view.totalWeight : .zero
      }
      invariant(!view.hasWeights || view.weight(index) == weight, "an old weight")
      let next = index + 1 < view.count ? Array(view.key(index + 1).key) : high
      let own = index == 0 ? low : Array(view.key(index).key)
      check(
        view.child(index)._withUnsafeGuaranteedRef { $0.view }, low: own, high: next,
        depth: depth + 1, isRoot: false, &keys, &depths)
    }
  }
}

extension Keyspace {
  mutating func append(_ key: [UInt8], _ suffix: [UInt8], now: UInt64) -> UInt64 {
    key.withUnsafeBytes { key in suffix.withUnsafeBytes { append(key, $0, now: now) } }
  }

  mutating func remove(_ key: [UInt8], now: UInt64) -> Bool {
    key.withUnsafeBytes { remove($0, now: now) }
  }

  /// Stops unless map, index and counter agree.
  func checkAgreement() {
    map.checkStructure()
    index.checkStructure()
    runs.map.checkStructure()
    checkCounters()
    var expected: [[UInt8]] = []
    map.forEach { element in
      let marks = element.marks
      invariant(marks.modified <= changes, "change \(marks.modified) of \(changes)")
      if marks.deadline > 0 {
        expected.append(
          (0..<8).map { UInt8(truncatingIfNeeded: marks.deadline >> (56 - 8 * $0)) }
            + Array(element.key))
      }
      return true
    }
    expected.sort { $0.lexicographicallyPrecedes($1) }
    var found: [[UInt8]] = []
    index.forEach { element in
      found.append(Array(element.key))
      return true
    }
    invariant(found == expected, "the index has \(found) instead of \(expected)")
    let first = found.first.map { $0.withUnsafeBytes { Keyspace.deadline(ofPlace: $0) } }
    invariant(firstDeadline == first ?? .max, "the first deadline is \(firstDeadline)")
  }

  private func checkCounters() {
    for database in [0, 1, 2, 3, DatabaseNames.count - 1] {
      var found = KeyCounters.Database()
      _ = forEach(in: database) { element in
        found.add(KeyCounters.Database(keys: 1, withDeadline: element.marks.deadline > 0 ? 1 : 0))
        return true
      }
      let counted = counts(of: database)
      invariant(
        found.keys == counted.keys && found.withDeadline == counted.withDeadline,
        "\(found) counted as \(counted)")
    }
    var slots: [Int: Int] = [:]
    map.forEach { element in
      slots[ShardLayout.slot(of: element.key), default: 0] += 1
      return true
    }
    invariant(slots.allSatisfy { counters.count(inSlot: $0) == $1 }, "wrong counts of slots")
  }
}
