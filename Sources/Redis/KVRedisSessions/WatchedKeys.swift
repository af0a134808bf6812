import KVShardMap

/// The keys that a connection watches, with the revisions that it saw first.
struct WatchedKeys: Sendable {
  private static let upkeepBytes = 128

  private(set) var conditions: [KeyCondition] = []
  private var keys: Set<[UInt8]> = []
  private var bytes = 0

  /// Those of these keys that are not watched yet, each once; `nil`: with them the watched keys
  /// would have more than `bytesMax` bytes.
  func new(among wanted: [[UInt8]], bytesMax: Int) -> [[UInt8]]? {
    var seen: Set<[UInt8]> = []
    let new = wanted.filter { !keys.contains($0) && seen.insert($0).inserted }
    return new.reduce(bytes) { $0 + $1.count + Self.upkeepBytes } <= bytesMax ? new : nil
  }

  /// - Parameter revision: `nil`: the key does not exist.
  mutating func add(_ key: [UInt8], revision: UInt64?) {
    conditions.append(KeyCondition(key: key, revision: revision))
    keys.insert(key)
    bytes += key.count + Self.upkeepBytes
  }
}
