import KVRaftMessages
import Raft

/// Reads the segments of a folder, from the oldest that is needed to the newest.
struct LogRecovery {
  /// Where the log ends although more was written, and why.
  struct Cut: Hashable {
    var cause: Trust.Cause
    var file: String
    var offset: UInt64
    var reason: String
  }

  private struct Candidate {
    var file: FolderReader.File
    var header: SegmentHeader
    var salt: UInt32
  }

  private(set) var log = RecoveredLog(after: .zero)
  /// The segments that contain the log, oldest first.
  private(set) var segments: [Journal.Segment] = []
  private(set) var salt: UInt32 = 0
  private(set) var chain: UInt32 = 0
  private(set) var cut: Cut?
  /// Damage to data that a snapshot contains, too. The log continues after it.
  private(set) var passed: [(cut: Cut, index: LogIndex)] = []
  /// The last batch. It is written again before the replica runs: see ``Recovery/syncs``.
  private(set) var lastBatch: FileEffect?
  private(set) var repairs: [FileEffect] = []
  private(set) var notes: [String] = []
  /// Segments that are not needed: they are empty, or left over from an interrupted removal.
  private(set) var superfluous: [String] = []
  /// Segments that are no longer valid, and are set aside.
  private(set) var dead: [String] = []
  /// The highest term and the most doubts in any record or header, even outside the valid log.
  private(set) var termSeen = Term.zero
  private(set) var doubtsSeen: UInt64 = 0
  private var candidates: [Candidate] = []

  /// - Parameters:
  ///   - covered: the last index in an undamaged snapshot. The log may lack entries up to it.
  ///   - bytesMax: how many bytes of the newest entries stay in memory.
  init(
    _ folder: FolderFiles, owners: SegmentHeader.Owners, covered: LogIndex, bytesMax: Int = 0
  ) throws(RecoveryError) {
    try readHeaders(folder, owners)
    guard !candidates.isEmpty else {
      if cut == nil {
        cut = Cut(
          cause: .damage, file: FileNames.segment(1), offset: 0,
          reason: "there is no segment of the log")
      }
      return
    }
    var chain = Self.chain(candidates)
    let older = candidates[..<chain[0]].map(\.file.name)
    // A log without a previous segment was begun when everything older was discarded.
    if candidates[chain[0]].header.previous == 0 { dead += older } else { superfluous += older }
    dead += candidates.indices.dropFirst(chain[0]).filter { !chain.contains($0) }.map {
      candidates[$0].file.name
    }
    // A damaged header matters only if the log needs that segment.
    let headerCut = cut
    cut = nil
    log = RecoveredLog(candidates[chain[0]].header)
    while !chain.isEmpty {
      try walk(folder, &chain, covered)
      log.release(keeping: bytesMax, covered: covered)
    }
    if let headerCut, cut == nil, headerCut.file > segments[segments.count - 1].name {
      cut = headerCut
    }
    if cut != nil { try witness(folder) }
  }

  /// Cuts the log at its end, because later data is missing.
  mutating func end(for reason: Cut, termSeen term: Term) {
    guard cut == nil else { return }
    cut = reason
    note(log.hardState.term)
    note(term)
  }

  /// Discards the whole log, because it does not continue from any snapshot or leads to a wrong
  /// state.
  mutating func giveUp(for reason: Cut, after base: EntryID) {
    cut = reason
    note(log.lastTerm)
    dead += superfluous + segments.map(\.name)
    superfluous = []
    repairs = []
    segments = []
    chain = 0
    lastBatch = nil
    let (hardState, trust) = (log.hardState, log.trust)
    log = RecoveredLog(after: base)
    log.hardState = hardState
    log.trust = trust
  }

