import KVBasics
import KVShardCommands

/// The versions of a group's shared state. Blank below feature level 7.
struct SharedVersions: Equatable, Sendable {
  /// The most deletions that are remembered. The oldest are forgotten first.
  static let tombstonesMax: Int = 1_024

  /// The highest time that the group has assigned or heard of.
  var latest: UInt64 = 0
  var flushes = FlushTimes()
  /// Libraries that were stored below feature level 7 have no entry.
  var libraries: [LibraryKey: SharedVersion] = [:]
  /// Deleted libraries, which older copies must not bring back.
  var tombstones: [LibraryKey: SharedVersion] = [:]
  var notifications: SharedVersion = .none
  /// Libraries whose last change came from another group, and may still come from the client that
  /// sends it to every master. That command must not fail because its work is done.
  var awaitingRepeat: Set<LibraryKey> = []

  var isBlank: Bool { latest == 0 }

  /// Advances ``latest`` to the replicated clock, which is in milliseconds.
  mutating func advance(to clock: UInt64) {
    latest = max(latest, clock.multipliedClamped(by: 1_000), SharedVersion.rankMax)
  }

  mutating func noteLoad(of key: LibraryKey, _ version: SharedVersion) {
    (libraries[key], tombstones[key]) = (version, nil)
  }

  mutating func noteDeletion(of key: LibraryKey, _ version: SharedVersion) {
    (libraries[key], tombstones[key]) = (nil, version)
    guard tombstones.count > Self.tombstonesMax,
      let oldest = tombstones.min(by: { ($0.value, $0.key) < ($1.value, $1.key) })
    else { return }
    tombstones[oldest.key] = nil
    awaitingRepeat.remove(oldest.key)
  }

  /// Forgets what a FUNCTION FLUSH at this time makes obsolete.
  mutating func noteFlush(at time: UInt64) {
    flushes.libraries = time
    libraries = libraries.filter { $0.value.time >= time }
    tombstones = tombstones.filter { $0.value.time >= time }
    awaitingRepeat = awaitingRepeat.filter { libraries[$0] != nil || tombstones[$0] != nil }
  }
}
