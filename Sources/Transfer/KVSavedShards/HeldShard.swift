import KVBasics
import KVEtcdMessages
import KVKeyspace
import KVNamespaces
import KVRedisCommands

/// The keys of a shard in the state after one entry of the log, even if they change later. Creating
/// this takes O(1); whatever changes while it exists is in memory twice.
package struct HeldShard: Sendable {
  /// Unlike the map of the shard, it has a key for each namespace, and none for a live copy.
  private var map: ByteMap
  let runs: RunStore
  /// The change number of the shard.
  package var changes: UInt64
  /// The replicated clock, in milliseconds since 1970.
  package let clock: UInt64
  /// The feature level that a program needs to read the keys.
  package let level: FeatureLevel

  package init(_ keys: Keyspace, clock: UInt64) {
    map = keys.map
    runs = keys.runs
    changes = keys.changes
    level = keys.level
    self.clock = clock
    if map.withElement(of: DatabaseNames.liveCopy, { _ in true }) != nil {
      _ = map.remove(DatabaseNames.liveCopy)
    }
    for name in Namespace.names(in: runs) {
      let namespace: Namespace = Namespace(name, in: runs, changes: changes)
      let marks: EntryMarks = EntryMarks(
        version: 1, modified: namespace.lastChange, kind: .namespace)
      map.put(name.key, namespace.firstPart(at: clock), ByteMap.Update(marks))
    }
  }

  /// The number of keys, including expired ones.
  var count: Int { map.count }

  /// Visits the keys in the order of their bytes until `body` returns `false`; with a `cursor` only
  /// those after it. Expired keys are included.
  package func forEach(after cursor: [UInt8]?, _ body: (ByteMap.Element) -> Bool) {
    map.forEach(after: cursor, body)
  }

  /// The value of a key as backups have it. A large collection is divided into parts.
  /// - Parameter first: the number of the part's first element; 0 for the value itself.
  /// - Returns: also where the next part begins; `nil`: this is the last one.
  package func value(
    of element: ByteMap.Element, from first: Int
  ) -> (value: [UInt8], next: Int?) {
    if element.marks.kind == .namespace, let name = NamespaceName(key: element.key) {
      return Namespace(name, in: runs, changes: changes).part(
        from: first, bytesMax: Self.partBytesMax, clock: clock)
    }
    guard element.marks.kind != .string, CollectionValue.number(ofLarge: element.value) != nil
    else { return (Array(element.value), nil) }
    return CollectionValue(element.value, element.marks.kind, runs, rules: .newest)
      .part(from: first, bytesMax: Self.partBytesMax)
  }

  /// The number of elements in a part of a collection.
  package static func elementCount(ofPart part: [UInt8]) -> Int {
    part.withUnsafeBytes { CollectionValue.counted($0) }
  }

  private static let partBytesMax = 32 << 10

  package func withElement<Result>(
    of key: [UInt8], _ body: (ByteMap.Element) -> Result
  ) -> Result? {
    map.withElement(of: key, body)
  }

  /// Whether this key had expired.
  package func isOver(_ element: ByteMap.Element) -> Bool { !element.marks.isAlive(at: clock) }
}
