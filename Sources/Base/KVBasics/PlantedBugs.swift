/// Faults that only the simulator switches on, to prove that it finds them.
///
/// Each name marks the place in the code that contains the wrong branch. No program except
/// `shardkv-sim` has a flag for them. They are computed, because stored constants of 128 bits would
/// be initialized lazily, with a check at each use.
package struct PlantedBugs: OptionSet, Hashable, Sendable {
  package let rawValue: UInt128
  package init(rawValue: UInt128) { self.rawValue = rawValue }

  /// Replies and append acknowledgements leave before the journal is synced.
  package static var replyBeforeDisk: Self { Self(rawValue: 1 << 0) }
  /// A vote is answered without being written to the journal.
  package static var voteNotDurable: Self { Self(rawValue: 1 << 1) }
  /// Ownership of a shard is checked when proposing but not again when applying.
  package static var ownershipOnlyWhenProposing: Self { Self(rawValue: 1 << 2) }
  /// A moving shard leaves its session table behind.
  package static var sessionsLeftBehind: Self { Self(rawValue: 1 << 3) }
  /// The source is told to delete a shard before the destination has committed it.
  package static var sourceDeletedEarly: Self { Self(rawValue: 1 << 4) }
  /// An entry of an older term is committed by counting replicas (Figure 8 of the Raft paper).
  package static var commitOldTermByCounting: Self { Self(rawValue: 1 << 5) }
  /// A leader answers a read without confirming that it still leads.
  package static var staleRead: Self { Self(rawValue: 1 << 6) }
  /// An arriving shard is served before its data is here.
  package static var servedBeforeData: Self { Self(rawValue: 1 << 7) }
  /// A candidate counts votes that it was given in an older term.
  package static var oldVotesCounted: Self { Self(rawValue: 1 << 8) }
  /// A reply with a higher term neither raises the term nor ends a leadership.
  package static var higherTermsIgnored: Self { Self(rawValue: 1 << 9) }
  /// An election begins without asking whether it could be won.
  package static var noPreVote: Self { Self(rawValue: 1 << 10) }
  /// A leader continues although no quorum answers it.
  package static var noCheckQuorum: Self { Self(rawValue: 1 << 11) }
  /// Reads that were not confirmed when leadership ended are still answered.
  package static var readsOutliveLeadership: Self { Self(rawValue: 1 << 12) }
  /// A new leader confirms reads before it has committed an entry of its own term.
  package static var readBeforeOwnTerm: Self { Self(rawValue: 1 << 13) }
  /// A late acknowledgement reduces what is known about a follower.
  package static var lateRepliesTakeBack: Self { Self(rawValue: 1 << 14) }
  /// Every append truncates the log after it, even if the entries are already there.
  package static var appendTruncates: Self { Self(rawValue: 1 << 15) }
  /// A follower commits up to its leader's commit index, whatever it has itself.
  package static var commitBeyondAppend: Self { Self(rawValue: 1 << 16) }
  /// A follower's acknowledgement counts for everything that was sent to it.
  package static var matchFromSent: Self { Self(rawValue: 1 << 17) }
  /// A client that waits for an index gets the answer of whatever command is there in the end.
  package static var answersByIndexAlone: Self { Self(rawValue: 1 << 18) }
  /// After a restart everything in the journal counts as committed.
  package static var logCommittedAtRestart: Self { Self(rawValue: 1 << 19) }
  /// The last entry of a received snapshot gets the term of the sender.
  package static var snapshotTermForgotten: Self { Self(rawValue: 1 << 20) }
  /// A snapshot is installed although the log has passed it.
  package static var olderSnapshotInstalled: Self { Self(rawValue: 1 << 21) }
  /// The file of a snapshot gets its name without a sync.
  package static var snapshotRenamedUnsynced: Self { Self(rawValue: 1 << 22) }
  /// A snapshot contains keys, but no sessions.
  package static var snapshotWithoutSessions: Self { Self(rawValue: 1 << 23) }
  /// Sections of one snapshot are followed by those of another.
  package static var sectionsMixed: Self { Self(rawValue: 1 << 24) }
  /// The log is truncated although a follower that receives a snapshot will need it.
  package static var logTrimmedUnderReceiver: Self { Self(rawValue: 1 << 25) }
  /// Whether a write was applied before is checked when it is proposed, but not again when it is
  /// applied.
  package static var repeatsOnlyWhenProposing: Self { Self(rawValue: 1 << 26) }
  /// A write of a deleted session is applied.
  package static var expiredSessionsWrite: Self { Self(rawValue: 1 << 27) }
  /// A client follows every redirection to another group, however often and however old.
  package static var redirectsUnbounded: Self { Self(rawValue: 1 << 28) }
  /// A group changes to the newest configuration, and skips those before it.
  package static var configurationsSkipped: Self { Self(rawValue: 1 << 29) }
  /// A change is applied to the newest configuration although it was planned for an older one.
  package static var changesUnfenced: Self { Self(rawValue: 1 << 30) }
  /// A group gives no shard away while another one arrives.
  package static var swapsDeadlock: Self { Self(rawValue: 1 << 32) }
  /// A group changes its configuration only when no shard is moving.
  package static var waitsForAllShards: Self { Self(rawValue: 1 << 33) }
  /// The keys of a moved shard begin with version 1 again.
  package static var versionsReset: Self { Self(rawValue: 1 << 34) }
  /// A client's read is recorded wrongly. This is not a bug of the store, but a failure that every
  /// check of the simulator must detect.
  package static var canary: Self { Self(rawValue: 1 << 35) }
  /// A lease lasts as long as the voters' promises, although their clocks may run faster.
  package static var leaseOutlivesClockDrift: Self { Self(rawValue: 1 << 36) }
  /// A lease is checked against the time before the turn waited for its inputs.
  package static var leaseCheckedBeforeIndex: Self { Self(rawValue: 1 << 37) }
  /// A leader changes the membership although neither the previous change nor any entry of its own
  /// term is committed.
  package static var configChangeBeforeOwnCommit: Self { Self(rawValue: 1 << 38) }
  /// A membership stays in force after it was truncated from the log.
  package static var noRollbackOfTruncatedConfig: Self { Self(rawValue: 1 << 39) }
  /// A leader that was removed continues to lead.
  package static var removedLeaderGoesOn: Self { Self(rawValue: 1 << 40) }
  /// A replica with a new folder is treated as the one that had its id before.
  package static var wipedReplicaVotes: Self { Self(rawValue: 1 << 41) }
  /// Learners become voters however many entries they lack.
  package static var promoteBeforeCaughtUp: Self { Self(rawValue: 1 << 42) }
  /// A leader accepts writes while it transfers its leadership.
  package static var writesDuringTransfer: Self { Self(rawValue: 1 << 43) }
  /// In joint consensus a majority of the old voters commits alone.
  package static var majorityOfOldMembersOnly: Self { Self(rawValue: 1 << 44) }
  /// A replica that may have forgotten its votes votes as usual.
  package static var doubtfulReplicaVotes: Self { Self(rawValue: 1 << 45) }
  /// Acknowledgements count even if the replica may have forgotten its promises.
  package static var doubtfulReplicaCounts: Self { Self(rawValue: 1 << 46) }
  /// What a replica had before its disk lost data counts as what it has now.
  package static var matchOutlivesDoubt: Self { Self(rawValue: 1 << 47) }
  /// A replica settles its doubt with any committed entry, even if the leader did not know of the
  /// doubt.
  package static var settlesUnheard: Self { Self(rawValue: 1 << 48) }

  /// A folder that was restored from a copy is treated as the original.
  package static var copiedFolderVotes: Self { Self(rawValue: 1 << 55) }
  /// A follower that lacks acknowledged data is not told so.
  package static var forgetfulFollowerCounts: Self { Self(rawValue: 1 << 56) }

  /// A key that changes while its shard is copied is sent with its old value.
  package static var copyMissesChanges: Self { Self(rawValue: 1 << 49) }
  /// A key that is deleted while its shard is copied stays in the copy.
  package static var copyKeepsDeleted: Self { Self(rawValue: 1 << 50) }
  /// A repeated change is applied to a copy again, whatever has changed since.
  package static var copyTakesRepeats: Self { Self(rawValue: 1 << 51) }
  /// Changes are applied to a copy in any order.
  package static var copyTakesAnyOrder: Self { Self(rawValue: 1 << 52) }
  /// A long value is copied in parts, although it may change between them.
  package static var copyTearsValues: Self { Self(rawValue: 1 << 53) }
  /// The owner of a shard continues to serve it after a copy has become the owner.
  package static var servedByBoth: Self { Self(rawValue: 1 << 54) }

  /// Large collections arrive in a moved shard without their elements.
  package static var runsLeftBehind: Self { Self(rawValue: 1 << 57) }
  /// Streams arrive in a moved shard without their groups.
  package static var groupsLeftBehind: Self { Self(rawValue: 1 << 58) }
  /// A snapshot has large collections without their elements.
  package static var snapshotWithoutRuns: Self { Self(rawValue: 1 << 59) }
  /// Elements that are added while their shard is copied are missing in the copy.
  package static var copyMissesRuns: Self { Self(rawValue: 1 << 60) }
  /// Elements that are removed while their shard is copied stay in the copy.
  package static var copyKeepsRuns: Self { Self(rawValue: 1 << 61) }

  /// A snapshot lacks the parts of a long command that is not complete.
  package static var snapshotWithoutParts: Self { Self(rawValue: 1 << 62) }
  /// A leader writes new snapshots while a follower is catching up with an older one.
  package static var snapshotsOutrunFollower: Self { Self(rawValue: 1 << 63) }

  /// A read does not wait for the lock on its key.
  package static var readsIgnoreLocks: Self { Self(rawValue: 1 << 64) }
  /// A plain write changes a locked key.
  package static var writesIgnoreLocks: Self { Self(rawValue: 1 << 65) }
  /// Keys that a transaction only has conditions on are not locked.
  package static var readKeysUnlocked: Self { Self(rawValue: 1 << 66) }
  /// Conflicts of locks are checked when proposing but not again when applying.
  package static var locksUncheckedWhenApplied: Self { Self(rawValue: 1 << 67) }
  /// A coordinator calls a transaction aborted while its commit is in the log.
  package static var forgetsAtProposal: Self { Self(rawValue: 1 << 68) }
  /// A repeated request to resolve a transaction carries out its commands again.
  package static var resolveRepeated: Self { Self(rawValue: 1 << 69) }
  /// A lock from a late copy of a request counts as the one that was resolved before.
  package static var prepareRepeated: Self { Self(rawValue: 1 << 70) }
  /// A shard is handed over although keys of it are locked.
  package static var handoverWithLocks: Self { Self(rawValue: 1 << 71) }
  /// A client learns that its transaction is committed when that is proposed.
  package static var answersBeforeCommit: Self { Self(rawValue: 1 << 72) }
  /// A leader tells the outcome of a transaction without confirming its state.
  package static var newLeaderAnswersEarly: Self { Self(rawValue: 1 << 73) }
  /// A decision is forgotten when it was sent, and not when it was confirmed.
  package static var decisionForgottenEarly: Self { Self(rawValue: 1 << 74) }
  /// A leader that is replaced aborts transactions whose commit it has proposed.
  package static var abortedAfterProposal: Self { Self(rawValue: 1 << 75) }
  /// Keys are locked in a shard that another group owns by now.
  package static var lockedWhenFrozen: Self { Self(rawValue: 1 << 76) }
  /// A transaction that only reads is answered without proof that its locks still exist.
  package static var readsAsOldLeader: Self { Self(rawValue: 1 << 77) }
  /// A session does not record that a condition of a transaction did not hold.
  package static var refusalsForgotten: Self { Self(rawValue: 1 << 78) }
  /// A snapshot lacks the locks and decisions of transactions.
  package static var snapshotWithoutLocks: Self { Self(rawValue: 1 << 79) }
  /// All bugs of transactions over several groups.
  package static var inTransactions: Self { Self(rawValue: 0xFFFF << 64) }

  /// A coordinator carries out the blocking command of a client that has left.
  package static var withdrawalsIgnored: Self { Self(rawValue: 1 << 96) }
  /// A node without a log takes its feature level for that of its group.
  package static var levelAssumed: Self { Self(rawValue: 1 << 97) }
  /// Locks and decisions wait for a group that has left in good order.
  package static var departuresUnnoticed: Self { Self(rawValue: 1 << 98) }
  /// The bugs in what surrounds transactions over several groups.
  package static var aroundTransactions: Self { Self(rawValue: 0b111 << 96) }
  /// An entry is read from the segment that first had its index, although a later one replaces it.
  package static var readsReplacedEntries: Self { Self(rawValue: 1 << 99) }
  /// All entries that were read from the disk are applied, whether or not they are committed.
  package static var replaysUncommitted: Self { Self(rawValue: 1 << 100) }
  /// A replica that starts does not see the memberships in the entries that stay on the disk.
  package static var storedMembershipsForgotten: Self { Self(rawValue: 1 << 101) }
  /// The bugs that need entries that are only on the disk.
  package static var inStoredLog: Self { Self(rawValue: 0b111 << 99) }

  /// A read over several groups does not ask them whether its keys have changed meanwhile.
  package static var readsUnchecked: Self { Self(rawValue: 1 << 102) }
  /// A script over several groups is finished with replies that were guessed.
  package static var guessesTrusted: Self { Self(rawValue: 1 << 103) }
  /// Each group gets its share of a pipeline when it is the turn of its first command.
  package static var pipelinesReordered: Self { Self(rawValue: 1 << 104) }
  /// A coordinator commits without a lock although its own keys have changed since the trial.
  package static var commitsUnchecked: Self { Self(rawValue: 1 << 105) }
  /// The lock of a flush does not keep clients from its keys.
  package static var flushesUnlocked: Self { Self(rawValue: 1 << 106) }
  /// Leaders go on committing while a backup takes its cut.
  package static var cutsUnpaused: Self { Self(rawValue: 1 << 107) }
  /// A cut lacks the committed writes that have not reached their groups.
  package static var cutsWithoutDecisions: Self { Self(rawValue: 1 << 108) }
  /// The bugs in what lets many groups behave like one.
  package static var inManyGroups: Self { Self(rawValue: 0b111_1111 << 102) }

  /// A watcher whose client reads too slowly misses events.
  package static var slowWatchersSkip: Self { Self(rawValue: 1 << 109) }
  /// Progress is reported although a watcher is behind.
  package static var progressOvertakes: Self { Self(rawValue: 1 << 110) }
  /// A watcher of compacted revisions gets the events that are left.
  package static var compactionUnnoticed: Self { Self(rawValue: 1 << 111) }
  /// A lease ends although it was renewed after its leader had proposed that.
  package static var expiryIgnoresRenewals: Self { Self(rawValue: 1 << 112) }
  /// The leases in a snapshot or a moved shard are not timed before their namespace changes.
  package static var arrivedLeasesUntimed: Self { Self(rawValue: 1 << 113) }
  /// A recovered namespace continues with revisions that clients may have seen.
  package static var namespaceRevisionsRepeat: Self { Self(rawValue: 1 << 114) }
  /// The same after a restore.
  package static var restoredRevisionsRepeat: Self { Self(rawValue: 1 << 115) }
  /// A write to a namespace is applied again when it is sent again.
  package static var namespaceWritesRepeat: Self { Self(rawValue: 1 << 116) }
  /// A lock of a namespace ends while a transaction that has checked it is not committed yet.
  package static var fencesUnlocked: Self { Self(rawValue: 1 << 117) }
  /// The bugs that need clients of a namespace.
  package static var inNamespaces: Self { Self(rawValue: 0b1_1111_1111 << 109) }

  /// A backup that starts again repeats its tickets, and nodes tell shards apart only by those.
  package static var backupTicketsRepeat: Self { Self(rawValue: 1 << 124) }
  /// A piece that has only the end of a large collection ends the backup of its shard.
  package static var backupEndsAtCollection: Self { Self(rawValue: 1 << 125) }
  /// A restore believes that the shards still have what it has stored.
  package static var restoreUnaudited: Self { Self(rawValue: 1 << 126) }
  /// The bugs of backups and restores.
  package static var inTransfers: Self {
    [.backupTicketsRepeat, .backupEndsAtCollection, .restoreUnaudited]
  }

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
    ("snapshots-outrun-follower", .snapshotsOutrunFollower),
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
    ("withdrawals-ignored", .withdrawalsIgnored),
    ("level-assumed", .levelAssumed),
    ("departures-unnoticed", .departuresUnnoticed),
    ("reads-unchecked", .readsUnchecked),
    ("guesses-trusted", .guessesTrusted),
    ("pipelines-reordered", .pipelinesReordered),
    ("commits-unchecked", .commitsUnchecked),
    ("flushes-unlocked", .flushesUnlocked),
    ("cuts-unpaused", .cutsUnpaused),
    ("cuts-without-decisions", .cutsWithoutDecisions),
    ("backup-tickets-repeat", .backupTicketsRepeat),
    ("backup-ends-at-collection", .backupEndsAtCollection),
    ("restore-unaudited", .restoreUnaudited),
    ("reads-replaced-entries", .readsReplacedEntries),
    ("replays-uncommitted", .replaysUncommitted),
    ("stored-memberships-forgotten", .storedMembershipsForgotten),
    ("slow-watchers-skip", .slowWatchersSkip),
    ("progress-overtakes", .progressOvertakes),
    ("compaction-unnoticed", .compactionUnnoticed),
    ("expiry-ignores-renewals", .expiryIgnoresRenewals),
    ("arrived-leases-untimed", .arrivedLeasesUntimed),
    ("namespace-revisions-repeat", .namespaceRevisionsRepeat),
    ("restored-revisions-repeat", .restoredRevisionsRepeat),
    ("namespace-writes-repeat", .namespaceWritesRepeat),
    ("fences-unlocked", .fencesUnlocked),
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
