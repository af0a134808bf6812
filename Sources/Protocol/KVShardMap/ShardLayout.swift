import KVChecksums

/// The mapping from keys to shards. It is chosen when the cluster is created, and never changes.
package struct ShardLayout: Hashable, Sendable {
  package enum Mapping: UInt8, CaseIterable, Sendable {
    /// By the slot of the key, or of its `{tag}`, as in Redis Cluster. A shard is a range of slots.
    case slots = 0
    /// The key's first byte modulo the number of shards; an empty key is in shard 0.
    case firstByte = 1
    /// Database 0 is spread as with ``slots``. Each other database is in one of those shards.
    case databases = 2

    /// The name in settings and documents.
    package var name: String {
      switch self {
      case .slots: "slots"
      case .firstByte: "first-byte"
      case .databases: "databases"
      }
    }

    package init?(name: String) {
      guard let mapping = Self.allCases.first(where: { $0.name == name }) else { return nil }
      self = mapping
    }

    /// Whether the shards of database 0 are ranges of slots, as cluster clients need.
    package var followsSlots: Bool { self != .firstByte }
  }

  package static let slotCount = 16_384
  package static let shardCountDefault = 64
  package static let shardCountMax = 4_096

  package let mapping: Mapping
  package let shardCount: Int

  /// `nil` unless 1 ≤ `shardCount` ≤ ``shardCountMax``.
  package init?(mapping: Mapping, shardCount: Int) {
    guard 1...Self.shardCountMax ~= shardCount else { return nil }
    self.mapping = mapping
    self.shardCount = shardCount
  }
}
