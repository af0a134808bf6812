import KVBasics

/// Decides when the loop compacts the keys, and for how long. Sizes are bytes, and times monotonic
/// nanoseconds.
///
/// A round visits all keys, and most slabs only become empty near its end. So rounds begin when
/// they can free a part of the memory that is worth the visit.
struct CompactionSchedule: Sendable {
  /// What a measurement of the process has found.
  struct Facts: Sendable {
    /// The slabs that compaction can free, and all memory of the keys.
    var sparse = 0
    var resident = 0
    /// How close the process is to its limit, of which `limit` is the size.
    var urgency = MemoryUrgency.none
    var limit = 0
  }

  /// The shortest step that is worth a turn, and the longest that clients should wait for.
  private static let stepMin: UInt64 = 200_000
  private static let stepMax = 4 * nanosecondsPerMillisecond
  /// A copy of the state that blocks for so long is that of a snapshot, a backup or a slow reader.
  private static let blockedMax = 200 * nanosecondsPerMillisecond
  private static let retryAfterBlock = 500 * nanosecondsPerMillisecond
  private static let retryAfterFailure = 30_000 * nanosecondsPerMillisecond
  /// With plenty of memory, holes get so much time to be filled by new keys.
  private static let patience = 5_000 * nanosecondsPerMillisecond

  private var facts = Facts()
  private(set) var isRunning = false
  private var sparseSince: UInt64?
  /// The end of the last step, or the beginning of the first round.
  private var steppedAt: UInt64 = 0
  private var blockedSince: UInt64?
  /// The sparse slabs that could not be emptied, and when they are tried again.
  private var stuck = 0
  private var retryAt: UInt64 = 0

  private var isWorthwhile: Bool {
    let least =
      switch facts.urgency {
      case .none: max(2 << 20, facts.resident / 16)
      case .nearLimit: max(1 << 20, facts.limit / 64)
      case .awaited: max(256 << 10, facts.limit / 1_024)
      }
    return facts.sparse - stuck >= least
  }

  /// For each nanosecond of compaction, the loop has so many for its other work.
  private var pauseFactor: UInt64 { facts.urgency == .none ? 9 : 1 }

  private var isBlockedForLong: Bool {
    blockedSince.map { steppedAt >= $0 + Self.blockedMax } ?? false
  }

  /// The memory that the present rounds are expected to free.
  var expectedBytes: Int { isRunning && !isBlockedForLong ? max(0, facts.sparse - stuck) : 0 }

  /// When the next step is due; `UInt64.max` if none is.
  var nextStep: UInt64 {
    guard isRunning else { return .max }
    if isBlockedForLong { return steppedAt + Self.retryAfterBlock }
    let isHurried = facts.urgency == .awaited && blockedSince == nil
    return steppedAt + (isHurried ? 0 : Self.stepMin * pauseFactor)
  }

  /// How long a step may take that begins now.
  func stepDuration(at now: UInt64) -> UInt64 {
    min(Self.stepMax, max(Self.stepMin, (now - min(now, steppedAt)) / pauseFactor))
  }

  mutating func measured(_ facts: Facts, now: UInt64) {
    self.facts = facts
    stuck = now >= retryAt ? 0 : min(stuck, facts.sparse)
    sparseSince = isWorthwhile ? sparseSince ?? now : nil
    guard !isRunning, let sparseSince else { return }
    isRunning = facts.urgency != .none || now >= sparseSince + Self.patience
    steppedAt = now
  }

  mutating func noteStep(isBlocked: Bool, now: UInt64) {
    steppedAt = now
    blockedSince = isBlocked ? blockedSince ?? now : nil
    // The chosen slabs take no keys until the round ends, which only matters if memory is short.
    if isBlockedForLong, facts.urgency != .none { stop(retryingAt: now + Self.retryAfterBlock) }
  }

  /// - Parameters:
  ///   - sparse: the slabs that compaction could still free.
  ///   - hasFreed: whether the round has emptied any.
  mutating func noteEndOfRound(sparse: Int, hasFreed: Bool, now: UInt64) {
    (facts.sparse, steppedAt, blockedSince) = (sparse, now, nil)
    if !hasFreed { return stop(retryingAt: now + Self.retryAfterFailure) }
    if !isWorthwhile { (isRunning, sparseSince) = (false, nil) }
  }

  private mutating func stop(retryingAt time: UInt64) {
    (isRunning, blockedSince, stuck, retryAt) = (false, nil, facts.sparse, time)
  }
}

/// How much a process needs its free memory.
enum MemoryUrgency: Sendable {
  case none, nearLimit
  /// Clients wait for it.
  case awaited
}
