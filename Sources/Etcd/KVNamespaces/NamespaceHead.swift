import KVKeyspace

/// What a namespace has besides its tables.
package struct NamespaceHead: Sendable {
  package var revision: Int64 = 1
  /// The oldest revision that can be read or watched; -1: it was never compacted.
  package var compacted: Int64 = -1 {
    didSet { trimmedChanges = 0 }
  }
  /// How many changes of that revision have lost their rows in the table `past`.
  var trimmedChanges: Int64 = 0
  /// The change number of the shard when this was stored. No revision is above it, because each
  /// takes several changes.
  var changes: UInt64 = 0
  /// About the memory for keys and leases, and for the history.
  var keyBytes: Int64 = 0
  var historyBytes: Int64 = 0
  /// How many rows a restore has stored, and how many it must still add. The namespace is not
  /// served before the last one.
  var restoredRows: Int64 = 0
  var missingRows: Int64 = 0
  /// The revision at which it has continued after a restore or a recovery. A key that is not newer
  /// may have been deleted before, so it is no proof of a lock.
  var continuedAt: Int64 = 0
  /// Whether ``revision`` is not the stored one. Not part of the state.
  package private(set) var hasSkipped: Bool = false

  /// Half of ``Keyspace/lostRevisionsMax``.
  private static let skipStep: UInt64 = 1 << 31

  init() {}

  init(_ bytes: UnsafeRawBufferPointer) {
    (revision, compacted) = (bytes.number(at: 0), bytes.number(at: 8))
    changes = UInt64(bitPattern: bytes.number(at: 16))
    (keyBytes, historyBytes) = (bytes.number(at: 24), bytes.number(at: 32))
    (restoredRows, missingRows) = (bytes.number(at: 40), bytes.number(at: 48))
    (trimmedChanges, continuedAt) = (bytes.number(at: 56), bytes.number(at: 64))
  }

  var bytes: [UInt8] {
    let numbers: [Int64] = [
      revision, compacted, Int64(bitPattern: changes), keyBytes, historyBytes, restoredRows,
      missingRows, trimmedChanges, continuedAt,
    ]
    return withUnsafeTemporaryAllocation(of: Int64.self, capacity: numbers.count) { words in
      for (place, number) in numbers.enumerated() { words[place] = number.bigEndian }
      return Array(UnsafeRawBufferPointer(words))
    }
  }

  /// A recovery, a restore and the loss of a group raise the shard's change number far above all
  /// that clients can have seen. The namespace then continues there, without its history, so that
  /// no revision repeats and watchers notice. The number is rounded down, or reads would see it
  /// grow with the other keys of the shard.
  mutating func skipLostRevisions(changes present: UInt64) {
    guard present > changes, present - changes >= Self.skipStep else { return }
    revision = max(revision, Int64(clamping: present / Self.skipStep * Self.skipStep))
    (compacted, continuedAt, hasSkipped) = (revision, revision, true)
  }
}
