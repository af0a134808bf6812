import KVBasics
import KVPorts
import KVServices
import KVShardMap

/// The change to another leader: a transfer of leadership, a node that is about to stop, and the
/// requests that wait in the meantime. Times are monotonic nanoseconds.
struct Succession: Sendable {
  /// A transfer of leadership, and the operator who waits for it.
  struct Transfer: Sendable {
    /// `nil`: the replica with the longest log.
    var target: ReplicaID?
    /// The operator who requested the transfer.
    var requester: Requester?
    /// When it was requested.
    var since: UInt64
    var hasBegun = false

    /// Whether to begin although requests are active. Reads can be repeated at the next leader, but
    /// the outcome of writes in the log would be unknown, so these get more time.
    func isOverdue(hasProposals: Bool, now: UInt64) -> Bool {
      now >= since + (hasProposals ? proposalPause : quietPause)
    }
  }

  /// A request that arrived during a transfer of leadership.
  struct HeldRequest: Sendable {
    var requester: Requester
    var request: ServiceRequest
  }

  /// How long active requests may take before leadership is transferred anyway.
  private static let quietPause = 500 * nanosecondsPerMillisecond
  private static let proposalPause = 1_000 * nanosecondsPerMillisecond
  /// The least time that other nodes get to close their connections before this one stops.
  private static let noticePause = 250 * nanosecondsPerMillisecond
  /// The least time before the end of a stop in which locks can only become fewer.
  private static let unlockPause = 400 * nanosecondsPerMillisecond
  /// How much longer a stop may take for the writes of this node's own clients. Docker and our
  /// units for systemd kill a process after 10 s.
  private static let lastWritesPause = 5_500 * nanosecondsPerMillisecond
  /// How long a request waits until the next leader is known.
  private static let holdPause = 1_000 * nanosecondsPerMillisecond

  private(set) var transfer: Transfer?
  private(set) var held: [HeldRequest] = []
  private var holdDeadline: UInt64 = 0
  /// The replica to which leadership was last transferred.
  private var successor: ReplicaID?
  /// Set when this node was asked to stop: until when it waits for active requests.
  private(set) var drainDeadline: UInt64?
  /// Set when other nodes were told of the stop: until when it waits for them to leave.
  private(set) var noticeDeadline: UInt64?

  /// Whether this node, since it was asked to stop, has had a moment without work of its own.
  private var hasBeenIdle = false

  var hasAnnouncedStop: Bool { noticeDeadline != nil }

  /// Whether this node was asked to stop.
  var isDraining: Bool { drainDeadline != nil }

  /// Whether this replica should give up leadership.
  var isWanted: Bool { transfer != nil || isDraining }

  mutating func begin(to target: ReplicaID?, for requester: Requester?, now: UInt64) {
    transfer = Transfer(target: target, requester: requester, since: now)
  }

  /// Raft has begun the transfer.
  mutating func noteBegun() { transfer?.hasBegun = true }

  mutating func end() { transfer = nil }

  mutating func drain(until deadline: UInt64) { drainDeadline = drainDeadline ?? deadline }

  mutating func noteIdle() { hasBeenIdle = true }

  /// The requests of this node's own clients may be coordinated elsewhere and need locks here, or
  /// wait behind others that do. So locks are refused only after them.
  func refusesLocks(now: UInt64) -> Bool {
    drainDeadline.map { hasBeenIdle || now + Self.unlockPause >= $0 } ?? false
  }

  /// Whether there is time for the answers to writes, which may hold popped elements.
  func awaitsLastWrites(now: UInt64) -> Bool {
    drainDeadline.map { now < $0 + Self.lastWritesPause } ?? false
  }

  mutating func announceStop(now: UInt64) {
    noticeDeadline = max(drainDeadline ?? now, now + Self.noticePause)
  }

  /// This leader transfers leadership to another replica.
  mutating func noteTransferring(now: UInt64) { holdDeadline = now + Self.holdPause }

  mutating func note(target: ReplicaID?) { successor = target ?? successor }

  /// Whether to keep waiting for the next leader.
  func awaitsLeader(now: UInt64) -> Bool { now < holdDeadline }

  /// The probable next leader, before it is known.
  func likelyLeader(now: UInt64) -> ReplicaID? { awaitsLeader(now: now) ? successor : nil }

  mutating func hold(_ request: HeldRequest) { held.append(request) }

  /// Returns the waiting requests in the order in which they arrived.
  mutating func release() -> [HeldRequest] {
    defer { held = [] }
    return held
  }
}
