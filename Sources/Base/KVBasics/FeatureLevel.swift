/// The set of commands, kinds of entries, and fields of snapshots and configurations that a program
/// supports, or that a group uses.
///
/// Nodes are upgraded one by one, so for a while a group has different programs. Whatever needs a
/// higher level than the group's is refused or done in the old way, so that every member can read
/// everything that is written. Code asks for a capability by its name (``allowsLargeValues``), not
/// for a number.
package struct FeatureLevel: RawRepresentable, Hashable, Comparable, Sendable,
  CustomStringConvertible
{
  package let rawValue: UInt8
  package init(rawValue: UInt8) { self.rawValue = rawValue }

  /// The level of programs that report none.
  package static let zero = FeatureLevel(rawValue: 0)
  package static let one = FeatureLevel(rawValue: 1)
  package static let two = FeatureLevel(rawValue: 2)
  package static let three = FeatureLevel(rawValue: 3)
  package static let four = FeatureLevel(rawValue: 4)
  package static let five = FeatureLevel(rawValue: 5)
  package static let six = FeatureLevel(rawValue: 6)
  package static let seven = FeatureLevel(rawValue: 7)
  package static let eight = FeatureLevel(rawValue: 8)
  /// The highest level that this program supports.
  package static let newest = eight

  package static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }

  package var description: String { String(rawValue) }
}
