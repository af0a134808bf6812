package typealias PlantedBugs = CaseSet<PlantedBug>

/// A fault that only the simulator switches on, to prove that it finds it.
///
/// Each name marks the place in the code that contains the wrong branch. No program except
/// `shardkv-sim` has a flag for them. The section of a case decides how the simulator searches for
/// it, so add new ones at the end of theirs.
package enum PlantedBug: UInt8, CaseIterable, Comparable, Sendable {
  // Raft, the journal, sessions and moves.

  /// Replies and append acknowledgements leave before the journal is synced.
  case replyBeforeDisk
  /// A vote is answered without being written to the journal.
  case voteNotDurable
  /// Ownership of a shard is checked when proposing but not again when applying.
  case ownershipOnlyWhenProposing
  /// A moving shard leaves its session table behind.
  case sessionsLeftBehind
  /// The source is told to delete a shard before the destination has committed it.
  case sourceDeletedEarly
  /// An entry of an older term is committed by counting replicas (Figure 8 of the Raft paper).
  case commitOldTermByCounting
  /// A leader answers a read without confirming that it still leads.
  case staleRead
  /// An arriving shard is served before its data is here.
  case servedBeforeData
  /// A candidate counts votes that it was given in an older term.
  case oldVotesCounted
  /// A reply with a higher term neither raises the term nor ends a leadership.
  case higherTermsIgnored
  /// An election begins without asking whether it could be won.
  case noPreVote
  /// A leader continues although no quorum answers it.
  case noCheckQuorum
  /// Reads that were not confirmed when leadership ended are still answered.
  case readsOutliveLeadership
  /// A new leader confirms reads before it has committed an entry of its own term.
  case readBeforeOwnTerm
  /// A late acknowledgement reduces what is known about a follower.
  case lateRepliesTakeBack
  /// Every append truncates the log after it, even if the entries are already there.
  case appendTruncates
  /// A follower commits up to its leader's commit index, whatever it has itself.
  case commitBeyondAppend
  /// A follower's acknowledgement counts for everything that was sent to it.
  case matchFromSent
  /// A client that waits for an index gets the answer of whatever command is there in the end.
  case answersByIndexAlone
  /// After a restart everything in the journal counts as committed.
  case logCommittedAtRestart
  /// The last entry of a received snapshot gets the term of the sender.
  case snapshotTermForgotten
  /// A snapshot is installed although the log has passed it.
  case olderSnapshotInstalled
  /// The file of a snapshot gets its name without a sync.
  case snapshotRenamedUnsynced
  /// A snapshot contains keys, but no sessions.
  case snapshotWithoutSessions
  /// Sections of one snapshot are followed by those of another.
  case sectionsMixed
  /// The log is truncated although a follower that receives a snapshot will need it.
  case logTrimmedUnderReceiver
  /// Whether a write was applied before is checked when it is proposed, but not again when it is
  /// applied.
  case repeatsOnlyWhenProposing
  /// A write of a deleted session is applied.
  case expiredSessionsWrite
  /// A client follows every redirection to another group, however often and however old.
  case redirectsUnbounded
  /// A group changes to the newest configuration, and skips those before it.
  case configurationsSkipped
  /// A change is applied to the newest configuration although it was planned for an older one.
  case changesUnfenced
  /// A group gives no shard away while another one arrives.
  case swapsDeadlock
  /// A group changes its configuration only when no shard is moving.
  case waitsForAllShards
  /// The keys of a moved shard begin with version 1 again.
  case versionsReset
  /// A client's read is recorded wrongly. This is not a bug of the store, but a failure that every
  /// check of the simulator must detect.
  case canary
  /// A lease lasts as long as the voters' promises, although their clocks may run faster.
  case leaseOutlivesClockDrift
  /// A lease is checked against the time before the turn waited for its inputs.
  case leaseCheckedBeforeIndex
  /// A leader changes the membership although neither the previous change nor any entry of its own
  /// term is committed.
  case configChangeBeforeOwnCommit
  /// A membership stays in force after it was truncated from the log.
  case noRollbackOfTruncatedConfig
  /// A leader that was removed continues to lead.
  case removedLeaderGoesOn
  /// A replica with a new folder is treated as the one that had its id before.
  case wipedReplicaVotes
  /// Learners become voters however many entries they lack.
  case promoteBeforeCaughtUp
  /// A leader accepts writes while it transfers its leadership.
  case writesDuringTransfer
  /// In joint consensus a majority of the old voters commits alone.
  case majorityOfOldMembersOnly
  /// A folder that was restored from a copy is treated as the original.
  case copiedFolderVotes
  /// A key that changes while its shard is copied is sent with its old value.
  case copyMissesChanges
  /// A key that is deleted while its shard is copied stays in the copy.
  case copyKeepsDeleted
  /// A long value is copied in parts, although it may change between them.
  case copyTearsValues
  /// The owner of a shard continues to serve it after a copy has become the owner.
  case servedByBoth
  /// A leader writes new snapshots while a follower is catching up with an older one.
  case snapshotsOutrunFollower

  // Commands in parts.

  /// A snapshot lacks the parts of a long command that is not complete.
  case snapshotWithoutParts

  // Transactions, and what else lets many groups behave like one.

  /// A read does not wait for the lock on its key.
  case readsIgnoreLocks
  /// A plain write changes a locked key.
  case writesIgnoreLocks
  /// Keys that a transaction only has conditions on are not locked.
  case readKeysUnlocked
  /// Conflicts of locks are checked when proposing but not again when applying.
  case locksUncheckedWhenApplied
  /// A coordinator calls a transaction aborted while its commit is in the log.
  case forgetsAtProposal
  /// A repeated request to resolve a transaction carries out its commands again.
  case resolveRepeated
  /// A lock from a late copy of a request counts as the one that was resolved before.
  case prepareRepeated
  /// A shard is handed over although keys of it are locked.
  case handoverWithLocks
  /// A client learns that its transaction is committed when that is proposed.
  case answersBeforeCommit
  /// A leader tells the outcome of a transaction without confirming its state.
  case newLeaderAnswersEarly
  /// A decision is forgotten when it was sent, and not when it was confirmed.
  case decisionForgottenEarly
  /// A leader that is replaced aborts transactions whose commit it has proposed.
  case abortedAfterProposal
  /// Keys are locked in a shard that another group owns by now.
  case lockedWhenFrozen
  /// A transaction that only reads is answered without proof that its locks still exist.
  case readsAsOldLeader
  /// A session does not record that a condition of a transaction did not hold.
  case refusalsForgotten
  /// A snapshot lacks the locks and decisions of transactions.
  case snapshotWithoutLocks
  /// A coordinator carries out the blocking command of a client that has left.
  case withdrawalsIgnored
  /// A node without a log takes its feature level for that of its group.
  case levelAssumed
  /// Locks and decisions wait for a group that has left in good order.
  case departuresUnnoticed
  /// A read over several groups does not ask them whether its keys have changed meanwhile.
  case readsUnchecked
  /// A script over several groups is finished with replies that were guessed.
  case guessesTrusted
  /// Each group gets its share of a pipeline when it is the turn of its first command.
  case pipelinesReordered
  /// A coordinator commits without a lock although its own keys have changed since the trial.
  case commitsUnchecked
  /// The lock of a flush does not keep clients from its keys.
  case flushesUnlocked
  /// Leaders go on committing while a backup takes its cut.
  case cutsUnpaused
  /// A cut lacks the committed writes that have not reached their groups.
  case cutsWithoutDecisions
  /// The reads of a pipeline go to all groups at once, and their versions are not compared.
  case pipelineReadsUnchecked
  /// The share of a pipeline counts as carried out although its group may have unlocked by itself.
  case lostSharesConfirmed
  /// With the order `key`, the reads of a pipeline are in another batch than its writes.
  case readsOvertakeWrites
  /// Pops that share a transaction all see the lengths from before the first of them.
  case popsShareLengths
  /// Equal pops that change their list together all get the first element.
  case joinedPopsShareElement
  /// A pop that has tried only its first queue does not go on to the others.
  case shortcutsFinal
  /// Workers that share a question to another group do not ask again after one of them is served.
  case sharedQuestionsEnd
  /// A leader does not ask which clients have waited longer at other nodes.
  case remoteWaitersOvertaken
  /// Elements stay reserved for the clients of a node that does not come for them.
  case turnsNeverEnd

  // Reads at followers.

  /// A leader answers a read index at once although it and the sender are no quorum.
  case readIndexWithoutQuorum
  /// A leader answers a read index at once before an entry of its term is committed.
  case readIndexBeforeOwnTerm
  /// A replica in doubt asks for a read index, and its leader counts it.
  case readIndexInDoubt
  /// A read index commits entries that the follower has not compared with the leader's log.
  case readIndexCommitsUnverified
  /// A follower hides expired keys that no entry has removed yet.
  case followerHidesExpiredKeys
  /// A follower reads at the time of its last entry, and not at the leader's time.
  case followerIgnoresLeaderTime
  /// A follower answers a read although it has not applied the read index.
  case laggingFollowerAnswers

  // Entries that are only on the disk.

  /// An entry is read from the segment that first had its index, although a later one replaces it.
  case readsReplacedEntries
  /// All entries that were read from the disk are applied, whether or not they are committed.
  case replaysUncommitted
  /// A replica that starts does not see the memberships in the entries that stay on the disk.
  case storedMembershipsForgotten

  // Namespaces.

  /// A watcher whose client reads too slowly misses events.
  case slowWatchersSkip
  /// Progress is reported although a watcher is behind.
  case progressOvertakes
  /// A watcher of compacted revisions gets the events that are left.
  case compactionUnnoticed
  /// A lease ends although it was renewed after its leader had proposed that.
  case expiryIgnoresRenewals
  /// The leases in a snapshot or a moved shard are not timed before their namespace changes.
  case arrivedLeasesUntimed
  /// A recovered namespace continues with revisions that clients may have seen.
  case namespaceRevisionsRepeat
  /// The same after a restore.
  case restoredRevisionsRepeat
  /// A write to a namespace is applied again when it is sent again.
  case namespaceWritesRepeat
  /// A lock of a namespace ends while a transaction that has checked it is not committed yet.
  case fencesUnlocked

  // Cut links and restarts.

  /// A follower sets the group's clock by entries of any age.
  case oldEntriesSetClock
  /// Replicas report no silence of each other, so that a cut link goes unnoticed.
  case silenceUnreported
  /// A node that is cut off from its leader tells clients with caches nothing.
  case cutNodeKeepsCaches

  // Backups and restores.

  /// A backup that starts again repeats its tickets, and nodes tell shards apart only by those.
  case backupTicketsRepeat
  /// A piece that has only the end of a large collection ends the backup of its shard.
  case backupEndsAtCollection
  /// A restore believes that the shards still have what it has stored.
  case restoreUnaudited

  // Only specific tests look for the rest, because a random search hardly ever triggers them.

  /// A replica that may have forgotten its votes votes as usual.
  case doubtfulReplicaVotes
  /// Acknowledgements count even if the replica may have forgotten its promises.
  case doubtfulReplicaCounts
  /// What a replica had before its disk lost data counts as what it has now.
  case matchOutlivesDoubt
  /// A replica settles its doubt with any committed entry, even if the leader did not know of the
  /// doubt.
  case settlesUnheard
  /// A follower that lacks acknowledged data is not told so.
  case forgetfulFollowerCounts
  /// A repeated change is applied to a copy again, whatever has changed since.
  case copyTakesRepeats
  /// Changes are applied to a copy in any order.
  case copyTakesAnyOrder
  /// Large collections arrive in a moved shard without their elements.
  case runsLeftBehind
  /// Streams arrive in a moved shard without their groups.
  case groupsLeftBehind
  /// A snapshot has large collections without their elements.
  case snapshotWithoutRuns
  /// Elements that are added while their shard is copied are missing in the copy.
  case copyMissesRuns
  /// Elements that are removed while their shard is copied stay in the copy.
  case copyKeepsRuns

  /// The bugs that `shardkv-sim --bug` can plant.
  package static var searchable: [PlantedBug] { allCases.filter { $0 < .doubtfulReplicaVotes } }

  /// For example, `stale-read`.
  package var name: String {
    "\(self)".map { $0.isUppercase ? "-" + $0.lowercased() : String($0) }.joined()
  }

  package init?(name: String) {
    guard let bug = Self.allCases.first(where: { $0.name == name }) else { return nil }
    self = bug
  }

  package static func < (one: PlantedBug, other: PlantedBug) -> Bool {
    one.rawValue < other.rawValue
  }
}
