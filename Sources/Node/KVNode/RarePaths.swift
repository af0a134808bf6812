/// Rarely used paths through the code of a node, in which bugs tend to hide. The effects of a turn
/// name those that it took, so that a simulation can list the ones that no run has tried.
package struct RarePaths: OptionSet, Sendable {
  package let rawValue: UInt64
  package init(rawValue: UInt64) { self.rawValue = rawValue }

  /// The names, in the order of the bits.
  package static let names = [
    // The log.
    "logTruncated", "conflictSkippedEntries", "membershipApplied", "steppedDown", "toldToCampaign",
    "toldRemoved", "ticksSkipped",
    // Clients.
    "readsDropped", "readsAbandoned", "proposalsAbandoned", "proposalOverwritten",
    "proposalDecidedAnew", "overloaded", "sessionExpired", "shardNotReady", "writeAnsweredAgain",
    // Snapshots.
    "snapshotInstalled", "snapshotOvertaken", "ownSnapshotAbandoned", "receivedSnapshotAbandoned",
    "receivedSnapshotRestarted", "sectionSent", "sectionGone", "sectionOfOldSnapshot",
    // Background requests and non-members.
    "errandFailed", "errandOutlivedLeadership", "helloRefused", "helloExpired", "frameDamaged",
    "goodbyeReceived",
    // Reads.
    "readsUnderLease", "readsOnFollower",
    // Members.
    "impostorDismissed",
    // Full disks.
    "refusedForRoom", "errandPutOffForRoom",
    "snapshotWithoutRoom", "olderSnapshotDropped", "sectionRepliesHeld", "handedOverForRoom",
    "damageFound", "damageRepaired",
    // Comparisons of states.
    "statesAgreed", "statesDiffered",
    // Restored folders.
    "toldOfDoubt", "contradicted", "beganFromCopies", "askedBeforeResuming", "askedWhatToServe",
    "replacedItself",
    // Long commands.
    "proposedInParts", "partsAbandoned",
    // Entries that are only on the disk.
    "sentFromDisk", "appliedFromDisk",
    // Memory.
    "awaitedMemory",
  ]

  private static func bit(_ position: Int) -> RarePaths { RarePaths(rawValue: 1 << position) }

  /// Entries in the journal were replaced by another leader's.
  static let logTruncated = bit(0)
  /// A follower's hint saved more than one step back.
  static let conflictSkippedEntries = bit(1)
  static let membershipApplied = bit(2)
  static let steppedDown = bit(3)
  static let toldToCampaign = bit(4)
  static let toldRemoved = bit(5)
  /// The process stood still for longer than any timeout.
  static let ticksSkipped = bit(6)
  /// Raft dropped active reads.
  static let readsDropped = bit(7)
  /// Leadership ended before reads were confirmed.
  static let readsAbandoned = bit(8)
  static let proposalsAbandoned = bit(9)
  /// Another leader's entry was applied where a client waited for its own.
  static let proposalOverwritten = bit(10)
  static let proposalDecidedAnew = bit(11)
  static let overloaded = bit(12)
  static let sessionExpired = bit(13)
  static let shardNotReady = bit(14)
  /// A repeated write was answered without a proposal.
  static let writeAnsweredAgain = bit(15)
  static let snapshotInstalled = bit(16)
  /// The log caught up while a leader's snapshot was being written.
  static let snapshotOvertaken = bit(17)
  /// A leader's snapshot arrived while one of this replica was being written.
  static let ownSnapshotAbandoned = bit(18)
  static let receivedSnapshotAbandoned = bit(19)
  static let receivedSnapshotRestarted = bit(20)
  static let sectionSent = bit(21)
  /// A follower asked for a section of a deleted snapshot.
  static let sectionGone = bit(22)
  /// A newer snapshot was created while a section was being read.
  static let sectionOfOldSnapshot = bit(23)
  static let errandFailed = bit(24)
  static let errandOutlivedLeadership = bit(25)
  static let helloRefused = bit(26)
  static let helloExpired = bit(27)
  /// A connection was closed because of invalid bytes.
  static let frameDamaged = bit(28)
  static let goodbyeReceived = bit(29)
  static let readsUnderLease = bit(30)
  /// A leader told a replica at which index its reads are linearizable.
  static let readsOnFollower = bit(31)
  /// A connection was closed because its replica is now known with another folder.
  static let impostorDismissed = bit(32)
  /// A write was refused because there is too little space for it.
  static let refusedForRoom = bit(33)
  /// A shard's data was not copied because there is too little space for it.
  static let errandPutOffForRoom = bit(34)
  /// The disk was full when a snapshot was written.
  static let snapshotWithoutRoom = bit(35)
  /// The older snapshot was deleted because the folder grew too large.
  static let olderSnapshotDropped = bit(36)
  /// A leader's sections arrived faster than they were written.
  static let sectionRepliesHeld = bit(37)
  static let handedOverForRoom = bit(38)
  /// A damaged file was found.
  package static let damageFound = bit(39)
  /// The damaged files are no longer needed.
  static let damageRepaired = bit(40)
  /// For the first time at this index, the state was found to be equal to that of a quorum.
  static let statesAgreed = bit(41)
  /// The state was found to differ from that of another replica.
  package static let statesDiffered = bit(42)
  /// A leader knew that this replica's disk had lost something.
  static let toldOfDoubt = bit(43)
  /// A leader contradicted entries that this replica knew to be committed.
  package static let contradicted = bit(44)
  package static let beganFromCopies = bit(45)
  /// The controllers were asked before a group continued from copies.
  static let askedBeforeResuming = bit(46)
  /// A leader whose group may have forgotten something asked what it must not serve.
  static let askedWhatToServe = bit(47)
  /// A new replica asked to replace the one that had lost its folder.
  static let replacedItself = bit(48)
  /// The last entry of a command in parts was proposed.
  static let proposedInParts = bit(49)
  /// Leadership ended before all parts of a command were proposed.
  static let partsAbandoned = bit(50)
  /// Entries were read for a follower.
  static let sentFromDisk = bit(51)
  /// Entries were read because this replica had not applied them.
  static let appliedFromDisk = bit(52)
  /// A write waited until memory was freed.
  static let awaitedMemory = bit(53)
}
