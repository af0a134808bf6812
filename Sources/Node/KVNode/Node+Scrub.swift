import KVBasics
import KVJournal
import KVPorts

/// Reads all files back, and repairs damage.
///
/// While the node runs, its memory contains the whole state. A new snapshot and the log after it
/// replace whatever was damaged, and then the damaged files are deleted.
extension Node {
  /// Begins a pass when one is due.
  mutating func scrub() {
    guard settings.scrubBytesPerSecond > 0, !disk.isScrubbing, disk.flight == nil,
      now.monotonic >= disk.nextScrubAt, disk.damaged.isEmpty, let scrub = disk.journal.scrub()
    else { return }
    disk.isScrubbing = true
    effects.background.append(.scrub(scrub, bytesPerSecond: settings.scrubBytesPerSecond))
  }

  mutating func scrubbed() {
    disk.isScrubbing = false
    scheduleScrub()
    counters.scrubs += 1
  }

  /// Sets the time of the next pass.
  mutating func scheduleScrub() {
    disk.nextScrubAt = now.monotonic + settings.scrubMilliseconds * nanosecondsPerMillisecond
  }

  /// A file differs from what was written. It may have been deleted or replaced since it was read.
  mutating func found(_ damage: FileDamage) {
    guard disk.journal.needs(file: damage.file), !disk.damaged.contains(damage.file) else { return }
    counters.damagedFiles += 1
    disk.damaged.append(damage.file)
    disk.damaged.sort()
    effects.rarePaths.insert(.damageFound)
    effects.events.append(
      LogEvent(
        .error,
        "\(damage.file) is damaged at byte \(damage.offset): \(damage.reason). Its content is "
          + "written again from memory. Check the disk, and replace it if this happens again"
      ))
  }

  /// Makes damaged files unnecessary; true if that needs a snapshot of the present state.
  mutating func repairsDamage() -> Bool {
    guard !disk.damaged.isEmpty else { return false }
    forgetRepaired()
    if disk.damaged.contains(where: { disk.journal.isOlderSnapshot(file: $0) }) {
      _ = disk.journal.dropOlderSnapshots(retainLogFrom: raft.firstIndex)
      forgetRepaired()
    }
    guard !disk.damaged.isEmpty, now.monotonic >= disk.retryAt, applied > .zero else {
      return false
    }
    disk.journal.leaveSegment()
    return true
  }

  /// A new snapshot replaces everything before it, so older files are deleted, even though a slow
  /// follower could use the log. If nothing was applied since the damaged snapshot, the new one has
  /// the same name and has replaced it.
  mutating func replaceDamaged(by snapshot: WrittenSnapshot) {
    guard !disk.damaged.isEmpty else { return }
    raft.dropLogBeforeSnapshot()
    _ = disk.journal.dropOlderSnapshots(retainLogFrom: raft.firstIndex)
    disk.retryAt =
      now.monotonic + settings.snapshotRetryMilliseconds.lowerBound * nanosecondsPerMillisecond
    forgetRepaired(replaced: snapshot.name)
  }

  private mutating func forgetRepaired(replaced: String? = nil) {
    let before = disk.damaged.count
    disk.damaged.removeAll { $0 == replaced || !disk.journal.needs(file: $0) }
    guard disk.damaged.isEmpty, before > 0 else { return }
    effects.rarePaths.insert(.damageRepaired)
    effects.events.append(
      LogEvent(.info, "all damaged data is on the disk again, and the damaged files are deleted"))
  }
}
