/// Faults that only the simulator switches on, to prove that it finds them.
///
/// Each name marks the place in the code that contains the wrong branch. No program except
/// `shardkv-sim` has a flag for them.
package struct PlantedBugs: OptionSet, Hashable, Sendable {
  package let rawValue: UInt128
  package init(rawValue: UInt128) { self.rawValue = rawValue }

  /// Replies and append acknowledgements leave before the journal is synced.
  package static let replyBeforeDisk = PlantedBugs(rawValue: 1 << 0)
  /// A vote is answered without being written to the journal.
  package static let voteNotDurable = PlantedBugs(rawValue: 1 << 1)
  /// Ownership of a shard is checked when proposing but not again when applying.
  package static let ownershipOnlyWhenProposing = PlantedBugs(rawValue: 1 << 2)
  /// A moving shard leaves its session table behind.
  package static let sessionsLeftBehind = PlantedBugs(rawValue: 1 << 3)
  /// The source is told to delete a shard before the destination has committed it.
  package static let sourceDeletedEarly = PlantedBugs(rawValue: 1 << 4)
  /// An entry of an older term is committed by counting replicas (Figure 8 of the Raft paper).
  package static let commitOldTermByCounting = PlantedBugs(rawValue: 1 << 5)
  /// A leader answers a read without confirming that it still leads.
  package static let staleRead = PlantedBugs(rawValue: 1 << 6)
  /// An arriving shard is served before its data is here.
  package static let servedBeforeData = PlantedBugs(rawValue: 1 << 7)
  /// A candidate counts votes that it was given in an older term.
  package static let oldVotesCounted = PlantedBugs(rawValue: 1 << 8)
  /// A reply with a higher term neither raises the term nor ends a leadership.
  package static let higherTermsIgnored = PlantedBugs(rawValue: 1 << 9)
  /// An election begins without asking whether it could be won.
  package static let noPreVote = PlantedBugs(rawValue: 1 << 10)
  /// A leader continues although no quorum answers it.
  package static let noCheckQuorum = PlantedBugs(rawValue: 1 << 11)
  /// Reads that were not confirmed when leadership ended are still answered.
  package static let readsOutliveLeadership = PlantedBugs(rawValue: 1 << 12)
  /// A new leader confirms reads before it has committed an entry of its own term.
  package static let readBeforeOwnTerm = PlantedBugs(rawValue: 1 << 13)
  /// A late acknowledgement reduces what is known about a follower.
  package static let lateRepliesTakeBack = PlantedBugs(rawValue: 1 << 14)
  /// Every append truncates the log after it, even if the entries are already there.
  package static let appendTruncates = PlantedBugs(rawValue: 1 << 15)
  /// A follower commits up to its leader's commit index, whatever it has itself.
  package static let commitBeyondAppend = PlantedBugs(rawValue: 1 << 16)
  /// A follower's acknowledgement counts for everything that was sent to it.
  package static let matchFromSent = PlantedBugs(rawValue: 1 << 17)
  /// A client that waits for an index gets the answer of whatever command is there in the end.
  package static let answersByIndexAlone = PlantedBugs(rawValue: 1 << 18)
  /// After a restart everything in the journal counts as committed.
  package static let logCommittedAtRestart = PlantedBugs(rawValue: 1 << 19)
  /// The last entry of a received snapshot gets the term of the sender.
  package static let snapshotTermForgotten = PlantedBugs(rawValue: 1 << 20)
  /// A snapshot is installed although the log has passed it.
  package static let olderSnapshotInstalled = PlantedBugs(rawValue: 1 << 21)
  /// The file of a snapshot gets its name without a sync.
  package static let snapshotRenamedUnsynced = PlantedBugs(rawValue: 1 << 22)
  /// A snapshot contains keys, but no sessions.
  package static let snapshotWithoutSessions = PlantedBugs(rawValue: 1 << 23)
  /// Sections of one snapshot are followed by those of another.
  package static let sectionsMixed = PlantedBugs(rawValue: 1 << 24)
  /// The log is truncated although a follower that receives a snapshot will need it.
  package static let logTrimmedUnderReceiver = PlantedBugs(rawValue: 1 << 25)
  /// Whether a write was applied before is checked when it is proposed, but not again when it is
  /// applied.
  package static let repeatsOnlyWhenProposing = PlantedBugs(rawValue: 1 << 26)
  /// A write of a deleted session is applied.
  package static let expiredSessionsWrite = PlantedBugs(rawValue: 1 << 27)
  /// A client follows every redirection to another group, however often and however old.
  package static let redirectsUnbounded = PlantedBugs(rawValue: 1 << 28)
  /// A group changes to the newest configuration, and skips those before it.
  package static let configurationsSkipped = PlantedBugs(rawValue: 1 << 29)
  /// A change is applied to the newest configuration although it was planned for an older one.
  package static let changesUnfenced = PlantedBugs(rawValue: 1 << 30)
  /// A group gives no shard away while another one arrives.
  package static let swapsDeadlock = PlantedBugs(rawValue: 1 << 32)
  /// A group changes its configuration only when no shard is moving.
  package static let waitsForAllShards = PlantedBugs(rawValue: 1 << 33)
  /// The keys of a moved shard begin with version 1 again.
  package static let versionsReset = PlantedBugs(rawValue: 1 << 34)
  /// A client's read is recorded wrongly. This is not a bug of the store, but a failure that every
  /// check of the simulator must detect.
  package static let canary = PlantedBugs(rawValue: 1 << 35)
  /// A lease lasts as long as the voters' promises, although their clocks may run faster.
  package static let leaseOutlivesClockDrift = PlantedBugs(rawValue: 1 << 36)
  /// A lease is checked against the time before the turn waited for its inputs.
  package static let leaseCheckedBeforeIndex = PlantedBugs(rawValue: 1 << 37)
  /// A leader changes the membership although neither the previous change nor any entry of its own
  /// term is committed.
  package static let configChangeBeforeOwnCommit = PlantedBugs(rawValue: 1 << 38)
  /// A membership stays in force after it was truncated from the log.
  package static let noRollbackOfTruncatedConfig = PlantedBugs(rawValue: 1 << 39)
  /// A leader that was removed continues to lead.
  package static let removedLeaderGoesOn = PlantedBugs(rawValue: 1 << 40)
  /// A replica with a new folder is treated as the one that had its id before.
  package static let wipedReplicaVotes = PlantedBugs(rawValue: 1 << 41)
  /// Learners become voters however many entries they lack.
  package static let promoteBeforeCaughtUp = PlantedBugs(rawValue: 1 << 42)
  /// A leader accepts writes while it transfers its leadership.
  package static let writesDuringTransfer = PlantedBugs(rawValue: 1 << 43)
  /// In joint consensus a majority of the old voters commits alone.
  package static let majorityOfOldMembersOnly = PlantedBugs(rawValue: 1 << 44)
  /// A replica that may have forgotten its votes votes as usual.
  package static let doubtfulReplicaVotes = PlantedBugs(rawValue: 1 << 45)
  /// Acknowledgements count even if the replica may have forgotten its promises.
  package static let doubtfulReplicaCounts = PlantedBugs(rawValue: 1 << 46)
  /// What a replica had before its disk lost data counts as what it has now.
  package static let matchOutlivesDoubt = PlantedBugs(rawValue: 1 << 47)
  /// A replica settles its doubt with any committed entry, even if the leader did not know of the
  /// doubt.
  package static let settlesUnheard = PlantedBugs(rawValue: 1 << 48)

  /// A folder that was restored from a copy is treated as the original.
  package static let copiedFolderVotes = PlantedBugs(rawValue: 1 << 55)
  /// A follower that lacks acknowledged data is not told so.
  package static let forgetfulFollowerCounts = PlantedBugs(rawValue: 1 << 56)

  /// A key that changes while its shard is copied is sent with its old value.
  package static let copyMissesChanges = PlantedBugs(rawValue: 1 << 49)
  /// A key that is deleted while its shard is copied stays in the copy.
  package static let copyKeepsDeleted = PlantedBugs(rawValue: 1 << 50)
  /// A repeated change is applied to a copy again, whatever has changed since.
  package static let copyTakesRepeats = PlantedBugs(rawValue: 1 << 51)
  /// Changes are applied to a copy in any order.
  package static let copyTakesAnyOrder = PlantedBugs(rawValue: 1 << 52)
  /// A long value is copied in parts, although it may change between them.
  package static let copyTearsValues = PlantedBugs(rawValue: 1 << 53)
  /// The owner of a shard continues to serve it after a copy has become the owner.
  package static let servedByBoth = PlantedBugs(rawValue: 1 << 54)

  /// Large collections arrive in a moved shard without their elements.
  package static let runsLeftBehind = PlantedBugs(rawValue: 1 << 57)
  /// Streams arrive in a moved shard without their groups.
  package static let groupsLeftBehind = PlantedBugs(rawValue: 1 << 58)
  /// A snapshot has large collections without their elements.
  package static let snapshotWithoutRuns = PlantedBugs(rawValue: 1 << 59)
  /// Elements that are added while their shard is copied are missing in the copy.
  package static let copyMissesRuns = PlantedBugs(rawValue: 1 << 60)
  /// Elements that are removed while their shard is copied stay in the copy.
  package static let copyKeepsRuns = PlantedBugs(rawValue: 1 << 61)

  /// A snapshot lacks the parts of a long command that is not complete.
  package static let snapshotWithoutParts = PlantedBugs(rawValue: 1 << 62)

  /// A read does not wait for the lock on its key.
  package static let readsIgnoreLocks = PlantedBugs(rawValue: 1 << 64)
  /// A plain write changes a locked key.
  package static let writesIgnoreLocks = PlantedBugs(rawValue: 1 << 65)
  /// Keys that a transaction only has conditions on are not locked.
  package static let readKeysUnlocked = PlantedBugs(rawValue: 1 << 66)
  /// Conflicts of locks are checked when proposing but not again when applying.
  package static let locksUncheckedWhenApplied = PlantedBugs(rawValue: 1 << 67)
  /// A coordinator calls a transaction aborted while its commit is in the log.
  package static let forgetsAtProposal = PlantedBugs(rawValue: 1 << 68)
  /// A repeated request to resolve a transaction carries out its commands again.
  package static let resolveRepeated = PlantedBugs(rawValue: 1 << 69)
  /// A lock from a late copy of a request counts as the one that was resolved before.
  package static let prepareRepeated = PlantedBugs(rawValue: 1 << 70)
  /// A shard is handed over although keys of it are locked.
  package static let handoverWithLocks = PlantedBugs(rawValue: 1 << 71)
  /// A client learns that its transaction is committed when that is proposed.
  package static let answersBeforeCommit = PlantedBugs(rawValue: 1 << 72)
  /// A leader tells the outcome of a transaction without confirming its state.
  package static let newLeaderAnswersEarly = PlantedBugs(rawValue: 1 << 73)
  /// A decision is forgotten when it was sent, and not when it was confirmed.
  package static let decisionForgottenEarly = PlantedBugs(rawValue: 1 << 74)
  /// A leader that is replaced aborts transactions whose commit it has proposed.
  package static let abortedAfterProposal = PlantedBugs(rawValue: 1 << 75)
  /// Keys are locked in a shard that another group owns by now.
  package static let lockedWhenFrozen = PlantedBugs(rawValue: 1 << 76)
  /// A transaction that only reads is answered without proof that its locks still exist.
  package static let readsAsOldLeader = PlantedBugs(rawValue: 1 << 77)
  /// A session does not record that a condition of a transaction did not hold.
  package static let refusalsForgotten = PlantedBugs(rawValue: 1 << 78)
  /// A snapshot lacks the locks and decisions of transactions.
  package static let snapshotWithoutLocks = PlantedBugs(rawValue: 1 << 79)

  /// All planted bugs with their names for `shardkv-sim --bug`.
  package static let named: [(name: String, bug: PlantedBugs)] = [
    ("reply-before-disk", .replyBeforeDisk),
    ("vote-not-durable", .voteNotDurable),
    ("ownership-only-when-proposing", .ownershipOnlyWhenProposing),
    ("sessions-left-behind", .sessionsLeftBehind),
    ("source-deleted-early", .sourceDeletedEarly),
    ("commit-old-term-by-counting", .commitOldTermByCounting),
    ("stale-read", .staleRead),
    ("served-before-data", .servedBeforeData),
    ("old-votes-counted", .oldVotesCounted),
    ("higher-terms-ignored", .higherTermsIgnored),
    ("no-pre-vote", .noPreVote),
    ("no-check-quorum", .noCheckQuorum),
    ("reads-outlive-leadership", .readsOutliveLeadership),
    ("read-before-own-term", .readBeforeOwnTerm),
    ("append-truncates", .appendTruncates),
    ("commit-beyond-append", .commitBeyondAppend),
    ("match-from-sent", .matchFromSent),
    ("late-replies-take-back", .lateRepliesTakeBack),
    ("answers-by-index-alone", .answersByIndexAlone),
    ("log-committed-at-restart", .logCommittedAtRestart),
    ("snapshot-term-forgotten", .snapshotTermForgotten),
    ("older-snapshot-installed", .olderSnapshotInstalled),
    ("snapshot-renamed-unsynced", .snapshotRenamedUnsynced),
    ("snapshot-without-sessions", .snapshotWithoutSessions),
    ("sections-mixed", .sectionsMixed),
    ("log-trimmed-under-receiver", .logTrimmedUnderReceiver),
    ("repeats-only-when-proposing", .repeatsOnlyWhenProposing),
    ("expired-sessions-write", .expiredSessionsWrite),
    ("redirects-unbounded", .redirectsUnbounded),
    ("configurations-skipped", .configurationsSkipped),
    ("changes-unfenced", .changesUnfenced),
    ("swaps-deadlock", .swapsDeadlock),
    ("waits-for-all-shards", .waitsForAllShards),
    ("versions-reset", .versionsReset),
    ("canary", .canary),
    ("lease-outlives-clock-drift", .leaseOutlivesClockDrift),
    ("lease-checked-before-index", .leaseCheckedBeforeIndex),
    ("config-change-before-own-commit", .configChangeBeforeOwnCommit),
    ("no-rollback-of-truncated-config", .noRollbackOfTruncatedConfig),
    ("removed-leader-goes-on", .removedLeaderGoesOn),
    ("wiped-replica-votes", .wipedReplicaVotes),
    ("promote-before-caught-up", .promoteBeforeCaughtUp),
    ("writes-during-transfer", .writesDuringTransfer),
    ("majority-of-old-members-only", .majorityOfOldMembersOnly),
    ("copied-folder-votes", .copiedFolderVotes),
    ("copy-misses-changes", .copyMissesChanges),
    ("copy-keeps-deleted", .copyKeepsDeleted),
    ("copy-tears-values", .copyTearsValues),
    ("served-by-both", .servedByBoth),
    ("snapshot-without-parts", .snapshotWithoutParts),
    ("reads-ignore-locks", .readsIgnoreLocks),
    ("writes-ignore-locks", .writesIgnoreLocks),
    ("read-keys-unlocked", .readKeysUnlocked),
    ("locks-unchecked-when-applied", .locksUncheckedWhenApplied),
    ("forgets-at-proposal", .forgetsAtProposal),
    ("resolve-repeated", .resolveRepeated),
    ("prepare-repeated", .prepareRepeated),
    ("handover-with-locks", .handoverWithLocks),
    ("answers-before-commit", .answersBeforeCommit),
    ("new-leader-answers-early", .newLeaderAnswersEarly),
    ("decision-forgotten-early", .decisionForgottenEarly),
    ("aborted-after-proposal", .abortedAfterProposal),
    ("locked-when-frozen", .lockedWhenFrozen),
    ("reads-as-old-leader", .readsAsOldLeader),
    ("refusals-forgotten", .refusalsForgotten),
    ("snapshot-without-locks", .snapshotWithoutLocks),
  ]

  /// Bugs that only specific tests look for, because a random search hardly ever triggers them.
  package static let namedInTests: [(name: String, bug: PlantedBugs)] = [
    ("doubtful-replica-votes", .doubtfulReplicaVotes),
    ("doubtful-replica-counts", .doubtfulReplicaCounts),
    ("match-outlives-doubt", .matchOutlivesDoubt),
    ("settles-unheard", .settlesUnheard),
    ("forgetful-follower-counts", .forgetfulFollowerCounts),
    ("copy-takes-repeats", .copyTakesRepeats),
    ("copy-takes-any-order", .copyTakesAnyOrder),
    ("runs-left-behind", .runsLeftBehind),
    ("groups-left-behind", .groupsLeftBehind),
    ("snapshot-without-runs", .snapshotWithoutRuns),
    ("copy-misses-runs", .copyMissesRuns),
    ("copy-keeps-runs", .copyKeepsRuns),
  ]
}