  private mutating func readHeaders(
    _ folder: FolderFiles, _ owners: SegmentHeader.Owners
  ) throws(RecoveryError) {
    for file in folder.files where FileNames.segmentID(file.name) != nil {
      let bytes = try folder.readEnvelope(file, .segment)
      var isForeign = false
      do throws(Envelope.Problem) {
        let (header, salt) = try SegmentHeader.decode(bytes)
        isForeign = !owners.include(header.owner)
        guard FileNames.segment(header.segment) == file.name else {
          throw .damaged("the header names another segment")
        }
        candidates.append(Candidate(file: file, header: header, salt: salt))
        doubtsSeen = max(doubtsSeen, header.trust.doubts)
      } catch {
        guard case .damaged(let reason) = error else { throw RecoveryError(error, file.name) }
        // Each doubt creates a segment. So assume that this unreadable header counted one doubt for
        // each segment before it.
        doubtsSeen = max(doubtsSeen, max(FileNames.segmentID(file.name) ?? 1, 1) - 1)
        dead.append(file.name)
        cut = Cut(cause: .damage, file: file.name, offset: 0, reason: reason)
      }
      if isForeign { throw .foreign(file: file.name) }
    }
  }

  /// Returns the positions of the newest segment and of those before it, in ascending order. Each
  /// header names the segment before.
  private static func chain(_ candidates: [Candidate]) -> [Int] {
    var chain = [candidates.count - 1]
    while let before = candidates[..<chain[0]].lastIndex(where: {
      $0.header.segment == candidates[chain[0]].header.previous
    }) {
      chain.insert(before, at: 0)
    }
    return chain
  }

  static func readAll(
    _ folder: FolderFiles, _ file: FolderReader.File
  ) throws(RecoveryError) -> [UInt8] {
    guard file.size <= FolderFiles.segmentBytesMax else {
      throw .unreadable(file: file.name, reason: "\(file.size) bytes are too many for a segment")
    }
    return try folder.read(file.name, at: 0, count: Int(file.size))
  }

  /// Reads the first segment of `chain`, and removes it from `chain` together with invalid
  /// segments.
  private mutating func walk(
    _ folder: FolderFiles, _ chain: inout [Int], _ covered: LogIndex
  ) throws(RecoveryError) {
    let candidate = candidates[chain.removeFirst()]
    let bytes = try Self.readAll(folder, candidate.file)
    // Recovery created this segment, and its header contains the term, vote and trust that recovery
    // determined.
    if candidate.header.trust.doubts > log.trust.doubts {
      log.trust = candidate.header.trust
      log.hardState = candidate.header.hardState
    }
    var walked = log
    walked.lowestIndex = candidate.header.last.index.next
    let (end, tail) = bytes.withUnsafeBytes {
      let scan = SegmentScan(bytes: $0, salt: candidate.salt)
      let end = scan.walk(&walked)
      return (end, SegmentTail(scan, after: end))
    }
    log = walked
    take(candidate, end)
    if let next = chain.first {
      let header = candidates[next].header
      if follows(header) {
        guard tail == .clean, end.sealedFor == nil, chain.count == 1,
          header.trust == log.trust, try Self.isBlank(folder, candidates[next].file)
        else { return }
        // The process stopped while it created this segment. No other segment names it yet.
        superfluous.append(candidates[next].file.name)
        notes.append(
          "\(candidates[next].file.name) was empty, because the process stopped while "
            + "it created the file: removed")
        chain = []
      } else {
        skip(&chain, covered, Cut(damage: candidate.file.name, end, tail))
        return
      }
    }
    if let next = end.sealedFor {
      let name = FileNames.segment(next)
      cut = Cut(
        cause: .damage, file: name, offset: 0,
        reason: "the segment is missing, but \(candidate.file.name) names it as the next")
      return
    }
    settle(candidate, bytes, end, tail)
  }

  /// Whether a segment continues the log as read so far. After a cut, recovery creates a segment
  /// that counts more doubts, and everything after the cut is invalid.
  private func follows(_ header: SegmentHeader) -> Bool {
    header.chain == chain && header.last.index == log.lastIndex
      && header.last.term == log.lastTerm
      && (header.trust.doubts > log.trust.doubts
        || header.trust == log.trust && header.hardState == log.hardState)
  }

