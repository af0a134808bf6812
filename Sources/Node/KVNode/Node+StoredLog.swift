import KVJournal
import KVRaftMessages
import Raft

/// The part of the log that is only on the disk: reads for Raft, and how much is kept for
/// followers.
extension Node {
  mutating func orderEntries(_ wanted: WantedEntries) {
    guard !capacity.disk.isLost, let read = disk.journal.readEntries(from: wanted.first.index)
    else { return failedToRead(wanted, "its files are gone") }
    let isOrdered = disk.logReads[read] != nil
    disk.logReads[read, default: []].append(NodeDisk.LogRead(wanted: wanted, term: raft.term))
    guard !isOrdered else { return }
    // The last measurement may not show what the previous read has left behind.
    if capacity.memory.fitsLogReads(logReadBytes, times: 2) {
      effects.background.append(.read(read))
    } else {
      disk.logReadQueue.append(read)
    }
  }

  /// The memory that the ordered reads will need: a segment is there twice while it is decoded.
  var logReadBytes: Int { disk.logReads.keys.reduce(0) { $0 + 2 * $1.count } }

  /// - Returns: whether the read was one of the log.
  mutating func segmentRead(_ read: FileRead, _ bytes: [UInt8]) -> Bool {
    guard let orders = disk.logReads.removeValue(forKey: read) else { return false }
    for order in orders {
      let first = order.wanted.first
      let entries = Journal.decodeEntries(bytes, from: first.index)
      let isOwn = order.wanted.replica == identity.replica
      // Otherwise the entry may have been replaced, or its segment reused.
      let mustBeThere = raft.isOnlyOnDisk(first.index) && (isOwn || raft.term == order.term)
      if entries.first?.id != first, mustBeThere, !settings.bugs.contains(.readsReplacedEntries) {
        if !isOwn {
          found(FileDamage(file: read.name, offset: 0, reason: "entry \(first) cannot be read"))
        }
        failedToRead(order.wanted, "\(read.name) is damaged")
      } else {
        effects.rarePaths.insert(isOwn ? .appliedFromDisk : .sentFromDisk)
        raft.entriesRead(entries, for: order.wanted)
      }
    }
    return true
  }

  /// A follower gets the snapshot that replaces a damaged file. This replica cannot continue
  /// without its own entries; recovery at the next start gets them from its group.
  private mutating func failedToRead(_ wanted: WantedEntries, _ reason: String) {
    guard wanted.replica == identity.replica else { return raft.entriesRead([], for: wanted) }
    stop("entry \(wanted.first) of the log cannot be applied, because \(reason)")
  }

  /// Releases the entries that are no longer needed in memory, or on the disk.
  mutating func shortenLog() {
    raft.releaseEntries()
    guard raft.keepsLogForFollower, !capacity.disk.isLost else { return }
    let first = raft.firstIndex
    raft.trimLog(oldestBase: oldestLogBase)
    if raft.firstIndex > first { disk.journal.dropLog(before: raft.firstIndex) }
  }

  /// A follower that lacks this entry gets a snapshot, because the log that it needs would take too
  /// much of the disk.
  package var oldestLogBase: LogIndex {
    disk.journal.oldestBase(bytesMax: capacity.disk.isAmple(settings) ? catchUpBytesMax : 0)
  }

  /// The most bytes by which the log may be longer for a follower that is behind.
  var catchUpBytesMax: UInt64 {
    max(
      settings.snapshotBytes.multipliedClamped(by: settings.catchUpBytesFactor),
      disk.journal.newestSnapshotBytes.multipliedClamped(by: settings.catchUpFactor))
  }
}
