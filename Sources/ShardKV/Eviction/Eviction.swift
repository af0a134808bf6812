import RedisCommands
import ShardMap

/// Which keys a group may delete when memory runs out, and when they were last used.
struct Eviction: Sendable {
  /// Part of the state.
  var policies: EvictionPolicies = [:] {
    didSet { recordsUse = policies.values.contains(.allKeysLRU) }
  }
  /// Whether it matters when keys are used.
  private(set) var recordsUse = false
  /// Not part of the state.
  var clock = UseClock()
}

/// A key that the leader has chosen for deletion. It is kept if it was changed in the meantime.
package struct EvictedKey: Hashable, Sendable {
  package let key: [UInt8]
  /// The revision that the key had.
  package let revision: UInt64

  package init(key: [UInt8], revision: UInt64) {
    self.key = key
    self.revision = revision
  }
}

extension ShardGroupMachine {
  /// The policies of the databases that have one, as this group follows them.
  package var evictionPolicies: EvictionPolicies { eviction.policies }

  /// Whether it matters when keys are used.
  package var recordsUse: Bool { eviction.recordsUse }

  mutating func evict(_ keys: [EvictedKey]) {
    for chosen in keys {
      let shard = layout.shard(of: chosen.key).index
      guard isServed(shard), !locksOut([chosen.key]),
        shards[shard].keys.marks(of: chosen.key, now: clock)?.modified == chosen.revision
      else { continue }
      shards[shard].keys.remove(chosen.key)
      noteDeadline(shard)
      keyCounts.evicted += 1
      if listsEvents { events.append(KeyEvent(.evicted, "evicted", chosen.key)) }
    }
  }

  // When keys are used. Commands of the log tell every replica, and a replica that answers reads
  // tells the others.

  /// Notes that the keys of a command in the log were used.
  mutating func noteUse(of command: Command) {
    switch command {
    case .write(_, let key, _): _ = noteUse(of: [key])
    case .writes(let writes): _ = noteUse(of: writes.map(\.key))
    case .commands(let commands, _): noteUse(of: commands)
    case .multiExec(let transaction, _): noteUse(of: transaction.commands)
    case .nativeTransaction(let request): noteUse(of: request.transaction.commands)
    case .scripted(let writes): noteUse(of: writes.commands)
    case .locks(.lock(_, let keys, _)): _ = noteUse(of: keys)
    default: break
    }
  }

  /// Notes that clients have used these keys, if that matters.
  /// - Returns: the keys whose last use was so long ago that the other replicas must hear of this
  ///   one.
  @discardableResult
  package mutating func noteUse(of keys: [[UInt8]]) -> [[UInt8]] {
    guard eviction.recordsUse else { return [] }
    return keys.filter { key in
      key.withUnsafeBytes { noteUse(of: $0, in: layout.shard(of: key).index) }
    }
  }

  /// The same for the keys of commands.
  @discardableResult
  package mutating func noteUse(of commands: KeyedCommands) -> [[UInt8]] {
    guard eviction.recordsUse else { return [] }
    var news: [[UInt8]] = []
    commands.arguments.withMemory { bytes, places in
      for facts in commands.facts {
        for place in facts.keyPlaces {
          let range = places[facts.positions.lowerBound + place].range
          let key = UnsafeRawBufferPointer(rebasing: bytes[range])
          if noteUse(of: key, in: layout.shard(of: key).index) { news.append(Array(key)) }
        }
      }
    }
    return news
  }

  /// - Returns: whether the last use was long ago.
  private mutating func noteUse(of key: UnsafeRawBufferPointer, in shard: Int) -> Bool {
    guard let last = shards[shard].keys.map.noteUse(of: key, at: eviction.clock.now) else {
      return false
    }
    if last == 0, eviction.clock.noteNewKey() { eviction.clock.tick(keys: keyCount()) }
    return !eviction.clock.isClose(to: last)
  }
}
