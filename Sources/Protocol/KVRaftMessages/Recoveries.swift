/// How often a group was recovered from one replica, because its majority was lost for good
/// (`shardkv-server recover`). This is part of its terms: each recovery continues with the next
/// billion.
///
/// So everything that a group decides after a recovery has a higher term than anything that its
/// lost replicas ever knew, without a field that older programs would have to read.
extension Term {
  /// Two elections per second would need sixteen years for this many terms.
  package static let perRecovery: UInt64 = 1_000_000_000

  /// How often the group was recovered before this term.
  package var recoveries: UInt64 { rawValue / Self.perRecovery }

  /// The first term after another recovery; `nil` if there are no terms left.
  package var afterRecovery: Term? {
    let next = Term((recoveries + 1) * Self.perRecovery)
    return next.rawValue < raftNumberMax ? next : nil
  }
}
