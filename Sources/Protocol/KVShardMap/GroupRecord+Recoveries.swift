/// After a recovery from one replica, a group continues at an index that others may have reached
/// before. So the number of a membership contains the number of recoveries above its index.
/// Whatever the group registers after a recovery is then newer than anything before it, for older
/// programs, too.
extension GroupRecord {
  /// A log never has this many entries.
  private static let perRecovery: UInt64 = 100_000_000_000_000

  /// The ``membershipIndex`` for a membership at this place of the log.
  package static func number(ofMembershipAt index: UInt64, recoveries: UInt64) -> UInt64 {
    recoveries.multipliedClamped(by: perRecovery).addingClamped(index)
  }

  /// How often the group was recovered, as far as known. Data that the group had at a lower number
  /// may be lost.
  package var recoveries: UInt64 { Self.recoveries(before: membershipIndex) }

  /// How often a group was recovered before the membership with this number.
  package static func recoveries(before number: UInt64) -> UInt64 { number / perRecovery }
}
