import KVRaftMessages
import Raft

/// How the journal continues when acknowledged data may be missing.
extension Journal {
  /// After a cut, continues in a new segment whose header says that the log is in doubt. The doubt
  /// becomes durable when this segment gets its final name, so no other change has to come first.
  mutating func beginInDoubt(
    _ cause: Trust.Cause, termSeen: Term, segment: UInt64
  ) -> [FileEffect] {
    trust.doubts += 1
    if trust.cause != .damage { trust.cause = cause }
    // The replica may have forgotten votes, but it has reached every term that a record mentions.
    let term = max(termSeen, last.term)
    if term > hardState.term { hardState = HardState(term: term) }
    return beginSegment(segment)
  }

  /// Continues in a new segment. Its header contains the last valid entry before it, and counts
  /// more doubts than the segment before. So recovery ignores everything after that entry there.
  mutating func beginSegment(_ segment: UInt64) -> [FileEffect] {
    let header = SegmentHeader(
      owner: owner, segment: segment, previous: segments.last?.id ?? 0, last: last,
      hardState: hardState, prewritten: UInt64(Self.prewrittenBytes(settings)),
      chain: buffer.chain, trust: trust)
    let made = Self.makeSegment(header, from: spares.isEmpty ? nil : spares.removeFirst())
    segments.append(
      Segment(
        id: header.segment, lastBefore: last.index, used: SegmentHeader.size,
        size: Self.prewrittenBytes(settings)))
    buffer.begin(salt: made.salt)
    return made.effects
  }

  /// The reason for discarding the log and the snapshots.
  package enum Discard: Sendable {
    /// They lead to a state that differs from that of the group.
    case wrongState
    /// The group continued from older folders, without entries that this replica knows to be
    /// committed.
    case contradicted

    /// Reads the reason from the file ``FileNames/discard``; `nil` if there is no such file.
    init?(in folder: FolderFiles) {
      guard let size = folder.size(FileNames.discard) else { return nil }
      self = size == 0 ? .wrongState : .contradicted
    }
  }

  /// Returns the effects that request a discard of the log and the snapshots. Perform all of them
  /// in order, when nothing else changes the folder any more. The next ``recover(_:settings:)``
  /// carries out the request. Then the replica has only its term and vote, and its group has to
  /// send it all data.
  package static func orderDiscard(_ reason: Discard) -> [FileEffect] {
    // An empty file stands for `wrongState`, any other for `contradicted`.
    let mark: [FileEffect] =
      reason == .wrongState ? [] : [.write(FileNames.discard, offset: 0, bytes: [1])]
    return [.create(FileNames.discard)] + mark + [.sync(FileNames.discard), .syncFolder]
  }

  /// The suffix of files that recovery has set aside.
  package static let asideSuffix = FileNames.brokenSuffix

  /// The last effects of a recovery that discards the log and the snapshots. After a crash before
  /// them, the next start completes the rest.
  static let endDiscard: [FileEffect] = [.remove(FileNames.discard), .syncFolder]
}

extension LogRecovery {
  /// Whether an earlier start has already discarded the log for this reason, and nothing was added
  /// since.
  func isGivenUp(for reason: Journal.Discard) -> Bool {
    cut == nil && log.lastIndex == .zero
      && (reason == .wrongState ? log.trust.cause == .damage : log.trust.cause != nil)
  }

  static func discarded(_ reason: Journal.Discard) -> Cut {
    Cut(
      cause: .damage, file: FileNames.discard, offset: 0,
      reason: reason == .wrongState
        ? "the state of this replica differed from that of its group"
        : "the group continued from older folders, without entries that this replica had as "
          + "committed"
    )
  }
}
