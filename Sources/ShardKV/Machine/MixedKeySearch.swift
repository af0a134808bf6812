import KVKeyspace

/// Looks for keys whose collections released versions have mixed up: elements of one are in
/// another, or two keys have the same elements. It goes through all keys once, in small steps.
package struct MixedKeySearch: Sendable {
  /// How many keys are looked at in one step, so that no client notices it.
  private static let looksMax = 1_000
  /// How many keys are remembered.
  private static let foundMax = 100

  private var shard = 0
  private var last: [UInt8]?
  /// The large collections of the present shard, with their keys.
  private var seen: [UInt64: [UInt8]] = [:]
  /// The keys that are mixed up, with the numbers of their collections.
  private var found: [[UInt8]: UInt64] = [:]
  package private(set) var isDone = false
  /// How many keys it has looked at.
  package private(set) var lookCount = 0

  package init() {}

  /// Looks at the next keys.
  package mutating func advance(_ machine: ShardGroupMachine) {
    guard shard < machine.shards.count else {
      isDone = true
      return
    }
    let keys = machine.shards[shard].keys
    var looksLeft = !keys.level.allowsCollections || !machine.isServed(shard) ? 0 : Self.looksMax
    var isAtEnd = true
    if looksLeft > 0 {
      keys.map.forEach(after: last) { element in
        guard looksLeft > 0 else {
          isAtEnd = false
          return false
        }
        looksLeft -= 1
        lookCount += 1
        last = Array(element.key)
        look(at: element, keys)
        return true
      }
    }
    guard isAtEnd else { return }
    (shard, last, seen) = (shard + 1, nil, [:])
  }

  private mutating func look(at element: ByteMap.Element, _ keys: Keyspace) {
    guard element.marks.kind != .string, found.count < Self.foundMax,
      let number = CollectionValue.number(ofLarge: element.value)
    else { return }
    let key = Array(element.key)
    if keys.lacksElements(element) { found[key] = number }
    // The key may have been renamed since.
    if let other = seen.updateValue(key, forKey: number), keys.number(of: other) == number {
      (found[other], found[key]) = (number, number)
    }
  }

  /// The keys that nobody has deleted or written anew since, in order.
  package func keys(in machine: ShardGroupMachine) -> [[UInt8]] {
    found.filter { key, number in
      machine.shards[machine.layout.shard(of: key).index].keys.number(of: key) == number
    }.keys.sorted { $0.lexicographicallyPrecedes($1) }
  }
}

extension Keyspace {
  /// The number of a key's large collection.
  fileprivate func number(of key: [UInt8]) -> UInt64? {
    key.withUnsafeBytes { name in
      map.withElement(of: name) { element in
        element.marks.kind == .string ? nil : CollectionValue.number(ofLarge: element.value)
      }
    } ?? nil
  }

  /// Whether a large collection has another number of elements than its key says.
  fileprivate func lacksElements(_ element: ByteMap.Element) -> Bool {
    let collection = CollectionValue(element.value, element.marks.kind, runs, rules: .newest)
    return collection.count != collection.storedCount
  }
}
