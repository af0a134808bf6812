import KVBasics
import KVRaftMessages

/// Entries that are only on the disk, and that the shell must read.
package struct WantedEntries: Hashable, Sendable {
  /// The follower that needs them, or this replica itself, to apply them.
  package var replica: ReplicaID
  /// The first of them. The shell decides how many follow.
  package var first: EntryID
}

/// What was read from the disk for one replica.
struct LoadedEntries: Sendable {
  var entries: ArraySlice<Entry> = []
  /// Whether the shell is reading the next ones.
  var isAwaited = false
  /// After a read has failed, the next one waits for this tick.
  var retryTick: UInt64 = 0

  func has(_ index: LogIndex) -> Bool {
    guard let first = entries.first, let last = entries.last else { return false }
    return first.index <= index && index <= last.index
  }

  /// The entries from `first`, which must be here, to `last`, up to a total weight of `bytesMax`,
  /// but at least one.
  func batch(
    from first: LogIndex, through last: LogIndex, bytesMax: Int
  ) -> (entries: [Entry], bytes: Int) {
    let rest = entries.dropFirst(Int(first.rawValue - entries[entries.startIndex].index.rawValue))
    var batch: (entries: [Entry], bytes: Int) = ([], 0)
    for entry in rest.prefix(while: { $0.index <= last }) {
      guard batch.entries.isEmpty || batch.bytes + entry.weight <= bytesMax else { break }
      batch.entries.append(entry)
      batch.bytes += entry.weight
    }
    return batch
  }
}

/// Only the end of the log is in memory. Older entries are read from the disk: for followers that
/// are behind, and for this replica if it has not applied them yet.
extension RaftNode {
  /// About how many bytes of entries are in memory.
  package var bytesInMemory: Int {
    loaded.values.reduce(log.bytesInMemory) { sum, read in
      read.entries.reduce(sum) { $0 + $1.weight }
    }
  }

  /// Whether the entry at this index is in the log, but not in memory.
  package func isOnlyOnDisk(_ index: LogIndex) -> Bool {
    index > log.base.index && index <= log.lastStored.index
  }

  /// Removes synced entries from memory if there are too many. Call this at least once a tick
  /// while entries are added.
  package mutating func releaseEntries() {
    if !loaded.isEmpty { loaded = loaded.filter { needsStoredEntries($0.key) } }
    // Some slack, so that entries are removed in batches.
    guard
      log.countInMemory > settings.retainedEntries + settings.retainedEntries / 4
        || log.bytesInMemory > settings.retainedBytesMax + settings.retainedBytesMax / 4
    else { return }
    var unneeded = min(handed.synced, handed.commit)
    for peer in leadership.peers where peer.next > log.lastStored.index && hears(peer.id) {
      unneeded = min(unneeded, peer.next.previous)
    }
    log.release(
      upTo: unneeded, entriesMax: settings.retainedEntries, bytesMax: settings.retainedBytesMax)
    // A leader counts its uncommitted entries, and its service looks at the unapplied ones.
    let own = min(commitIndex, max(handed.commit, leadership.termStart.previous))
    log.release(
      upTo: standing == .leader ? min(handed.synced, own) : handed.synced, entriesMax: .max,
      bytesMax: min(settings.neededBytesMax, bufferBytesMax))
  }

  private func needsStoredEntries(_ replica: ReplicaID) -> Bool {
    if replica == id { return isOnlyOnDisk(handed.commit.next) }
    guard let position = leadership.position(of: replica) else { return false }
    return isOnlyOnDisk(leadership.peers[position].next) && hears(replica)
  }

  /// Whether the next committed entry can be handed out, or must be requested.
  var canAdvanceApplying: Bool {
    guard handed.commit < log.lastStored.index, let own = loaded[id] else { return true }
    return !own.isAwaited && ticks >= own.retryTick
  }

  /// The next entries for a replica, like ``Log/batch(from:through:bytesMax:)``. If there are none,
  /// they must be read first, and the next ready asks for them.
  mutating func storedBatch(
    for replica: ReplicaID, from first: LogIndex, through last: LogIndex, bytesMax: Int
  ) -> (entries: [Entry], bytes: Int) {
    let known = loaded[replica] ?? LoadedEntries()
    if known.has(first) {
      let isHasty = replica == id && settings.bugs.contains(.replaysUncommitted)
      return known.batch(from: first, through: isHasty ? log.last.index : last, bytesMax: bytesMax)
    }
    if !known.isAwaited, ticks >= known.retryTick, hears(replica), let wanted = log.id(at: first) {
      loaded[replica] = LoadedEntries(isAwaited: true)
      upcoming.wantedEntries.append(WantedEntries(replica: replica, first: wanted))
    }
    return ([], 0)
  }

  /// Takes the answer to ``Ready/wantedEntries``: consecutive entries from the first wanted one on;
  /// none if they cannot be read. Those that were replaced in the meantime are ignored.
  package mutating func entriesRead(_ entries: ArraySlice<Entry>, for wanted: WantedEntries) {
    guard loaded[wanted.replica] != nil else { return }
    let isCareless = settings.bugs.contains(.readsReplacedEntries)
    let valid = entries.prefix { isCareless ? $0.index <= log.last.index : log.contains($0.id) }
    let hasFailed = valid.isEmpty && wanted.replica != id
    loaded[wanted.replica] = LoadedEntries(
      entries: valid, retryTick: hasFailed ? ticks + UInt64(settings.heartbeatTicks) : 0)
    if standing == .leader { leadership.isDue = true }
  }

  // The beginning of the log.

  /// Whether the log reaches further back than this replica needs it, because of a follower.
  package var keepsLogForFollower: Bool { log.base.index < snapshots.unneeded }

  /// Removes the entries before the newest snapshot that no follower needs any more.
  /// - Parameter oldestBase: a follower that lacks this entry is too far behind, and will get a
  ///   snapshot.
  package mutating func trimLog(oldestBase: LogIndex) {
    var cut = snapshots.unneeded
    for peer in leadership.peers {
      // Without the log after its snapshot, a follower would get one snapshot after another.
      let sent = peer.sending?.metadata.last.index
      if sent != nil, settings.bugs.contains(.logTrimmedUnderReceiver) { continue }
      let isExpected =
        peer.catchUpEnd ?? 0 > ticks || ticks - peer.heardTick < UInt64(settings.absenceTicksMax)
      guard sent != nil || isExpected, case let has = sent ?? peer.match,
        has >= max(log.base.index, oldestBase)
      else { continue }
      cut = min(cut, has)
    }
    log.compact(upTo: cut)
  }

  /// Removes all entries that the newest snapshot contains, whoever needs them.
  package mutating func dropLogBeforeSnapshot() { log.compact(upTo: snapshot.index) }
}
