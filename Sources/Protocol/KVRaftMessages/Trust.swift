/// Whether this replica's disk still has everything that the replica ever promised or acknowledged.
///
/// If the last batch of a journal is damaged, it was either not written completely, and so never
/// acknowledged, or it was damaged later: the two cases look the same. A replica in doubt may have
/// lost entries that it acknowledged, votes, and terms that it promised. So it counts for nothing
/// until its doubt is *settled* with a leader.
package struct Trust: Hashable, Sendable {
  /// How often data may have been lost. Never decreases while the folder exists; 0: never.
  package var doubts: UInt64
  /// The reason for the present doubt; `nil`: the replica is not in doubt.
  package var cause: Cause?

  package enum Cause: UInt8, CaseIterable, Sendable {
    /// Only the end of the log can be missing: it was damaged, and was cut off.
    case tornTail = 1
    /// Acknowledged data is certainly missing.
    case damage = 2
  }

  package init(doubts: UInt64 = 0, cause: Cause? = nil) {
    self.doubts = doubts
    self.cause = cause
  }

  package var report: TrustReport { TrustReport(doubts: doubts, isInDoubt: cause != nil) }
}

/// A group that continued from copies of its folders, because no replica certainly knew everything
/// that was acknowledged.
package struct CopiedGroup: Hashable, Sendable {
  /// The replicated clock at the end of its log, in milliseconds since 1970. Whatever was
  /// acknowledged later is lost.
  package var upTo: UInt64
  /// When the group continued, by its leader's clock, in milliseconds since 1970.
  package var since: UInt64

  package init(upTo: UInt64, since: UInt64) {
    self.upTo = upTo
    self.since = since
  }
}

/// What a replica reports about its ``Trust``, in every reply.
package struct TrustReport: Hashable, Sendable {
  package var doubts: UInt64
  package var isInDoubt: Bool

  package init(doubts: UInt64, isInDoubt: Bool) {
    self.doubts = doubts
    self.isInDoubt = isInDoubt
  }

  /// Whether the replica's folder was restored from a copy, and this doubt is not settled.
  package var isOfCopy: Bool { isInDoubt && DoubtNumber.isOfCopy(doubts) }

  /// The report of a replica that was never in doubt.
  package static let sound = TrustReport(doubts: 0, isInDoubt: false)
}

/// What settles a replica's doubt: its leader knew of doubt number `doubts` before it created the
/// entry at `index`.
package struct Settlement: Hashable, Sendable {
  package var doubts: UInt64
  package var index: LogIndex

  package init(doubts: UInt64, index: LogIndex) {
    self.doubts = doubts
    self.index = index
  }
}
