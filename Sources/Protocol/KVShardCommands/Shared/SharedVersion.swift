import KVBasics
import KVRedisCommands
import KVShardMap

/// Orders the changes of the state that all groups share: libraries of functions, scripts and
/// keyspace notifications. Of two changes to the same item, the one with the higher version wins.
package struct SharedVersion: Hashable, Comparable, Sendable {
  /// A hybrid logical clock: microseconds since 1970, but above every time that the group knew.
  package let time: UInt64
  /// The group that made the change, which breaks ties.
  package let group: GroupID

  package init(time: UInt64, group: GroupID) {
    self.time = time
    self.group = group
  }

  /// Lower than the version of any item.
  package static let none: SharedVersion = SharedVersion(time: 0, group: .none)
  /// Times up to this one are ranks of items that were stored below feature level 7.
  package static let rankMax: UInt64 = 1 << 32

  package static func < (left: Self, right: Self) -> Bool {
    (left.time, left.group) < (right.time, right.group)
  }
}

/// Identifies a library, in a fixed size however long its name is.
package struct LibraryKey: Hashable, Comparable, Sendable {
  /// The SHA-1 of the name in lower case.
  package let digest: SHA1

  package init(digest: SHA1) { self.digest = digest }
  package init(name: [UInt8]) { digest = SHA1(of: Array(option(name).utf8)) }

  package static func < (left: Self, right: Self) -> Bool {
    left.digest.digits.lexicographicallyPrecedes(right.digest.digits)
  }
}

/// The times of the last FUNCTION FLUSH and SCRIPT FLUSH, which delete all items with earlier
/// times; 0: there was none.
package struct FlushTimes: Hashable, Sendable {
  package var libraries: UInt64 = 0
  package var scripts: UInt64 = 0

  package init(libraries: UInt64 = 0, scripts: UInt64 = 0) {
    (self.libraries, self.scripts) = (libraries, scripts)
  }
}
