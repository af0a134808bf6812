import KVEtcdMessages
import KVKeyspace
import KVNamespaces

/// Takes the digest of a held shard in steps. It deliberately shares no cursor and no loop with the
/// code that copies the shard, and takes all counts from the counters of the state.
package struct ShardCensus: Sendable {
  /// At least as many keys as one piece of a copy looks at, so that the census ends first.
  private static let keysPerStep = 16_384

  /// An RDB file has no namespaces, and only the entries of a stream count there.
  private let isForRDB: Bool
  private var digest = ShardDigest()
  private var leftOut = 0
  private var cursor: [UInt8]?
  private var isDone = false

  package init(isForRDB: Bool) { self.isForRDB = isForRDB }

  /// Adds the next keys of the shard, which must be the same in each call.
  package mutating func advance(in shard: HeldShard) {
    if isDone { return }
    var keysLeft = Self.keysPerStep
    shard.forEach(after: cursor) { element in
      let marks = element.marks
      if !marks.isAlive(at: shard.clock) || isForRDB && marks.kind == .namespace {
        leftOut += 1
      } else {
        let length = marks.kind == .string ? element.value.count : elements(of: element, shard)
        digest.add(element.key, marks, length: length)
      }
      keysLeft -= 1
      if keysLeft == 0 { cursor = Array(element.key) }
      return keysLeft > 0
    }
    isDone = keysLeft > 0
  }

  /// Adds the remaining keys, and returns the digest of all.
  package mutating func finish(in shard: HeldShard) -> ShardDigest {
    while !isDone { advance(in: shard) }
    digest.keys = shard.count - leftOut
    return digest
  }

  private func elements(of element: ByteMap.Element, _ shard: HeldShard) -> Int {
    let kind = element.marks.kind
    if kind == .namespace, let name = NamespaceName(key: element.key) {
      return Namespace(name, in: shard.runs, changes: shard.changes).savedRows.count
    }
    guard !isForRDB, CollectionValue.number(ofLarge: element.value) != nil else {
      return CollectionValue.count(element.value)
    }
    let value = CollectionValue(element.value, kind, shard.runs, rules: .newest)
    if kind == .stream { return ElementOrder.ofStream.reduce(0) { $0 &+ value.size($1) } }
    return value.count &+ (value.hasDeadlines ? value.size(.deadlines) : 0)
  }
}
