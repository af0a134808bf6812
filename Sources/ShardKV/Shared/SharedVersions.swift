import Basics
import RedisCommands
import ShardMap

/// Orders the changes of the state that all groups share: libraries of functions, scripts and
/// keyspace notifications. Of two changes to the same item, the one with the higher version wins.
package struct SharedVersion: Hashable, Comparable, Sendable {
  /// A hybrid logical clock: microseconds since 1970, but above every time that the group knew.
  let time: UInt64
  /// The group that made the change, which breaks ties.
  let group: GroupID

  /// Lower than the version of any item.
  package static let none: SharedVersion = SharedVersion(time: 0, group: .none)
  /// Times up to this one are ranks of items that were stored below feature level 7.
  static let rankMax: UInt64 = 1 << 32

  package static func < (left: Self, right: Self) -> Bool {
    (left.time, left.group) < (right.time, right.group)
  }
}

/// Identifies a library, in a fixed size however long its name is.
struct LibraryKey: Hashable, Comparable, Sendable {
  /// The SHA-1 of the name in lower case.
  let digest: SHA1

  init(digest: SHA1) { self.digest = digest }
  init(name: [UInt8]) { digest = SHA1(of: Array(option(name).utf8)) }

  static func < (left: Self, right: Self) -> Bool {
    left.digest.digits.lexicographicallyPrecedes(right.digest.digits)
  }
}

/// The times of the last FUNCTION FLUSH and SCRIPT FLUSH, which delete all items with earlier
/// times; 0: there was none.
struct FlushTimes: Hashable, Sendable {
  var libraries: UInt64 = 0
  var scripts: UInt64 = 0
}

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
