import KVBasics
import KVRaftMessages

/// What must survive a crash besides the log: the term and vote of this replica (Raft §5.2).
package struct HardState: Hashable, Sendable {
  package var term: Term
  package var vote: ReplicaID?

  package init(term: Term = .zero, vote: ReplicaID? = nil) {
    self.term = term
    self.vote = vote
  }
}

/// What a replica has read from its disk.
package struct RestoredState: Sendable {
  package var hardState: HardState
  /// The snapshot that the state machine was restored from.
  package var snapshot: SnapshotMetadata?
  /// The log after the snapshot, without gaps; it may begin earlier. With ``stored`` it is only the
  /// end of that log, and not empty.
  package var entries: [Entry]
  /// The entries before ``entries``, which stay on the disk.
  package var stored = StoredEntries()
  /// Those of them that change the membership.
  package var storedMemberships: [Entry] = []
  /// Whether the disk still has everything.
  package var trust: Trust

  package init(
    hardState: HardState = HardState(), snapshot: SnapshotMetadata? = nil, entries: [Entry] = [],
    trust: Trust = Trust()
  ) {
    self.hardState = hardState
    self.snapshot = snapshot
    self.entries = entries
    self.trust = trust
  }
}

/// Everything that the shell must do for a ``RaftNode``, in this order:
///
/// 1. Append `hardState`, `entries` and `trust` to the journal, in this order and in one batch,
///    without a sync.
/// 2. Send `messages`, which promise nothing.
/// 3. Sync the journal.
/// 4. Send `messagesAfterSync`: votes and acknowledgements.
/// 5. Tell the node with ``RaftNode/persisted(_:)``.
///
/// `committed`, `reads` and `receivedSections` need no sync, and can be handled at any time.
package struct Ready: Sendable {
  /// Set if it has changed since the last ready.
  package var hardState: HardState?
  /// The entries to append. If the first one is not after the journal's last, the journal is
  /// truncated there first.
  package var entries: [Entry] = []
  /// Set if it has changed since the last ready, which means that the doubt is settled. It must not
  /// become durable without `hardState` and `entries`.
  package var trust: Trust?
  package var messages: [Message] = []
  package var messagesAfterSync: [Message] = []
  /// Newly committed entries of all kinds, each once and in order; at most
  /// ``RaftSettings/committedBytesMax`` bytes, the others in the next readies.
  package var committed: [Entry] = []
  package var reads: [ReadOutcome] = []
  /// A leader has another entry at this index, although this replica knows its own to be committed:
  /// the group has continued from older folders. This replica cannot follow with its data, and does
  /// nothing more.
  package var contradiction: LogIndex?
  /// Sections of a leader's snapshot, in order. When the one with `isLast` is durable and the state
  /// machine restored, call ``RaftNode/snapshotRestored(_:)``.
  package var receivedSections: [SnapshotChunk] = []
  /// Sections that followers need. The shell reads them from the snapshot's file, and passes them
  /// to ``RaftNode/sendSection(_:to:)``.
  package var wantedSections: [WantedSection] = []
  /// Entries that are only on the disk. The shell answers each request with
  /// ``RaftNode/entriesRead(_:for:)``.
  package var wantedEntries: [WantedEntries] = []

  package init() {}
}

/// The answer to ``RaftNode/read(context:)`` and ``RaftNode/readAnywhere(context:)``.
package enum ReadOutcome: Hashable, Sendable {
  /// The read is linearizable once everything up to `index` is applied. `clock` is the group's
  /// clock when another replica confirmed it, in milliseconds since 1970; 0: not known.
  case confirmed(context: UInt64, index: LogIndex, clock: UInt64 = 0)
  /// The leadership was lost or never confirmed, so the client must repeat the read, at another
  /// replica.
  case dropped(context: UInt64)
}

/// A section of a snapshot that a follower needs.
package struct WantedSection: Hashable, Sendable {
  package var to: ReplicaID
  package var snapshot: EntryID
  package var section: Int

  package init(to: ReplicaID, snapshot: EntryID, section: Int) {
    self.to = to
    self.snapshot = snapshot
    self.section = section
  }
}