  private mutating func take(_ candidate: Candidate, _ end: SegmentScan.End) {
    salt = candidate.salt
    chain = end.chain
    segments.append(
      Journal.Segment(
        id: candidate.header.segment, lastBefore: candidate.header.last.index, used: end.offset,
        size: max(end.offset, Int(candidate.file.size))))
    segments[segments.count - 1].lowestIndex = log.lowestIndex
  }

  /// Handles a segment that does not continue the log. If a snapshot covers the missing data, the
  /// log continues after it. Otherwise the log is cut here.
  private mutating func skip(_ chain: inout [Int], _ covered: LogIndex, _ damage: Cut) {
    guard let position = chain.firstIndex(where: { candidates[$0].header.last.index <= covered })
    else {
      dead += chain.map { candidates[$0].file.name }
      chain = []
      cut = damage
      return
    }
    dead += segments.map(\.name) + chain[..<position].map { candidates[$0].file.name }
    passed.append((damage, log.lastIndex.next))
    notes.append(
      "\(damage.file) is damaged at byte \(damage.offset): \(damage.reason); a snapshot has the "
        + "same data")
    chain.removeFirst(position)
    segments = []
    log = RecoveredLog(candidates[chain[0]].header)
  }

  /// Checks the end of the last segment, where the next batch will be written.
  private mutating func settle(
    _ candidate: Candidate, _ bytes: [UInt8], _ end: SegmentScan.End, _ tail: SegmentTail
  ) {
    let name = candidate.file.name
    let made = Int(clamping: candidate.header.prewritten)
    switch tail {
    case .cut(let cause, let reason):
      let isShort = bytes.count < made
      cut = Cut(
        cause: isShort ? .damage : cause, file: name,
        offset: UInt64(end.bad?.offset ?? end.offset),
        reason: isShort ? "the end of the file was cut off" : reason)
    case .clean:
      if end.lastBatch < end.offset {
        lastBatch = .write(
          name, offset: UInt64(end.lastBatch),
          bytes: Array(bytes[end.lastBatch..<end.offset + RecordHeader.size]))
      }
      guard bytes.count < made else { return }
      repairs += Journal.zeros(name, bytes.count..<made) + [.sync(name)]
      notes.append("\(name) had lost bytes after the end of the log: zeros were written there")
      segments[segments.count - 1].size = made
    }
  }

  /// Whether a segment contains no records.
  static func isBlank(_ folder: FolderFiles, _ file: FolderReader.File) throws(RecoveryError)
    -> Bool
  {
    guard let (header, salt) = try? SegmentHeader.decode(folder.readEnvelope(file, .segment))
    else { return false }
    return try readAll(folder, file).withUnsafeBytes {
      let scan = SegmentScan(bytes: $0, salt: salt)
      var log = RecoveredLog(header)
      log.keepsPayloads = false
      let end = scan.walk(&log)
      return end.offset == SegmentHeader.size && SegmentTail(scan, after: end) == .clean
    }
  }

  /// Searches all records of the readable segments for the highest term and the most doubts.
  private mutating func witness(_ folder: FolderFiles) throws(RecoveryError) {
    for candidate in candidates {
      note(candidate.header.hardState.term)
      let bytes = try Self.readAll(folder, candidate.file)
      let found = bytes.withUnsafeBytes {
        SegmentScan(bytes: $0, salt: candidate.salt).headers()
      }
      for header in found {
        switch header.type {
        case .hardState, .entry, .logReset: note(Term(header.term))
        case .trust: doubtsSeen = max(doubtsSeen, header.index)
        case .snapshotMarker, .seal, .commit, .end: break
        }
      }
    }
    note(log.hardState.term)
    doubtsSeen = max(doubtsSeen, log.trust.doubts)
  }

  private mutating func note(_ term: Term) { termSeen = max(termSeen, term) }
}

extension LogRecovery.Cut {
  /// Describes why the next segment does not continue the log.
  fileprivate init(damage file: String, _ end: SegmentScan.End, _ tail: SegmentTail) {
    self.init(
      cause: .damage, file: file, offset: UInt64(end.bad?.offset ?? end.offset),
      reason: end.bad?.reason ?? "the next segment does not follow")
    if case .cut(_, let reason) = tail { self.reason = reason }
  }
}
