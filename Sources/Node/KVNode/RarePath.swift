/// A rarely used path through the code of a node, in which bugs tend to hide. The effects of a turn
/// name those that it took, so that a simulation can list the ones that no run has tried.
package enum RarePath: UInt8, CaseIterable, Sendable {
  /// Entries in the journal were replaced by another leader's.
  case logTruncated
  /// A follower's hint saved more than one step back.
  case conflictSkippedEntries
  case membershipApplied
  case steppedDown
  case toldToCampaign
  case toldRemoved
  /// The process stood still for longer than any timeout.
  case ticksSkipped
  /// Raft dropped active reads.
  case readsDropped
  /// Leadership ended before reads were confirmed.
  case readsAbandoned
  case proposalsAbandoned
  /// Another leader's entry was applied where a client waited for its own.
  case proposalOverwritten
  case proposalDecidedAnew
  case overloaded
  case sessionExpired
  case shardNotReady
  /// A repeated write was answered without a proposal.
  case writeAnsweredAgain
  case snapshotInstalled
  /// The log caught up while a leader's snapshot was being written.
  case snapshotOvertaken
  /// A leader's snapshot arrived while one of this replica was being written.
  case ownSnapshotAbandoned
  case receivedSnapshotAbandoned
  case receivedSnapshotRestarted
  case sectionSent
  /// A follower asked for a section of a deleted snapshot.
  case sectionGone
  /// A newer snapshot was created while a section was being read.
  case sectionOfOldSnapshot
  case errandFailed
  case errandOutlivedLeadership
  case helloRefused
  case helloExpired
  /// A connection was closed because of invalid bytes.
  case frameDamaged
  case goodbyeReceived
  case readsUnderLease
  /// A leader told a replica at which index its reads are linearizable.
  case readsOnFollower
  /// A connection was closed because its replica is now known with another folder.
  case impostorDismissed
  /// A write was refused because there is too little space for it.
  case refusedForRoom
  /// A shard's data was not copied because there is too little space for it.
  case errandPutOffForRoom
  /// The disk was full when a snapshot was written.
  case snapshotWithoutRoom
  /// The older snapshot was deleted because the folder grew too large.
  case olderSnapshotDropped
  /// A leader's sections arrived faster than they were written.
  case sectionRepliesHeld
  case handedOverForRoom
  /// A damaged file was found.
  case damageFound
  /// The damaged files are no longer needed.
  case damageRepaired
  /// For the first time at this index, the state was found to be equal to that of a quorum.
  case statesAgreed
  /// The state was found to differ from that of another replica.
  case statesDiffered
  /// A leader knew that this replica's disk had lost something.
  case toldOfDoubt
  /// A leader contradicted entries that this replica knew to be committed.
  case contradicted
  case beganFromCopies
  /// The controllers were asked before a group continued from copies.
  case askedBeforeResuming
  /// A leader whose group may have forgotten something asked what it must not serve.
  case askedWhatToServe
  /// A new replica asked to replace the one that had lost its folder.
  case replacedItself
  /// The last entry of a command in parts was proposed.
  case proposedInParts
  /// Leadership ended before all parts of a command were proposed.
  case partsAbandoned
  /// Entries were read for a follower.
  case sentFromDisk
  /// Entries were read because this replica had not applied them.
  case appliedFromDisk
  /// A write waited until memory was freed.
  case awaitedMemory
  /// A follower left a read to its leader that it had begun to answer itself.
  case followerReadDeclined
}
