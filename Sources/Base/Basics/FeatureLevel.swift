/// The set of commands, kinds of entries, and fields of snapshots and configurations that a program
/// supports, or that a group uses.
///
/// Nodes are upgraded one by one, so for a while a group has different programs. Whatever needs a
/// higher level than the group's is refused or done in the old way, so that every member can read
/// everything that is written.
package struct FeatureLevel: RawRepresentable, Hashable, Comparable, Sendable,
  CustomStringConvertible
{
  package let rawValue: UInt8
  package init(rawValue: UInt8) { self.rawValue = rawValue }

  /// The level of programs that report none.
  package static let zero = FeatureLevel(rawValue: 0)
  /// Adds the commands BITOP, BITPOS, BITFIELD and BITFIELD_RO to the log of a group.
  package static let one = FeatureLevel(rawValue: 1)
  /// Adds migration with copies: shards that are lent and copied, in the logs and snapshots of
  /// groups, and planned moves in those of the controllers.
  package static let two = FeatureLevel(rawValue: 2)
  /// Adds the keys of restored backups to the log of a group, and to memberships the fact that a
  /// group continued from copies of its folders.
  package static let three = FeatureLevel(rawValue: 3)
  /// Adds commands and transactions on keys of several shards, transactions of native clients, and
  /// revisions that never repeat.
  package static let four = FeatureLevel(rawValue: 4)
  /// Corrects the results of commands: lists whose only element is moved within them, copies of
  /// streams without entries, `LIMIT` of XADD and XTRIM, ranges of sorted sets, and values that
  /// Valkey 9 has dumped. Adds groups whose data was given up to the logs of groups and
  /// controllers, and to the latter which groups have served shards. Adds eviction, and
  /// higher limits for values and commands, which are in the log in parts.
  package static let five = FeatureLevel(rawValue: 5)
  /// The highest level that this program supports.
  package static let newest = five

  package static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }

  package var description: String { String(rawValue) }
}
