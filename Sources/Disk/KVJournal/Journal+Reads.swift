import KVRaftMessages

/// Reads entries back while the replica runs. The unit is a whole segment, because only its
/// beginning tells which checksums its records must have.
extension Journal {
  /// Returns the part of a file that contains the durable entry at this index; `nil` if the log
  /// before it was removed. Decode the bytes with ``decodeEntries(_:from:)``.
  package func readEntries(from index: LogIndex) -> FileRead? {
    // A later segment may have replaced the entry.
    let segment =
      settings.bugs.contains(.readsReplacedEntries)
      ? segments.last { $0.lastBefore < index } : segments.last { $0.lowestIndex <= index }
    return segment.map { FileRead(name: $0.name, offset: 0, count: $0.used) }
  }

  /// Returns the entries of a segment from `index` on, as far as its batches are complete and their
  /// checksums are right. A later segment may have replaced some of them.
  package static func decodeEntries(_ bytes: [UInt8], from index: LogIndex) -> ArraySlice<Entry> {
    guard let (header, salt) = try? SegmentHeader.decode(Array(bytes.prefix(SegmentHeader.size)))
    else { return [] }
    var log = RecoveredLog(header)
    _ = bytes.withUnsafeBytes { SegmentScan(bytes: $0, salt: salt).walk(&log) }
    guard index > log.baseIndex else { return [] }
    return log.entries.dropFirst(Int(index.rawValue - log.baseIndex.rawValue) - 1)
  }

  /// The earliest entry after which the log can begin, if about `bytesMax` of it may be older than
  /// the newest snapshot.
  package func oldestBase(bytesMax: UInt64) -> LogIndex {
    let covered = snapshots.last?.metadata.last.index ?? .zero
    var (base, bytes) = (covered, UInt64(0))
    for segment in segments.reversed() where segment.lastBefore < covered {
      guard bytes < bytesMax else { break }
      base = segment.lastBefore
      bytes += UInt64(segment.used)
    }
    return base
  }
}
