import KVBasics
import KVRaftMessages

/// The state that only a leader has. It is new after each election.
struct Leadership: Sendable {
  /// All other members, ascending by id.
  var peers: [Progress] = []
  /// The leader's first entry of its term.
  var termStart = LogIndex.zero
  /// The size of the proposals that are not committed yet, in bytes.
  var uncommittedBytes = 0
  /// Whether every voter granted the election. In that case no leader of an older term can commit
  /// anything, and earlier promises of voters in doubt no longer matter.
  var isUnanimous = false
  /// Set if the group continued from copies with this election.
  var copied: CopiedGroup?
  /// Whether the group must first find out what it may have forgotten: see
  /// ``Resumption/asksOthers``.
  var isResuming = false
  /// Whether the leader has elected itself alone, so that nothing may be sent before its disk has
  /// the election.
  var isHeld = false
  /// See ``RaftNode/pausesCommits``.
  var pausesCommits = false
  /// Whether something has happened that may require messages: a proposal, an acknowledgement or a
  /// read.
  var isDue = false
  /// The number of the latest round of messages that confirms the leadership.
  var round: UInt64 = 0
  /// Whether the newest round goes to all followers, and not only to those that answer first.
  var asksEveryone = true
  /// The first of the rounds that go to all followers.
  var firstRoundForAll: UInt64 = 0
  /// How long the rounds for reads have taken together since the last quick one, in nanoseconds.
  var slowRoundTime: UInt64 = 0
  /// When each round was sent that no quorum has answered yet; only needed for the lease.
  var roundTimes: [RoundTime] = []
  /// The node's tick at which the last round began.
  var roundTick: UInt64 = 0
  /// Until this time no other leader can have been elected, in monotonic nanoseconds.
  var leaseEnd: UInt64 = 0
  /// Until this tick the silence of followers has another reason than that they follow no more.
  var silentUntil: UInt64 = 0
  /// Reads that have arrived since the last round began.
  var waitingReads: [Read] = []
  /// Empty, with the memory of the last batch for the next waiting reads.
  var spareReads: [Read] = []
  /// Reads whose round is active, oldest first.
  var readBatches: [ReadBatch] = []
  var transfer: Transfer?
  var recentCommits = RecentCommits()
  /// Replicas that are not in the present membership. They are told once it is committed.
  var leaving: [ReplicaID] = []
  /// The lease becomes invalid once a replica was asked to start an election despite it.
  var mayLease = true
  /// The median of the voters' clocks, computed at most once per turn.
  var clockOfTurn: UInt64?

  func position(of replica: ReplicaID) -> Int? {
    for position in peers.indices where peers[position].id == replica { return position }
    return nil
  }

  struct RoundTime: Sendable {
    var round: UInt64
    /// The time at which the turn with this round began, in monotonic nanoseconds.
    var sentAt: UInt64
  }

  struct Read: Sendable {
    var context: UInt64
    /// The follower that asked; `nil`: the leader's own read.
    var from: ReplicaID?
  }

  struct ReadBatch: Sendable {
    var round: UInt64
    /// The time at which the turn with this round began, in monotonic nanoseconds.
    var sentAt: UInt64
    var index: LogIndex
    var reads: [Read]
  }

  struct Transfer: Sendable {
    var target: ReplicaID
    var endTick: UInt64
    /// When the target was last asked to start an election.
    var askedTick: UInt64?
  }
}
