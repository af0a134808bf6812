/// Shards in the order in which they were first added. Adding one again costs almost nothing.
package struct ShardSet: Sendable {
  package private(set) var members: [ShardID] = []
  private var bits: [UInt64] = []

  package init() {}

  /// - Returns: whether the shard is new.
  @discardableResult
  package mutating func insert(_ shard: ShardID) -> Bool {
    let (word, bit) = (shard.index / 64, UInt64(1) << (shard.index % 64))
    while bits.count <= word { bits.append(0) }
    guard bits[word] & bit == 0 else { return false }
    bits[word] |= bit
    members.append(shard)
    return true
  }
}
