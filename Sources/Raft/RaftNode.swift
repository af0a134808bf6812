import KVBasics
import KVRaftMessages

/// Consensus of one replica of one group: a value that receives messages, ticks and proposals, and
/// returns ``Ready``s. It uses no clock, file or socket (Ongaro and Ousterhout 2014; thesis 2014).
package struct RaftNode: Sendable {
  package let id: ReplicaID
  let settings: RaftSettings
  /// Lowers the limits for entries that are kept and sent, in bytes. The shell sets this.
  package var bufferBytesMax = Int.max
  /// See ``AppendReply/hasListeners``. The shell sets this.
  package var hasListeners = false
  private let anchor = Anchor()
  var generator: SeededGenerator

  var log: Log
  /// Entries that were read from the disk, by the replica that needs them.
  var loaded: [ReplicaID: LoadedEntries] = [:]
  var memberships: MembershipHistory
  /// The term and vote of this replica.
  package internal(set) var hardState: HardState
  /// Whether this replica still has everything that it promised.
  package internal(set) var trust: Trust
  package var resumption = Resumption()
  var room = OwnRoom()

  var standing = Standing.follower
  /// The leader of this term, if known.
  package internal(set) var leader: ReplicaID?
  /// The last known leader and its term.
  var lastLeader = (term: Term.zero, id: ReplicaID(rawValue: 0))
  package internal(set) var commitIndex: LogIndex
  var handed: Handed
  /// Everything up to this index is in this replica's own journal and synced.
  var durable: LogIndex
  var snapshots = Snapshots()
  /// The index of a committed membership without this replica, once a leader has reported it.
  var removedAt: LogIndex?

  var now = Moment(monotonic: 0, wall: 0)
  var pace = PacedClock()
  var ticks: UInt64 = 0
  var timers: Timers

  var ballot = Ballot()
  var following = Following()
  var followerReads: FollowerReads
  var leadership = Leadership()
  /// The beginning of the next ``takeReady(applying:)``.
  var upcoming = Ready()

  enum Standing: Sendable {
    case follower, preCandidate, candidate, leader
  }

  /// What was handed out to be made durable or to be applied.
  struct Handed: Sendable {
    var hardState: HardState
    var trust: Trust
    /// Whether a doubt was settled and this is not known to be durable yet.
    var isSettling = false
    /// The last committed entry, and the last entry to append, that were handed out.
    var commit: LogIndex
    var entries: LogIndex
    /// The stamp of the entry at `commit`, which may not be in memory.
    var stamp: UInt64
    var unsynced: [Handout] = []
    /// The last entry that can be read from the journal. A snapshot may make later ones durable.
    var synced: LogIndex
  }

  /// Snapshots of the state, as far as Raft must know them.
  struct Snapshots: Sendable {
    /// This replica's newest durable snapshot.
    var own: SnapshotMetadata?
    /// The snapshot that a leader is sending.
    var incoming: IncomingSnapshot?
    /// Up to this entry, only followers that are far behind can need the log.
    var unneeded = LogIndex.zero
  }

  /// Timers, in ticks.
  struct Timers: Sendable {
    /// The time since the last message of the leader or the beginning of an election, and the
    /// timeout.
    var elapsed = 0
    var timeout: Int
    /// The time since the last message of any leader, or since the start, because there may have
    /// been one just before it.
    var sinceLeader = 0
    /// Whether a leader was heard in this turn, whose ticks are from the time before.
    var isLeaderHeard = false
    /// For how long entries have waited for this replica's disk without progress.
    var diskWait = 0
  }

  /// The free space on this replica's disk.
  struct OwnRoom: Sendable {
    var hasSome = true
    /// The tick since which there is too little.
    var lacksSince: UInt64 = 0
    var isRefusingAppends = false
    var isLost = false
  }

  /// Whether this replica's disk has enough free space, which leaders are told. The shell sets
  /// this.
  package var hasRoom: Bool {
    get { room.hasSome }
    set {
      if room.hasSome, !newValue { room.lacksSince = ticks }
      room.hasSome = newValue
    }
  }

  /// Whether the disk is so full that this replica accepts no entries and proposes nothing. The
  /// shell sets this.
  package var isRefusingAppends: Bool {
    get { room.isRefusingAppends }
    set { room.isRefusingAppends = newValue }
  }

  /// Whether nothing can become durable any more. Then this replica does not stand for election. If
  /// it leads, it continues to serve reads until another replica takes over. The shell sets this,
  /// and ``isRefusingAppends`` with it.
  package var hasLostDisk: Bool {
    get { room.isLost }
    set { room.isLost = newValue }
  }

  /// Entries that were handed out in one ready and are not known to be durable yet.
  struct Handout: Sendable {
    /// The last of these entries, which identifies them in ``persisted(_:)``.
    let last: EntryID
    /// Everything up to this index is durable once the entries are: less than `last` if the log was
    /// truncated in the meantime.
    var upTo: LogIndex
    /// Whether their sync also makes it durable that a doubt was settled.
    var settles: Bool
  }

  /// The answers in an election of this replica.
  struct Ballot: Sendable {
    var grants: [Grant] = []
    var refused: [ReplicaID] = []

    struct Grant: Sendable {
      var voter: ReplicaID
      var trust: TrustReport
      var isDamaged = false
    }

    func isGranted(by voter: ReplicaID) -> Bool { grants.contains { $0.voter == voter } }

    /// Whether a voter granted its vote and is not known to lack data.
    func isWhole(_ voter: ReplicaID) -> Bool {
      grants.contains { $0.voter == voter && !$0.isDamaged }
    }
  }

  /// What a follower knows about its leader's log in this term.
  struct Following: Sendable {
    /// Up to this index the log is equal to the leader's.
    var verified = LogIndex.zero
    /// An acknowledgement that waits for the sync of this ready; a later one replaces it.
    var reply: AppendReply?
    /// Whether the leader must still be told that everything verified is durable.
    var owesReply = false
    /// The last round that was answered at once.
    var round: UInt64 = 0
  }

  /// Creates a replica from the content of its disk.
  /// - Parameters:
  ///   - membership: the initial membership of the group, in force while neither a snapshot nor an
  ///     entry contains another.
  ///   - seed: for the election timeouts; replicas of a group should have different ones.
  package init(
    id: ReplicaID, settings: RaftSettings, membership: Membership, restored: RestoredState,
    seed: UInt64
  ) {
    self.id = id
    self.settings = settings
    generator = SeededGenerator(seed: seed)
    timers = Timers(timeout: generator.next(in: settings.electionTicks))
    followerReads = FollowerReads(nextQuestion: generator.next())
    log = Log(restored)
    snapshots.own = restored.snapshot
    let start = restored.snapshot?.last.index ?? .zero
    memberships = MembershipHistory(
      restored.snapshot?.membership ?? membership,
      at: restored.snapshot?.membershipIndex ?? .zero
    )
    hardState = restored.hardState
    if log.last.term > hardState.term { hardState = HardState(term: log.last.term) }
    trust = restored.trust
    handed = Handed(
      hardState: restored.hardState, trust: restored.trust, commit: start, entries: log.last.index,
      stamp: restored.snapshot?.stamp ?? 0, synced: log.last.index)
    invariant(
      restored.trust.cause == nil || restored.trust.doubts > 0,
      "\(id) is in doubt without a number of doubts")
    commitIndex = settings.bugs.contains(.logCommittedAtRestart) ? log.last.index : start
    durable = log.last.index
    let stored =
      settings.bugs.contains(.storedMembershipsForgotten) ? [] : restored.storedMemberships
    for entry in stored + restored.entries
    where entry.kind == .membership && entry.index > start && log.contains(entry.id) {
      if let change = try? Membership(encoded: entry.payload) {
        memberships.append(change, at: entry.index)
      }
    }
    log.compact(
      upTo: log.cut(
        behind: start, entriesMax: settings.retainedEntries, bytesMax: settings.retainedBytesMax)
    )
  }

  /// Begins a turn with the present time. Read the clocks after all messages and reads of the turn
  /// were received, because leases are checked against this time.
  package mutating func setTime(_ now: Moment) {
    pace.turnBefore = self.now.monotonic
    self.now = now
    timers.isLeaderHeard = false
    leadership.clockOfTurn = nil
  }

  /// One tick has passed. Call this after the turn's messages, so that a process that was stopped
  /// handles its messages before its timers expire.
  package mutating func tick() {
    ticks += 1
    timers.diskWait = awaitsDisk ? timers.diskWait + 1 : 0
    if standing == .leader {
      tickLeader()
      return
    }
    tickFollowerReads()
    // The ticks of a turn are from the time before it. So a leader that was heard in this turn has
    // not been silent during them, however long this process was stopped.
    if timers.isLeaderHeard { return }
    timers.elapsed += 1
    timers.sinceLeader += 1
    if timers.elapsed >= timers.timeout { campaign() }
  }

  /// Handles a message of another replica. Invalid messages and those for other replicas are
  /// ignored; old, repeated and reordered messages do no harm.
  package mutating func step(_ message: Message) {
    guard message.to == id, message.from != id, message.term.rawValue <= raftNumberMax else {
      return
    }
    if case .removed(let index) = message.body { return handleRemoved(at: index) }
    if standing == .leader, answerRemoved(message) { return }
    // Replies count only from members. Requests are accepted from all replicas, because this
    // replica's membership may be the outdated one (Raft §6).
    if message.body.isReply, !membership.includes(message.from) { return }
    if message.term > term {
      guard enter(message) else { return }
    } else if message.term < term {
      answerStale(message)
      return
    }
    switch message.body {
    case .voteRequest(let request): handle(request, message)
    case .voteReply(let reply): handle(reply, message)
    case .append(let request): handle(request, from: message.from)
    case .appendReply(let reply): handle(reply, from: message.from)
    case .snapshot(let chunk): handle(chunk, from: message.from)
    case .snapshotReply(let reply): handle(reply, from: message.from)
    case .readIndex(let context): handleReadIndex(context, from: message.from)
    case .readIndexReply(let context, let index, let clock):
      handleReadIndexReply(context, index: index, clock: clock, from: message.from)
    case .timeoutNow: handleTimeoutNow(from: message.from)
    case .removed: break
    }
  }

  /// Handles the term of a message with a higher term.
  /// - Returns: whether to handle the rest of the message.
  private mutating func enter(_ message: Message) -> Bool {
    switch message.body {
    case .voteRequest(let request):
      // An active leader is not replaced by a replica that cannot hear it (thesis §4.2.3).
      if hearsLeader, !request.isTransfer { return false }
      if !request.isPreVote { becomeFollower(term: message.term, leader: nil) }
    case .voteReply(let reply) where reply.isPreVote && reply.isGranted:
      return message.term == term.next
    case .append, .snapshot: becomeFollower(term: message.term, leader: message.from)
    default:
      if settings.bugs.contains(.higherTermsIgnored) { return false }
      becomeFollower(term: message.term, leader: nil)
    }
    return true
  }

  /// Tells the sender of an outdated request the present term; outdated replies are ignored.
  private mutating func answerStale(_ message: Message) {
    switch message.body {
    case .voteRequest(let request):
      send(.voteReply(answer(to: request, isGranted: false)), to: message.from)
    case .append, .snapshot:
      send(
        .appendReply(
          AppendReply(outcome: .heard, round: 0, wall: now.wall, trust: durableTrust)),
        to: message.from)
    case .voteReply(let reply) where settings.bugs.contains(.oldVotesCounted):
      handle(reply, message)
    default: break
    }
  }

  mutating func send(_ body: Message.Body, to: ReplicaID) {
    upcoming.messages.append(Message(from: id, to: to, term: term, body: body))
  }

  /// Sends a message once everything that this ready hands out is durable.
  mutating func sendAfterSync(_ body: Message.Body, to: ReplicaID) {
    let message = Message(from: id, to: to, term: term, body: body)
    if settings.bugs.contains(.replyBeforeDisk) {
      upcoming.messages.append(message)
    } else {
      upcoming.messagesAfterSync.append(message)
    }
  }

  /// Everything handed out up to the ready whose last entry is `last` is durable.
  package mutating func persisted(_ last: EntryID) {
    guard let position = handed.unsynced.firstIndex(where: { $0.last == last }) else { return }
    handed.synced = max(handed.synced, handed.unsynced[position].upTo)
    if handed.unsynced[position].upTo > durable {
      durable = handed.unsynced[position].upTo
      timers.diskWait = 0
    }
    if handed.unsynced[position].settles { handed.isSettling = false }
    handed.unsynced.removeFirst(position + 1)
    if standing == .leader {
      if durable >= leadership.termStart { leadership.isHeld = false }
      advanceCommit()
    } else {
      payOwedReply()
    }
  }

  /// The log changes from `index` on. Entries that are still on their way to the disk only count
  /// before `index`, even if the same ones are added again later.
  mutating func forgetHandouts(from index: LogIndex) {
    loaded = [:]
    durable = min(durable, index.previous)
    handed.synced = min(handed.synced, index.previous)
    handed.entries = min(handed.entries, index.previous)
    for position in handed.unsynced.indices {
      handed.unsynced[position].upTo = min(handed.unsynced[position].upTo, index.previous)
    }
  }

  /// Commits everything up to `index`, or to the end of the log.
  mutating func commit(upTo index: LogIndex) {
    let target = min(index, log.last.index)
    guard target > commitIndex else { return }
    if standing == .leader {
      leadership.uncommittedBytes -= log.bytes(after: commitIndex, through: target)
    }
    commitIndex = target
    guard standing == .leader else { return }
    settleOwnTrust()
    settleMembership()
  }
}

extension Message.Body {
  /// Whether this kind of message answers another one.
  package var isReply: Bool {
    switch self {
    case .voteReply, .appendReply, .snapshotReply, .readIndexReply: true
    case .voteRequest, .append, .snapshot, .readIndex, .timeoutNow, .removed: false
    }
  }
}
