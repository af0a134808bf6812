import KVBasics
import KVJSON
import KVShardMap

/// Computes the content of an incremental backup for one shard. Compares the node's records with
/// the last backup, both sorted by key.
package struct BackupDifference {
  private var old: ShardEntries
  private var head: BackupEntry?
  private var isBegun = false

  /// All keys of the shard, whichever backup contains them.
  package private(set) var keys = 0
  package private(set) var bytes = 0
  package private(set) var tally = RecordTally()
  /// Entries written for this backup.
  package private(set) var entries = 0
  package private(set) var removed = 0

  package init(from old: consuming ShardEntries) { self.old = old }

  /// Writes the changes in the node's next records.
  /// - Parameter isLast: there are no more, so all remaining keys of the last backup were deleted.
  package mutating func take(
    _ records: [UInt8], isLast: Bool, into writer: inout ByteWriter
  ) throws(BackupFault) {
    if !isBegun { head = try old.next() }
    isBegun = true
    var reader = ByteReader(records)
    while !reader.isAtEnd {
      let record: BackupRecord
      do {
        record = try BackupRecord(from: &reader)
      } catch {
        throw BackupFault("the answer of a node", at: reader.offset, "it \(error)")
      }
      try removeKeys(before: record.key, into: &writer)
      try take(record, into: &writer)
    }
    if isLast { try removeKeys(before: nil, into: &writer) }
  }

  private mutating func removeKeys(
    before key: [UInt8]?, into writer: inout ByteWriter
  ) throws(BackupFault) {
    while let gone = head?.key, key.map({ gone.lexicographicallyPrecedes($0) }) ?? true {
      BackupRecord.removed(key: gone).write(into: &writer)
      removed += 1
      head = try old.next()
    }
  }

  private mutating func take(
    _ record: BackupRecord, into writer: inout ByteWriter
  ) throws(BackupFault) {
    let before = head?.key == record.key ? head : nil
    if before != nil { head = try old.next() }
    switch record {
    case .more(let key, let part):
      // The node sends elements only for changed keys.
      bytes += part.count
      tally.add(part: part, of: key)
      record.write(into: &writer)
    case .entry(let entry): add(entry, isChanged: true, into: &writer)
    case .kept(let key, let modified, let deadline):
      guard var entry = before, entry.modified == modified else {
        throw BackupFault(
          "the last backup",
          "it lacks data that the cluster had then, of a key that begins with "
            + "\(JSON.bytes(Array(key.prefix(32))).text): make a full backup")
      }
      let isChanged = entry.deadline != deadline
      entry.deadline = deadline
      add(entry, isChanged: isChanged, into: &writer)
    case .removed:
      throw BackupFault(
        "the answer of a node", "it has a record of a kind that only files may have")
    }
  }

  private mutating func add(_ entry: BackupEntry, isChanged: Bool, into writer: inout ByteWriter) {
    keys += 1
    tally.add(entry)
    bytes += entry.bytes
    guard isChanged else { return }
    entries += 1
    BackupRecord.entry(entry).write(into: &writer)
  }
}
