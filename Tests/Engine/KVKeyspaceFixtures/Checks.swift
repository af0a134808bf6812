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
    Self.check(root, low: nil, high: nil, depth: 0, isRoot: true, &keys, &depths)
    invariant(keys == count, "\(keys) keys counted as \(count)")
    invariant(depths.count == 1, "leaves at depths \(depths)")
  }

  /// Stops unless the keys with deadlines are found in their order. Returns their number.
  func checkDeadlines() -> Int {
    var expected: [(deadline: UInt64, key: [UInt8])] = []
    forEach { element in
      if element.marks.deadline > 0 {
        expected.append((element.marks.deadline, Array(element.key)))
      }
      return true
    }
    // The sort is stable.
    expected.sort { $0.deadline < $1.deadline }
    var found: [[UInt8]] = []
    forEachByDeadline { entry in
      found.append(Array(entry.key))
      return true
    }
    invariant(found == expected.map(\.key), "the keys expire in a wrong order")
    invariant(firstDeadline == expected.first?.deadline ?? .max, "the first is \(firstDeadline)")
    return found.count
  }

  private static func check(
    _ node: TreeNode, low: [UInt8]?, high: [UInt8]?, depth: Int, isRoot: Bool, _ keys: inout Int,
    _ depths: inout Set<Int>
  ) {
    invariant(node.count > 0 && node.count < TreeNode.capacity, "a node of \(node.count)")
    invariant(isRoot || node.isLeaf || node.count >= TreeNode.countMin, "an inner of \(node.count)")
    invariant(node.skip >= node.fence, "skips \(node.skip) of \(node.fence)")
    for index in node.first..<node.count {
      let key = Array(node.key(index).key)
      let word = node.key(index).key.withMemoryRebound(to: UInt8.self) { bytes in
        keyWord(UnsafeRawBufferPointer(bytes), at: node.skip)
      }
      invariant(node.word(index) == word, "an old word")
      invariant(low.map { !key.lexicographicallyPrecedes($0) } ?? true, "below the bound")
      invariant(high.map { key.lexicographicallyPrecedes($0) } ?? true, "above the bound")
      invariant(key.starts(with: node.key(node.first).key.prefix(node.skip)), "skips too much")
    }
    if node.isLeaf {
      keys += node.count
      depths.insert(depth)
      return
    }
    for index in 0..<node.count {
      let child = node.child(index)
      if node.hasWeights {
        invariant(node.weight(index) == child.totalWeight, "an old weight")
      } else {
        invariant(
          node.expiry(index) == (0..<child.count).map(child.expiry).min(), "an old deadline")
      }
      let next = index + 1 < node.count ? Array(node.key(index + 1).key) : high
      let own = index == 0 ? low : Array(node.key(index).key)
      check(
        node.child(index), low: own, high: next,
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

  /// Stops unless maps and counters agree.
  func checkAgreement() {
    map.checkStructure()
    runs.map.checkStructure()
    checkCounters()
    map.forEach { element in
      let marks = element.marks
      invariant(marks.modified <= changes, "change \(marks.modified) of \(changes)")
      return true
    }
    invariant(map.checkDeadlines() == deadlineCount, "\(deadlineCount) deadlines are counted")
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
