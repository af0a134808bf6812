import KVBasics
import KVDataCommands
import KVKeyspace
import KVRESP
import KVRedisCommands
import KVShardCommands
import KVShardMap

/// Which keys a group may delete when memory runs out, and when they were last used.
struct Eviction: Sendable {
  /// Part of the state.
  var policies: EvictionPolicies = [:] {
    didSet {
      countingDatabases = policies.reduce(0) {
        $0 | ($1.value.order == .frequency ? 1 << $1.key : 0)
      }
      recordsUse = countsUses || policies.values.contains { $0.order == .recency }
    }
  }
  /// Part of the state: see ``DatedPolicies/changedAt``.
  var changedAt: UInt64 = 0
  /// Whether it matters when keys are used.
  private(set) var recordsUse = false
  /// A bit for each database that evicts by the frequency of uses.
  private(set) var countingDatabases = 0
  var countsUses: Bool { countingDatabases != 0 }
  /// Not part of the state.
  var clock = UseClock()
  var random = SeededGenerator(seed: 1)
}

extension ShardGroupMachine {
  /// The policies of the databases that have one, as this group follows them.
  package var evictionPolicies: EvictionPolicies { eviction.policies }
  package var datedEviction: DatedPolicies {
    DatedPolicies(eviction.policies, changedAt: eviction.changedAt)
  }

  /// Whether it matters when keys are used.
  package var recordsUse: Bool { eviction.recordsUse }

  mutating func evict(_ keys: [EvictedKey]) {
    for chosen in keys {
      let shard = layout.shard(of: chosen.key).index
      guard isServed(shard), !shards[shard].keys.isExpirySuspended, !locksOut([chosen.key]),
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
  mutating func noteUse(of command: ShardCommand) {
    switch command {
    case .write(_, let key, _): _ = noteUse(of: [key])
    case .writes(let writes): _ = noteUse(of: writes.map(\.key))
    case .commands(let commands, _): noteUse(of: commands)
    case .multiExec(let transaction, _): noteUse(of: transaction.commands)
    case .nativeTransaction(let request): noteUse(of: request.transaction.commands)
    case .scripted(let writes): noteUse(of: writes.commands)
    case .locks(.lock(_, let keys, _)): _ = noteUse(of: keys)
    case .locks(.commitUnlocked(_, let part, _, _)): _ = noteUse(of: part.conditions.map(\.key))
    default: break
    }
  }

  /// Notes that clients have used these keys, if that matters.
  /// - Parameter isReported: whether another replica has found these uses worth reporting.
  /// - Returns: the keys whose use the other replicas must hear of.
  @discardableResult
  package mutating func noteUse(of keys: [[UInt8]], isReported: Bool = false) -> [[UInt8]] {
    guard eviction.recordsUse else { return [] }
    return keys.filter { key in key.withUnsafeBytes { noteUse(of: $0, isReported: isReported) } }
  }

  /// The same for the keys whose values commands read or write.
  @discardableResult
  package mutating func noteUse(of commands: KeyedCommands) -> [[UInt8]] {
    guard eviction.recordsUse else { return [] }
    var news: [[UInt8]] = []
    commands.arguments.withMemory { bytes, places in
      for facts in commands.facts where facts.usesValues {
        let isTouching = commands.isTouching || facts.description.name == "touch"
        for place in facts.keyPlaces {
          let range = places[facts.positions.lowerBound + place].range
          let key = UnsafeRawBufferPointer(rebasing: bytes[range])
          // A new key must not look as if it had been idle for ever.
          guard isTouching || entry(of: key)?.lastUse == 0 else { continue }
          if noteUse(of: key, isReported: false) { news.append(Array(key)) }
        }
      }
    }
    guard commands.isTouching, commands.readsPatterns else { return news }
    return news + noteUse(of: commands.flatMap { patternKeys(of: $0) })
  }

  private func entry(of key: UnsafeRawBufferPointer) -> KeyEntry? {
    shards[layout.shard(of: key).index].keys.map.find(key)
  }

  /// - Returns: whether the use changes the key's rank enough to tell the other replicas.
  private mutating func noteUse(of key: UnsafeRawBufferPointer, isReported: Bool) -> Bool {
    guard let entry = entry(of: key) else { return false }
    let last = entry.lastUse
    if eviction.countsUses,
      eviction.policies[DatabaseNames.split(Array(key)).database]?.order == .frequency
    {
      var frequency = UseFrequency(last, now: clock)
      // The write that creates a key is no use.
      let hasRisen = last != 0 && frequency.count(chance: isReported ? 0 : eviction.random.next())
      entry.lastUse = frequency.bits
      return hasRisen
    }
    entry.lastUse = eviction.clock.now
    if last == 0, eviction.clock.noteNewKey() { eviction.clock.tick(keys: keyCount()) }
    return !eviction.clock.isClose(to: last)
  }
}
