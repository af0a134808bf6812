import KVBasics
import KVRDB
import KVSavedShards
import KVShardMap

/// Compares each batch of a ``ShardWalk`` with the keys that the shard has in the same range. The
/// ranges leave no gaps, and the last one reaches to the end of the shard.
struct ExportAudit {
  /// What to ask when the batch is read; `nil`: nothing. The first request only learns the shard's
  /// change number.
  private(set) var request: UnchangedKeys.Request?
  private let prefix: [UInt8]
  private let isOfDatabaseZero: Bool
  private var since: UInt64?
  private var read: Set<UInt64> = []
  /// Keys of the batch that the export reports as left out.
  private var leftOut = 0

  /// The parameters say which keys the walk reads.
  init(prefix: [UInt8], isOfDatabaseZero: Bool) {
    (self.prefix, self.isOfDatabaseZero) = (prefix, isOfDatabaseZero)
    begin(after: nil, through: [])
  }

  /// A batch has been listed. `nil` stands for the beginning or the end of the shard.
  mutating func begin(after: [UInt8]?, through: [UInt8]?) {
    (read, leftOut) = ([], 0)
    request = UnchangedKeys.Request(
      after: after, through: through, since: since ?? 0, prefix: prefix,
      isOfDatabaseZero: isOfDatabaseZero)
  }

  mutating func add(_ entry: StoredKey) {
    if entry.isTooLarge { leftOut += 1 }
    if let value = entry.collection ?? entry.value.map({ .string($0) }) {
      read.insert(UnchangedKeys.hash(entry.key, value))
    }
  }

  /// Takes the answer to ``request``. Throws if the batch lacks one of these keys, or a part of it.
  mutating func take(_ keys: UnchangedKeys, of shard: ShardID) throws(Failure) {
    if since != nil { leftOut -= keys.hashes.count { !read.contains($0) } }
    guard leftOut >= 0 else {
      throw Failure(
        .damagedData,
        "the copy of shard \(shard) differs from its source: it lacks all or a part of "
          + counted(-leftOut))
    }
    since = since ?? keys.changes
    if let next = keys.next { request?.after = next } else { request = nil }
  }
}
