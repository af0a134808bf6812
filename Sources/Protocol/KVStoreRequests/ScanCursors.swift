import KVAccess
import KVBasics
import KVKeyspace

/// The cursors of SCAN. A cursor contains the number of a shard, and the hash of the key in it at
/// which the scan continues; without a hash, the scan continues at the beginning of the shard. So a
/// cursor has the same meaning at every node and after every restart. The keys of the latest
/// cursors are remembered by their hashes; for other cursors the key is searched for in its shard.
///
/// Cursors are below 2^52, because some clients store them as floating-point numbers. Cursors of
/// the released version have bit 52 set, and identify a place that only their node knew. They now
/// stand for the beginning of their shard, whose number is in the same bits.
package struct ScanCursors: Sendable {
  private static let shardBits: UInt64 = 12
  private static let hashBits: UInt64 = 40
  /// The most bytes of remembered keys, where each counts ``upkeepBytes`` more.
  package static let keptBytesMax = 4 << 20
  private static let upkeepBytes = 64

  /// How many keys a search for one may look at, so that it takes no longer than a few heartbeats.
  package static let searchMax = 1 << 20
  package static let lost = "this cursor is no longer known: start again with SCAN 0"

  /// Replaces the public hash, with which a user could test guesses at the names of foreign keys.
  package var keyedHash: KeyedHash?
  /// The keys by their cursors. Unlike a dictionary, this is not copied while scripts use it.
  private var kept = ByteMap()
  /// The remembered cursors by the numbers of their creation.
  private var order = ByteMap()
  private var createdCount: Int64 = 0
  private var bytes = 0

  package init() {}

  package static func shard(of cursor: UInt64) -> Int { Int(cursor & (1 << shardBits - 1)) }

  /// The cursor for the beginning of a shard. For the first shard it is 0, which ends a scan if a
  /// client gets it.
  package static func beginning(of shard: Int) -> UInt64 { UInt64(shard) & (1 << shardBits - 1) }

  /// Whether the scan continues at the beginning of a shard instead of at a key.
  package static func isBeginning(_ cursor: UInt64) -> Bool {
    cursor >> shardBits == 0 || cursor >> (shardBits + hashBits) != 0
  }

  /// The cursor with which a scan continues at this key.
  package func cursor(shard: Int, key: [UInt8]) -> UInt64 {
    let hash = keyedHash?.value(of: key) ?? Self.publicHash(of: key)
    let folded = (hash ^ hash >> Self.hashBits) & (1 << Self.hashBits - 1)
    return max(folded, 1) << Self.shardBits | Self.beginning(of: shard)
  }

  private static func publicHash(of key: [UInt8]) -> UInt64 {
    var hash = StableHash()
    hash.add(key)
    return hash.value
  }

  /// A key directly before another, with hardly any between them; `nil` if there is none.
  package static func below(_ key: [UInt8]) -> [UInt8]? {
    guard let last = key.last else { return nil }
    return key.dropLast() + (last == 0 ? [] : [last - 1] + [UInt8](repeating: 0xFF, count: 8))
  }

  /// The key at which the cursor continues; `nil`: it is not remembered.
  package func key(of cursor: UInt64) -> [UInt8]? { kept.value(of: Self.name(cursor))?.value }

  package mutating func remember(_ key: [UInt8], of cursor: UInt64) {
    if let other = self.key(of: cursor) {
      // If two keys have the same hash, the scan continues at the first, so that no key is skipped.
      guard key.lexicographicallyPrecedes(other) else { return }
      bytes += key.count - other.count
    } else {
      createdCount += 1
      order.put(createdCount.orderedBytes, Self.name(cursor))
      bytes += key.count + Self.upkeepBytes
    }
    kept.put(Self.name(cursor), key)
    while bytes > Self.keptBytesMax,
      case let first = (createdCount + 1 - Int64(order.count)).orderedBytes,
      let oldest = order.value(of: first)?.value
    {
      bytes -= (kept.value(of: oldest)?.value.count ?? 0) + Self.upkeepBytes
      _ = (kept.remove(oldest), order.remove(first))
    }
  }

  private static func name(_ cursor: UInt64) -> [UInt8] { Int64(bitPattern: cursor).orderedBytes }
}
