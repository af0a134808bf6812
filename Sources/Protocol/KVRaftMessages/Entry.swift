/// One entry of the replicated log.
package struct Entry: Hashable, Sendable {
  package enum Kind: UInt8, Sendable {
    /// A new leader's first entry, with which it commits the entries of older terms (Raft §5.4.2).
    case empty = 0
    /// A command for the state machine.
    case command = 1
    /// A ``Membership``, which is in force as soon as it is in the log.
    case membership = 2
    /// A stamp, which advances the replicated clock without a command. A payload names a range of
    /// the state that the replicas compare.
    case clock = 3
  }

  package var id: EntryID
  package var kind: Kind
  /// The replicated clock, in milliseconds since 1970; never lower than in the previous entry.
  package var stamp: UInt64
  package var payload: [UInt8]

  package init(id: EntryID, kind: Kind, stamp: UInt64, payload: [UInt8]) {
    self.id = id
    self.kind = kind
    self.stamp = stamp
    self.payload = payload
  }

  package var index: LogIndex { id.index }
  package var term: Term { id.term }
}
