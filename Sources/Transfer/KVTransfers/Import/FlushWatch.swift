import KVBasics
import KVClerk
import KVKeyspace
import KVShardMap

/// Notices if imported keys are flushed before the import ends. Each shard gets a record ahead of
/// its first key of a database, and a flush of that database removes it.
struct FlushWatch {
  private let client: TransferClient
  private let id: UInt64
  /// By shard: the databases that were looked at, and those of them that its record has.
  private var seen: [UInt64]
  private var watched: [UInt64]

  init(_ client: TransferClient) {
    (self.client, id) = (client, client.host.randomNumber())
    seen = client.shards.map { _ in 0 }
    watched = seen
  }

  private var records: [TransferClient.Record] {
    watched.indices.filter { watched[$0] != 0 }.map { (ShardID($0), id) }
  }

  /// Call this before keys are sent. Groups below feature level 7 are not watched.
  /// - Parameter databases: by shard, see ``RestoreTally/databases``.
  mutating func watch(_ databases: [UInt64]) throws(Failure) {
    guard seen != databases else { return }
    let added = zip(databases, seen).map { $0 & ~$1 }
    let changes = added.indices.filter { added[$0] != 0 }.map {
      (record: (shard: ShardID($0), id: id), databases: added[$0])
    }
    for shard in try client.add(changes) { watched[shard.index] |= added[shard.index] }
    seen = databases
  }

  /// Removes the records. Throws if a shard has lost its own.
  func finish() throws(Failure) {
    let flushed = zip(records, try client.audit(records)).compactMap { record, audit in
      audit?.tally?.databases == watched[record.shard.index] ? nil : record.shard.index
    }
    try client.endRecords(records)
    guard !flushed.isEmpty else { return }
    throw Failure(
      .no,
      "imported keys of \(named(shards: flushed)) are gone: a client has sent FLUSHALL, FLUSHDB or "
        + "SWAPDB during the import")
  }
}
