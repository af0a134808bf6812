import KVBasics
import KVRaftMessages

/// What a leader knows about another replica's log, and which messages are on their way.
struct Progress: Sendable {
  enum Phase: String, Sendable {
    /// It is unknown up to where the logs are equal, so only one AppendEntries is sent at a time.
    case probe
    /// The follower is up to date, so AppendEntries are sent without waiting for replies.
    case replicate
    /// The follower needs compacted entries, so it gets a snapshot.
    case snapshot
  }

  let id: ReplicaID
  var phase = Phase.probe
  /// Everything up to this index is durable at the follower and equal to this log. Within a term it
  /// only decreases if the follower's disk has lost something.
  var match = LogIndex.zero
  /// The next entry to send; always above `match`.
  var next: LogIndex
  /// Whether a probe is on its way.
  var isProbing = false
  /// AppendEntries on their way in the phase `replicate`, oldest first.
  var inFlight: [InFlight] = []
  var bytesInFlight = 0
  /// The highest commit index that was sent.
  var commitSent = LogIndex.zero
  /// Whether it must hear of commits at once, and not with the next tick.
  var hasListeners = false
  /// The node's ticks at the last message from the follower and to it.
  var heardTick: UInt64
  var sentTick: UInt64
  /// The next message from this tick on tells the group's clock.
  var nextClockTick: UInt64 = 0
  /// Whether a message must be sent even without entries.
  var isHeartbeatDue = false
  /// The last round that was sent to the follower, and the last one that it answered.
  var roundSent: UInt64 = 0
  var roundAnswered: UInt64 = 0
  /// The last round that it answered with a promise long enough for a lease.
  var roundPromised: UInt64 = 0
  /// Whether it was among the first to answer the last round that went to all followers.
  var isNear = false
  var clock: ReportedClock?
  /// Its latest report about its disk.
  var trust = TrustReport.sound
  /// Its number of doubts when it voted for this leader, if all voters did.
  var votedDoubts: UInt64?
  /// Set when the follower reported less data than it had acknowledged, or fewer doubts. A late
  /// message may have the same content.
  var suspicion: Suspicion?
  /// The entry that settles its doubt, created after the leader heard of the doubt.
  var settlesAt: LogIndex?
  var hasRoom = true
  /// When it last reported enough free space.
  var roomTick: UInt64 = 0
  var sending: SnapshotSending?
  /// Set from the beginning of a snapshot until the follower has nearly all of the log after it:
  /// the tick at which it counts as stuck, unless it makes progress before.
  var catchUpEnd: UInt64?
  var backlog = FollowerBacklog()

  struct Suspicion: Sendable {
    /// An answer to this round or a later one was sent after the suspicious message.
    var round: UInt64
    /// What the follower had acknowledged at that time.
    var match: LogIndex
  }

  struct InFlight: Sendable {
    var last: LogIndex
    var bytes: Int
  }

  init(id: ReplicaID, next: LogIndex, tick: UInt64) {
    self.id = id
    self.next = next
    heardTick = tick
    sentTick = tick
  }

  /// Whether the follower counts for a quorum: it is not in doubt, or all voters elected this
  /// leader and it has lost nothing since.
  func counts(saying report: TrustReport) -> Bool {
    !report.isInDoubt || report.doubts == votedDoubts
  }

  func mayBeSent(_ settings: RaftSettings, bytesMax: Int) -> Bool {
    inFlight.count < settings.appendsInFlightMax && bytesInFlight < bytesMax
  }

  mutating func sent(upTo last: LogIndex, bytes: Int) {
    inFlight.append(InFlight(last: last, bytes: bytes))
    bytesInFlight += bytes
    next = last.next
  }

  /// Notes that everything up to `index` is there. Late replies have no effect.
  /// - Returns: whether `match` has increased.
  @discardableResult
  mutating func acknowledge(_ index: LogIndex) -> Bool {
    var freed = 0
    while freed < inFlight.count, inFlight[freed].last <= index {
      bytesInFlight -= inFlight[freed].bytes
      freed += 1
    }
    inFlight.removeFirst(freed)
    guard index > match else { return false }
    match = index
    next = max(next, index.next)
    return true
  }

  mutating func become(_ phase: Phase, next: LogIndex) {
    self.phase = phase
    self.next = max(next, match.next)
    isProbing = false
    inFlight.removeAll(keepingCapacity: true)
    bytesInFlight = 0
    sending = nil
  }
}

/// A snapshot on its way to a follower. The shell reads one section at a time, so they leave in
/// their order.
struct SnapshotSending: Sendable {
  /// The most sections on their way, which fill a link with a long round trip.
  private static let windowMax = 4

  var metadata: SnapshotMetadata
  /// The next section that the follower needs.
  private(set) var section = 0
  /// The next section to send.
  private(set) var next = 0
  /// How many sections may be on their way. It grows while answers come in time, so a slow link
  /// gets one section at a time.
  private var window = 1
  /// Whether the shell was asked for ``next``.
  private var isRequested = false
  /// Known once the last section was provided.
  private(set) var sectionCount: Int?
  /// Whether the follower has all sections, and is restoring its state machine.
  private(set) var isComplete = false
  private(set) var askedTick: UInt64
  /// After this many ticks without an answer the section is requested again; doubles each time.
  private(set) var retryTicks: UInt64

  init(metadata: SnapshotMetadata, askedTick: UInt64, retryTicks: UInt64) {
    (self.metadata, self.askedTick, self.retryTicks) = (metadata, askedTick, retryTicks)
  }

  /// Whether ``next`` must be requested from the shell.
  var isDue: Bool {
    !isRequested && !isComplete && next < min(section + window, sectionCount ?? .max)
  }

  /// Whether the shell has provided the section that the follower needs.
  var wasGiven: Bool { next > section }

  mutating func noteRequest(tick: UInt64) { (isRequested, askedTick) = (true, tick) }

  mutating func noteSent(isLast: Bool) {
    (next, isRequested) = (next + 1, false)
    if isLast { sectionCount = next }
  }

  /// The follower has all sections before this one.
  mutating func advance(to section: Int, tick: UInt64, retryTicks: UInt64) {
    if self.retryTicks == retryTicks { window = min(window + 1, Self.windowMax) }
    if section > next { (next, isRequested) = (section, false) }
    (self.section, askedTick, self.retryTicks) = (section, tick, retryTicks)
  }

  mutating func complete(sectionCount: Int) {
    (section, next, isComplete) = (sectionCount - 1, sectionCount, true)
  }

  /// Sends everything from this section on again.
  mutating func goBack(to section: Int, tick: UInt64, retryTicks: UInt64) {
    (self.section, next, window, isRequested, isComplete) = (section, section, 1, false, false)
    (askedTick, self.retryTicks) = (tick, retryTicks)
  }
}
