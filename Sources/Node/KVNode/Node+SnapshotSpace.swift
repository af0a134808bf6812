import KVBasics
import KVJournal
import KVPorts
import KVRaftMessages

/// The disk space of snapshots, as far as the files do not tell it.
struct SnapshotSpace: Sendable {
  /// The size that was expected of the newest snapshot when it began; `nil`: it began before this
  /// process, or came from a leader.
  var newestBytes: UInt64?
  /// The size that was expected of a snapshot for which there was no space.
  var failedBytes: UInt64 = 0
  /// The snapshot that is being written.
  var underWay: UnderWay?
  /// When the last snapshot began, in monotonic nanoseconds; 0: before this process.
  var begunAt: UInt64 = 0
  /// Whether the state had at most half the size of the newest snapshot when the disk was last
  /// measured. Its size takes too long to add up in each turn.
  var isHalved = false

  /// The snapshot that was being written is complete.
  mutating func end() {
    newestBytes = underWay?.expectedBytes
    underWay = nil
  }

  struct UnderWay: Sendable {
    var expectedBytes: UInt64
    /// What was free before it, and the size of the journal's files at that time.
    var free: UInt64
    var journalBytes: UInt64

    /// About how many bytes have been written: what is no longer free, and not in the journal.
    func writtenBytes(free now: UInt64, journalBytes journal: UInt64) -> UInt64 {
      let used = free - min(free, now)
      // Other programs may have used the space, too.
      return min(expectedBytes, used - min(used, journal - min(journal, journalBytes)))
    }
  }
}

// The space that a replica keeps for its next snapshot. Deletes are in the log, too, so a full disk
// gets space only by a snapshot that replaces the last one and the log.
extension Node {
  /// About how many bytes a snapshot of the present state would have.
  var snapshotBytes: UInt64 { service.usage.snapshotBytes ?? disk.journal.newestSnapshotBytes }

  /// How many bytes the disk would gain by a snapshot of the present state, which replaces the last
  /// one and the log since then.
  private var snapshotGain: UInt64 {
    let replaced = newestSnapshotEstimate + disk.journal.bytesSinceSnapshot
    return replaced - min(replaced, snapshotBytes)
  }

  /// The size of the newest snapshot, if possible by the same estimate as ``snapshotBytes``.
  private var newestSnapshotEstimate: UInt64 {
    disk.snapshotSpace.newestBytes ?? disk.journal.newestSnapshotBytes
  }

  /// Whether so much was deleted that a snapshot is worth its cost, however short the log is: it
  /// frees the disk, and the next start does not load the deleted keys.
  var hasStateHalved: Bool { disk.snapshotSpace.isHalved && isLogApplied }

  /// Compares the size of the state with that of the newest snapshot.
  mutating func noteStateSize() {
    let newest = newestSnapshotEstimate
    disk.snapshotSpace.isHalved =
      disk.snapshotSpace.underWay == nil
      && newest >= max(Self.halvedBytesMin, settings.snapshotBytes / 8)
      && snapshotBytes <= newest / 2
  }

  /// A smaller snapshot costs neither the disk nor a start anything worth saving.
  private static var halvedBytesMin: UInt64 { 2 << 20 }

  /// How many of the free bytes the next snapshot needs, with the log that is written before it is
  /// complete. The older of two snapshots counts as free, because it is removed when necessary.
  func snapshotReserve(free: UInt64) -> UInt64 {
    let state = snapshotBytes
    // What the next snapshot replaces is space for the log after it.
    let log = state / Self.logPart
    let needed = state + log - min(log, snapshotGain + disk.journal.unusedFileBytes)
    let written = disk.snapshotSpace.underWay?.writtenBytes(
      free: free, journalBytes: disk.journal.journalFileBytes)
    let older = disk.journal.snapshotBytes - disk.journal.newestSnapshotBytes
    return needed - min(needed, (written ?? 0) + (disk.damaged.isEmpty ? older : 0))
  }

  /// The log may grow by this part of the state before the next snapshot is complete.
  private static var logPart: UInt64 { 8 }

  /// Whether the disk is nearly full, and a snapshot would free a part of it, because the log is
  /// long, or the state is much smaller than at the last snapshot.
  var makesRoom: Bool {
    guard let space = capacity.disk.space, isLogApplied,
      space.free < capacity.disk.reserve(settings) + capacity.disk.fixedReserve(settings)
    else { return false }
    return snapshotGain >= max(settings.snapshotBytes, snapshotBytes) / (2 * Self.logPart)
  }

  /// Tries again at once when there is space for a snapshot that had none, because keys were
  /// deleted in the meantime.
  mutating func retrySmallerSnapshot(free: UInt64) {
    let state = snapshotBytes
    guard disk.failures > 0, state <= free, state < disk.snapshotSpace.failedBytes / 8 * 7 else {
      return
    }
    disk.retryAt = min(disk.retryAt, now.monotonic)
  }

  /// A snapshot begins.
  mutating func beginSnapshotSpace() {
    (disk.snapshotSpace.begunAt, disk.snapshotSpace.isHalved) = (now.monotonic, false)
    disk.snapshotSpace.underWay = SnapshotSpace.UnderWay(
      expectedBytes: snapshotBytes, free: capacity.disk.space?.free ?? 0,
      journalBytes: disk.journal.journalFileBytes)
  }

  /// Keeps one snapshot instead of two if the folder would become too large, if the older one is
  /// mostly deleted data, or if the disk lacks space for the next one.
  mutating func dropOlderSnapshot(expecting coming: UInt64) {
    let newest = disk.journal.newestSnapshotBytes
    guard disk.journal.snapshotBytes > newest, disk.damaged.isEmpty else { return }
    let bytes = disk.journal.snapshotBytes + disk.journal.journalFileBytes + coming
    let isLarge =
      bytes > settings.snapshotBytes.multipliedClamped(by: settings.folderBytesFactor)
      && Double(bytes) > Double(newest) * settings.folderFactor
    let isOutdated = disk.journal.snapshotBytes - newest >= max(Self.halvedBytesMin, 2 * newest)
    let isNeeded = capacity.disk.space.map { space in
      space.free < capacity.disk.fixedReserve(settings) + coming
    }
    guard isLarge || isOutdated || isNeeded == true,
      disk.journal.dropOlderSnapshots(retainLogFrom: raft.firstIndex)
    else { return }
    effects.rarePaths.insert(.olderSnapshotDropped)
  }

  /// The disk is full. Nothing is lost, and there may be space later.
  mutating func snapshotWithoutRoom(_ id: EntryID) {
    let pauses = settings.snapshotRetryMilliseconds
    let pause = min(pauses.upperBound, pauses.lowerBound << UInt64(min(disk.failures, 16)))
    let again = now.monotonic + pause * nanosecondsPerMillisecond
    switch disk.writing {
    case .own(let metadata) where metadata.last == id: disk.retryAt = again
    case .received(let metadata, _) where metadata.last == id: disk.receiveAgainAt = again
    default: return
    }
    disk.endWriting()
    disk.failures += 1
    disk.snapshotSpace.failedBytes = snapshotBytes
    _ = disk.journal.dropOlderSnapshots(retainLogFrom: raft.firstIndex)
    counters.snapshotsWithoutRoom += 1
    effects.rarePaths.insert(.snapshotWithoutRoom)
    effects.events.append(
      LogEvent(
        .warning,
        "the disk is full, so the snapshot at \(id) was abandoned; the next attempt is in \(pause) "
          + "ms. Delete keys, or free some space on the disk of the data folder"))
  }
}
