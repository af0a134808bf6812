import KVRaftMessages

/// The content of one segment.
package struct SegmentReport: Sendable {
  /// What follows the last complete batch.
  package enum Tail: Hashable, Sendable {
    /// The end mark: the log ends here.
    case endMark
    /// The segment is full, and the log continues in the segment with this id.
    case sealed(next: UInt64)
    /// The end mark is missing, or records follow it. The text gives the reason.
    case other(String)
  }

  package var name: String
  package var size: UInt64
  /// What is wrong with the header, or why the file cannot be read. Then the properties below may
  /// not be set.
  package var problem: String?
  package var segment: UInt64 = 0
  /// The id of the segment before; 0 if there is none.
  package var previous: UInt64 = 0
  /// The last entry of the log before this segment.
  package var lastBefore = EntryID(index: .zero, term: .zero)
  /// Whether the log is in doubt at the beginning of this segment, and how often it was before.
  package var trust = Trust()
  /// The size up to which the file was filled with zeros when it was created.
  package var prewritten: UInt64 = 0
  /// Bytes of the header and of complete batches.
  package var usedBytes = 0
  package var batches = 0
  /// The number of entries, including those that were replaced later.
  package var entries = 0
  /// The lowest and the highest index and term of these entries.
  package var indexes: ClosedRange<LogIndex>?
  package var terms: ClosedRange<Term>?
  package var tail = Tail.endMark

  /// The first invalid record, if a batch is incomplete.
  var bad: (offset: Int, reason: String)?
  var owner: SegmentHeader.Owner?

  init(_ file: FolderReader.File) {
    name = file.name
    size = file.size
  }

  /// Reads the whole file. Throws only if it cannot be read.
  init(_ folder: FolderFiles, _ file: FolderReader.File) throws(RecoveryError) {
    self.init(file)
    let start = try folder.readEnvelope(file, .segment)
    let header: SegmentHeader
    let salt: UInt32
    do {
      (header, salt) = try SegmentHeader.decode(start)
    } catch {
      problem =
        switch error {
        case .damaged(let reason): reason
        case .newer(let version): "format version \(version), newer than \(Envelope.version)"
        case .older(let version): "format version \(version), older than \(Envelope.version)"
        }
      return
    }
    (owner, segment, previous) = (header.owner, header.segment, header.previous)
    (lastBefore, trust, prewritten) = (header.last, header.trust, header.prewritten)
    if FileNames.segmentNumber(file.name) != header.segment {
      problem = "the header names another segment"
    }
    try LogRecovery.readAll(folder, file).withUnsafeBytes { bytes in
      size = UInt64(bytes.count)
      let scan = SegmentScan(bytes: bytes, salt: salt)
      var log = RecoveredLog(header)
      log.keepsPayloads = false
      let end = scan.walk(&log)
      usedBytes = end.offset
      bad = end.bad
      count(scan)
      if let next = end.sealedFor {
        tail = .sealed(next: next)
      } else if case .cut(_, let reason) = SegmentTail(scan, after: end) {
        tail = .other(reason)
      }
    }
  }

  /// Counts the complete batches and their entries.
  private mutating func count(_ scan: SegmentScan) {
    var offset = SegmentHeader.size
    while offset < usedBytes, let header = RecordHeader(scan.bytes, at: offset, salt: scan.salt) {
      switch header.type {
      case .entry:
        entries += 1
        let (index, term) = (LogIndex(header.index), Term(header.term))
        indexes =
          min(indexes?.lowerBound ?? index, index)...max(indexes?.upperBound ?? index, index)
        terms = min(terms?.lowerBound ?? term, term)...max(terms?.upperBound ?? term, term)
      case .commit: batches += 1
      default: break
      }
      offset += RecordHeader.recordBytes(bodyCount: Int(header.length))
    }
  }
}
