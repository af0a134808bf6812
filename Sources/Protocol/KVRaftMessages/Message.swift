import KVBasics

/// A message from one replica of a group to another.
package struct Message: Hashable, Sendable {
  package var from: ReplicaID
  package var to: ReplicaID
  /// The sender's term; in a PreVote the term of the election that it would start.
  package var term: Term
  package var body: Body

  package init(from: ReplicaID, to: ReplicaID, term: Term, body: Body) {
    self.from = from
    self.to = to
    self.term = term
    self.body = body
  }

  package enum Body: Hashable, Sendable {
    case voteRequest(VoteRequest)
    case voteReply(VoteReply)
    case append(AppendRequest)
    case appendReply(AppendReply)
    case snapshot(SnapshotChunk)
    case snapshotReply(SnapshotReply)
    /// A follower asks its leader for a read index.
    case readIndex(context: UInt64)
    /// The leader's confirmed index for ``readIndex(context:)``; `nil`: ask again. `clock` is the
    /// group's clock at the leader, in milliseconds since 1970; 0: not told.
    case readIndexReply(context: UInt64, index: LogIndex?, clock: UInt64 = 0)
    /// The leader asks an up-to-date voter to start an election at once (thesis §3.10).
    case timeoutNow
    /// The leader tells a former member that the membership at this index, which is committed, does
    /// not contain it.
    case removed(at: LogIndex)
  }
}

package struct VoteRequest: Hashable, Sendable {
  /// The candidate's last entry.
  package var last: EntryID
  /// A request that neither promises anything nor raises terms (thesis §9.6).
  package var isPreVote: Bool
  /// Whether the leader itself asked for this election, so that an active leader is no reason to
  /// refuse.
  package var isTransfer: Bool
  /// The candidate's report about its disk.
  package var trust: TrustReport

  package init(
    last: EntryID, isPreVote: Bool, isTransfer: Bool = false, trust: TrustReport = .sound
  ) {
    self.last = last
    self.isPreVote = isPreVote
    self.isTransfer = isTransfer
    self.trust = trust
  }
}

package struct VoteReply: Hashable, Sendable {
  package var isGranted: Bool
  package var isPreVote: Bool
  /// The voter's report about its disk. A vote by a voter in doubt counts only if all voters grant
  /// theirs.
  package var trust: TrustReport
  /// The candidate's number of doubts when it asked. If it has forgotten its question since, it
  /// does not mistake this for the answer to another one.
  package var askedDoubts: UInt64
  /// Whether the voter knows that it lacks data which it acknowledged. If all voters grant the
  /// election, those without such a loss must still be a quorum.
  package var isDamaged: Bool
  /// The group's clock at the voter, in milliseconds since 1970; 0: unknown.
  package var clock: UInt64 = 0

  package init(
    isGranted: Bool, isPreVote: Bool, trust: TrustReport = .sound, askedDoubts: UInt64 = 0,
    isDamaged: Bool = false, clock: UInt64 = 0
  ) {
    self.clock = clock
    self.isDamaged = isDamaged
    self.isGranted = isGranted
    self.isPreVote = isPreVote
    self.trust = trust
    self.askedDoubts = askedDoubts
  }
}

/// AppendEntries; without entries a heartbeat.
package struct AppendRequest: Hashable, Sendable {
  /// The entry before the first of `entries`.
  package var previous: EntryID
  package var entries: [Entry]
  package var commit: LogIndex
  /// The number of the leader's round of confirmation, which the reply repeats. A quorum of replies
  /// to a round confirms every read that arrived before the round was sent (thesis §6.4).
  package var round: UInt64
  /// For a follower in doubt: how its doubt is settled.
  package var settles: Settlement?
  /// The group's clock at the leader, in milliseconds since 1970; 0: not told in this message.
  package var clock: UInt64 = 0

  package init(
    previous: EntryID, entries: [Entry], commit: LogIndex, round: UInt64,
    settles: Settlement? = nil, clock: UInt64 = 0
  ) {
    self.clock = clock
    self.previous = previous
    self.entries = entries
    self.commit = commit
    self.round = round
    self.settles = settles
  }
}

package struct AppendReply: Hashable, Sendable {
  package enum Outcome: Hashable, Sendable {
    /// Everything up to this index is equal to the leader's log, and durable.
    case matched(LogIndex)
    /// `previous`, which is repeated here, is not in the log. `hint` is the follower's highest
    /// entry that can match: its last entry, or the last one whose term is not above
    /// `previous.term`.
    case conflict(previous: LogIndex, hint: EntryID)
    /// The follower has got the message, but has nothing to say about its log: its disk is busy, or
    /// it has no space for the entries.
    case heard
  }

  package var outcome: Outcome
  package var round: UInt64
  /// The follower's clock, in milliseconds since 1970, for the replicated clock.
  package var wall: UInt64
  /// For how many milliseconds of its own clock the follower will elect no other leader, counted
  /// from the message that it answers; 0: no promise. A lease needs promises that are long enough.
  package var promise: UInt64
  package var trust: TrustReport
  /// Whether the follower's disk has enough free space.
  package var hasRoom: Bool
  /// Whether clients of the follower wait for changes, so that it must hear of commits at once.
  package var hasListeners: Bool

  package init(
    outcome: Outcome, round: UInt64, wall: UInt64, promise: UInt64 = 0,
    trust: TrustReport = .sound, hasRoom: Bool = true, hasListeners: Bool = false
  ) {
    self.hasListeners = hasListeners
    self.outcome = outcome
    self.round = round
    self.wall = wall
    self.promise = promise
    self.trust = trust
    self.hasRoom = hasRoom
  }
}

/// What a snapshot contains.
package struct SnapshotMetadata: Hashable, Sendable {
  /// The last entry in the snapshot.
  package var last: EntryID
  /// The replicated clock at that entry.
  package var stamp: UInt64
  /// The membership at that entry, and the index of the entry that made it.
  package var membership: Membership
  package var membershipIndex: LogIndex

  package init(last: EntryID, stamp: UInt64, membership: Membership, membershipIndex: LogIndex) {
    self.last = last
    self.stamp = stamp
    self.membership = membership
    self.membershipIndex = membershipIndex
  }
}

/// One section of a snapshot. Sections are numbered from 0. Each can be checked and decoded alone,
/// and has the same bytes on every replica with this snapshot.
package struct SnapshotChunk: Hashable, Sendable {
  package var metadata: SnapshotMetadata
  package var section: Int
  package var bytes: [UInt8]
  package var isLast: Bool
  package var round: UInt64

  package init(
    metadata: SnapshotMetadata, section: Int, bytes: [UInt8], isLast: Bool, round: UInt64
  ) {
    self.metadata = metadata
    self.section = section
    self.bytes = bytes
    self.isLast = isLast
    self.round = round
  }
}

package struct SnapshotReply: Hashable, Sendable {
  /// The snapshot that this answer is for.
  package var snapshot: EntryID
  /// The next section that the follower needs.
  package var nextSection: Int
  package var round: UInt64
  package var wall: UInt64
  package var trust: TrustReport

  package init(
    snapshot: EntryID, nextSection: Int, round: UInt64, wall: UInt64, trust: TrustReport = .sound
  ) {
    self.snapshot = snapshot
    self.nextSection = nextSection
    self.round = round
    self.wall = wall
    self.trust = trust
  }
}
