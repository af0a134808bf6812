import KVBasics
import KVJournal
import KVRaftMessages
import Raft

/// Separates durable data from data that is not durable yet: the journal, the messages that wait
/// for it, and the snapshot that is being written.
///
/// At most one sync runs at a time. Whatever is appended in the meantime waits for the next one, so
/// a slow disk causes larger batches, not longer queues of syncs.
struct NodeDisk: Sendable {
  var journal: Journal
  /// The last entry that was given to the journal; the next sync makes it durable.
  private(set) var lastAppended: EntryID?
  /// Messages that wait for data in the journal that no sync includes yet.
  private(set) var waiting: [Message] = []
  private(set) var flight: Flight?
  private var nextSync: UInt64 = 1
  var writing = SnapshotWriting.none
  var snapshotSpace = SnapshotSpace()
  var quiet = Quiet()
  /// Sections of a leader's snapshot that were not passed on yet.
  var received: [SnapshotChunk] = []
  /// How many sections were passed on and not yet processed.
  var sectionsWaiting = 0
  /// The request for the leader's next section, which waits until fewer sections are queued.
  var heldReply: Message?
  /// After the disk had no space for a snapshot, none begins before this time, in monotonic
  /// nanoseconds.
  var retryAt: UInt64 = 0
  /// How often this happened in a row.
  var failures = 0
  /// Whether a spare segment is being created; and after one found no space, when the next may
  /// begin, in monotonic nanoseconds.
  var isMakingSpare = false
  var nextSpareAt: UInt64 = 0
  /// Whether files are being read back; and when the next pass begins, in monotonic nanoseconds.
  var isScrubbing = false
  var nextScrubAt: UInt64 = 0
  /// Damaged files that are still needed, in ascending order.
  var damaged: [String] = []
  /// Set when a leader's snapshot found no space: when it may be requested again.
  var receiveAgainAt: UInt64?
  /// The sections that followers wait for, by the part of the file that contains them.
  var ordered: [FileRead: [WantedSection]] = [:]
  /// The entries that Raft waits for, in the same way.
  var logReads: [FileRead: [LogRead]] = [:]
  var logReadQueue = LogReadQueue()

  /// A request for entries, and the term in which it was made.
  struct LogRead: Sendable {
    var wanted: WantedEntries
    var term: Term
  }

  /// An active sync, and what depends on it.
  struct Flight: Sendable {
    var number: UInt64
    /// When the sync was ordered, in monotonic nanoseconds.
    var since: UInt64
    var last: EntryID?
    var messages: [Message]
  }

  /// Since when almost nothing has been written. Entries that only advance the clock do not count.
  struct Quiet: Sendable {
    private static let slack: UInt64 = 64 << 10

    /// Monotonic nanoseconds.
    private(set) var since: UInt64 = 0
    private var bytes: UInt64 = 0

    /// Notes how many bytes the journal has after the last snapshot.
    mutating func note(bytes now: UInt64, at time: UInt64) {
      guard now < bytes || now > bytes + Self.slack else { return }
      bytes = now
      since = time
    }
  }

  /// The snapshot file that is being written.
  enum SnapshotWriting: Sendable {
    case none
    /// A snapshot of this replica's own state.
    case own(SnapshotMetadata)
    /// A leader's snapshot, and whether all its sections have arrived.
    case received(SnapshotMetadata, isComplete: Bool)
  }

  init(journal: Journal) { self.journal = journal }

  mutating func append(_ ready: Ready) {
    if ready.hardState != nil || !ready.entries.isEmpty || ready.trust != nil {
      journal.append(hardState: ready.hardState, entries: ready.entries, trust: ready.trust)
      if let last = ready.entries.last { lastAppended = last.id }
    }
  }

  /// The log now begins after a durable snapshot.
  mutating func resetLog(to last: EntryID) {
    journal.resetLog(to: last)
    lastAppended = nil
  }

  /// Whether a snapshot of this replica's own state is being written.
  var isWritingOwn: Bool {
    if case .own = writing { true } else { false }
  }

  /// No snapshot is being written any more, and no section waits for one.
  mutating func endWriting() {
    writing = .none
    snapshotSpace.underWay = nil
    sectionsWaiting = 0
    heldReply = nil
  }

  /// There is space again, so abandoned work can be tried at once.
  mutating func foundRoom(_ now: UInt64) {
    failures = 0
    retryAt = min(retryAt, now)
    nextSpareAt = min(nextSpareAt, now)
    receiveAgainAt = receiveAgainAt.map { min($0, now) }
  }

  mutating func hold(_ messages: [Message]) {
    if !messages.isEmpty { waiting += messages }
  }

  /// Returns the messages that wait for nothing, because everything appended is durable.
  mutating func takeUnbound() -> [Message] {
    guard !waiting.isEmpty, flight == nil, !journal.needsFlush else { return [] }
    defer { waiting = [] }
    return waiting
  }

  /// Writes the journal's batch and begins its sync, unless one is already active.
  mutating func flush(into effects: inout NodeEffects, now: UInt64) {
    guard flight == nil, journal.needsFlush else { return }
    let removals = journal.takeRemovals()
    if !removals.isEmpty {
      effects.background.append(.perform(.removals, removals + [.syncFolder]))
    }
    let batch = journal.flush()
    effects.files = effects.files.isEmpty ? batch.writes : effects.files + batch.writes
    guard !batch.syncs.isEmpty else { return }
    flight = Flight(number: nextSync, since: now, last: lastAppended, messages: waiting)
    nextSync += 1
    waiting = []
    lastAppended = nil
    effects.sync = NodeSync(number: nextSync - 1, files: batch.syncs)
  }

  /// Ends a sync, and returns what depended on it.
  mutating func land(_ number: UInt64) -> Flight {
    guard let landed = flight, landed.number == number else {
      fatalError("invariant broken: sync \(number) was not active")
    }
    flight = nil
    return landed
  }
}
