import KVBasics
import KVPorts

/// All work of a node that waits for memory: decides what begins, what a cache must evict for the
/// rest, and what has waited for too long. Sizes are bytes, and times monotonic nanoseconds.
struct MemoryQueue: Sendable {
  /// What is under way that will free memory.
  struct Relief: Sendable {
    /// A cache is evicting for the work that waits.
    var isEvicting = false
    /// While a snapshot or comparison keeps old values: how long that may take.
    var retentionTimeout: UInt64?
  }

  private struct Entry: Sendable {
    let progress: UInt64
    let arrivedAt: UInt64
    var stalledSince: UInt64
  }

  /// How long most work waits while nothing frees memory.
  static let timeout = 4_000 * nanosecondsPerMillisecond
  /// How long work that fits leaves the memory to waiting work of a higher priority.
  static let yieldTime = 500 * nanosecondsPerMillisecond

  private var entries: [Reservation.Key: Entry] = [:]
  private(set) var verdicts = MemoryVerdicts()
  /// How much must be freed for the work that waits.
  private(set) var lackingBytes = 0

  var isEmpty: Bool { entries.isEmpty }

  func contains(_ key: Reservation.Key) -> Bool { entries[key] != nil }

  /// For how long nothing has happened for a reservation; 0 if there is none.
  func stallTime(of key: Reservation.Key, now: UInt64) -> UInt64 {
    entries[key].map { now - min(now, $0.stalledSince) } ?? 0
  }

  /// Decides about all work that waits now, and forgets the rest.
  /// - Parameters:
  ///   - wanted: each owner's reservations in their order.
  ///   - lacking: how much more memory work would need if it were alone; not positive if it fits.
  mutating func serve(
    _ wanted: [Reservation], _ relief: Relief, now: UInt64,
    lacking: (Reservation.Owner, _ lasting: Int, _ peak: Int) -> Int
  ) {
    let before = entries
    (entries, verdicts, lackingBytes) = ([:], [:], 0)
    // What the reservations before the present one take, or wait for.
    var (granted, awaited) = (0, 0)
    for owner in Reservation.Owner.allCases {
      var most = 0
      for reservation in wanted where reservation.key.owner == owner {
        var entry =
          before[reservation.key]
          ?? Entry(progress: reservation.progress, arrivedAt: now, stalledSince: now)
        if entry.progress != reservation.progress || owner.isHelped(by: relief) {
          entry = Entry(
            progress: reservation.progress, arrivedAt: entry.arrivedAt, stalledSince: now)
        }
        defer { entries[reservation.key] = entry }
        var (short, taken) = (0, 0)
        switch reservation.need {
        case .more(let bytes): short = bytes
        case .bytes(let lasting, let peak):
          (short, taken) = (lacking(owner, lasting, peak) + granted, peak)
          if short + (now < entry.arrivedAt + Self.yieldTime ? awaited : 0) <= 0 {
            (verdicts[reservation.key], entry.stalledSince) = (.granted, now)
            granted += peak
            continue
          }
        }
        most = max(most, short)
        if let timeout = owner.timeout(relief), now >= entry.stalledSince + timeout {
          verdicts[reservation.key] = owner.verdictAtTimeout
        } else {
          awaited += taken
        }
      }
      // The account leaves a margin for reads of the log, which cannot empty a small cache.
      if owner != .logReads { lackingBytes += most }
    }
  }
}

extension Reservation.Owner {
  /// How long work waits without progress, in nanoseconds; `nil`: its owner decides.
  func timeout(_ relief: MemoryQueue.Relief) -> UInt64? {
    switch self {
    // The evictions or deletes that would make room may need the follower that the read is for.
    case .logReads: 1_000 * nanosecondsPerMillisecond
    // After a second its coordinator would send it again.
    case .transaction: 800 * nanosecondsPerMillisecond
    case .scriptBatch, .longCommand, .largeScript, .largeRequest: MemoryQueue.timeout
    case .follower: nil
    case .writes: relief.retentionTimeout ?? MemoryQueue.timeout
    }
  }

  /// Whether the timeout begins again.
  func isHelped(by relief: MemoryQueue.Relief) -> Bool {
    switch self {
    case .logReads: relief.retentionTimeout != nil
    case .scriptBatch, .longCommand, .largeScript, .largeRequest: relief.isEvicting
    case .transaction, .follower, .writes: false
    }
  }

  /// Scripts may need less than they have reserved, and a group cannot go on without its log.
  var verdictAtTimeout: MemoryVerdict {
    switch self {
    case .logReads, .scriptBatch, .largeScript: .forced
    case .transaction, .longCommand, .largeRequest, .follower, .writes: .refused
    }
  }
}
