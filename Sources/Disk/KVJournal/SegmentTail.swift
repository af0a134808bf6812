import KVRaftMessages

/// What follows the last complete batch of the newest segment.
///
/// A batch is written at once and then synced, and the next batch is written only after that sync.
/// Each batch overwrites the end mark of the batch before, and adds its own. So there are three
/// cases:
///
/// - The end mark is there, and no record of this segment follows: the log ends here.
/// - The end mark is missing, or records follow it, and all of this can belong to one batch. Either
///   a crash interrupted the write, and the batch was never acknowledged, or it was acknowledged
///   and damaged later.
/// - Some records cannot belong to this batch, or are at a wrong position. Records after a batch
///   are written only after its sync, so acknowledged data is certainly damaged.
enum SegmentTail: Hashable {
  case clean
  case cut(Trust.Cause, reason: String)

  init(_ scan: SegmentScan, after end: SegmentScan.End) {
    let bytes = scan.bytes
    var isMarked = false
    var isEmpty = true
    /// The end of the only batch that can be here.
    var batchEnd: Int?
    for offset in stride(from: end.offset, through: bytes.count - RecordHeader.size, by: 8)
    where RecordHeader.u32(bytes, offset) == RecordHeader.magic {
      guard let header = RecordHeader(bytes, at: offset, salt: scan.salt) else { continue }
      if offset == end.offset, header.type == .end, header.chain == end.chain {
        isMarked = true
        continue
      }
      isEmpty = false
      if let problem = Self.damage(header, at: offset, end, &batchEnd) {
        self = .cut(.damage, reason: problem)
        return
      }
    }
    switch (isMarked, isEmpty) {
    case (true, true): self = .clean
    case (false, true): self = .cut(.tornTail, reason: "the mark of the log's end is missing")
    case (_, false): self = .cut(.tornTail, reason: end.bad?.reason ?? "its beginning is missing")
    }
  }

  /// Returns why a record after the last complete batch cannot belong to the one batch that may be
  /// torn; `nil` if it can.
  private static func damage(
    _ header: RecordHeader, at offset: Int, _ end: SegmentScan.End, _ batchEnd: inout Int?
  ) -> String? {
    if header.chain == end.chain, offset > end.offset {
      return "the record that belongs there is at byte \(offset)"
    }
    if let batchEnd {
      let isItsMark = header.type == .end && offset == batchEnd
      return isItsMark ? nil : "later records follow at byte \(offset)"
    }
    if header.type == .commit {
      guard header.term == UInt64(offset - end.offset) else {
        return "a later batch follows before byte \(offset)"
      }
      batchEnd = offset + CommitFrame.size
    }
    return nil
  }
}
