import KVKeyspace
import KVRedisCommands
import KVShardMap

/// Collects the keys of one round by their groups, and copies each only once.
struct KeysToLock {
  private let configuration: Configuration
  private(set) var shares: [(group: GroupID, keys: [[UInt8]])] = []
  /// The position of each key in its share. Keys with equal hashes may be listed repeatedly, which
  /// does no harm.
  private var places: [KeyHash: Int] = [:]

  init(_ configuration: Configuration) { self.configuration = configuration }

  mutating func add(_ commands: KeyedCommands) {
    places.reserveCapacity(commands.keyCount)
    commands.forEachKey { add($1) }
  }

  mutating func add(_ keys: [[UInt8]]) { for key in keys { key.withUnsafeBytes { add($0) } } }

  private mutating func add(_ key: UnsafeRawBufferPointer) {
    let (group, hash) = (configuration.owner(of: configuration.layout.shard(of: key)), KeyHash(key))
    let share = shares.indices.first { shares[$0].group == group } ?? shares.count
    if share == shares.count { shares.append((group, [])) }
    let count = shares[share].keys.count
    if let place = places[hash], place < count, shares[share].keys[place].elementsEqual(key) {
      return
    }
    places[hash] = count
    shares[share].keys.append(Array(key))
  }
}
