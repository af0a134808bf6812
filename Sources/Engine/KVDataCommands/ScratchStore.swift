import KVKeyspace
import KVRESP
import KVRedisCommands
import KVSessions
import KVShardMap

/// Keys that belong to no group, on which commands can be tried.
package struct ScratchStore: Sendable {
  private var shards = [Shard(limits: SessionLimits())]
  private let limits = MachineLimits()

  private let hasAllKeys: Bool

  /// - Parameter hasAllKeys: otherwise commands fail that read keys which they do not name.
  package init(hasAllKeys: Bool = true) { self.hasAllKeys = hasAllKeys }

  /// About how many bytes of memory the keys take.
  package var memoryBytes: Int { shards[0].keys.memoryBytes }

  /// Carries a command out at the time `now`, in milliseconds since 1970.
  package mutating func run(_ command: KeyedCommand, now: UInt64) -> RESPReply {
    guard let layout = ShardLayout(mapping: .slots, shardCount: 1) else { return .null }
    var call = CommandCall(layout, limits, now: now, rules: .newest)
    call.ownsAll = hasAllKeys
    swap(&call.shards, &shards)
    defer { swap(&call.shards, &shards) }
    return call.execute(command, in: 0, replyBytesMax: limits.replyBytesMax)
  }

  /// Sets a string. Deadline 0: none.
  package mutating func put(_ key: [UInt8], _ value: [UInt8], deadline: UInt64 = 0, now: UInt64) {
    shards[0].keys.put(key, value, deadline: deadline, now: now)
  }

  /// The number of a key's last change; `nil`: it does not exist at `now`.
  package func revision(of key: [UInt8], now: UInt64) -> UInt64? {
    shards[0].keys.marks(of: key, now: now)?.modified
  }

  /// The value of a key at `now`, with its marks.
  package func content(of key: [UInt8], now: UInt64) -> (value: [UInt8], marks: EntryMarks)? {
    shards[0].keys.value(of: key, now: now)
  }

  /// All keys that exist at `now`, in order.
  package func keys(now: UInt64) -> [[UInt8]] {
    var keys: [[UInt8]] = []
    shards[0].keys.map.forEach { element in
      if element.marks.isAlive(at: now) { keys.append(Array(element.key)) }
      return true
    }
    return keys
  }
}
