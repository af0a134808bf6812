import KVBasics
import KVJournal

/// Reads of the log that wait for memory. Times are monotonic nanoseconds.
///
/// They cannot wait for ever: the evictions or deletes that would make room may come later in the
/// log, or need the follower to be committed.
struct LogReadQueue: Sendable {
  private static let timeout: UInt64 = 1_000 * nanosecondsPerMillisecond

  private var reads: [FileRead] = []
  /// The first and the latest time at which reads did not fit. One wait serves for a whole series,
  /// or a node that stays full would read one segment a second.
  private var shortage: ClosedRange<UInt64>?

  var isEmpty: Bool { reads.isEmpty }

  mutating func append(_ read: FileRead) { reads.append(read) }

  /// Removes the reads that begin after a new measurement of the memory.
  /// - Parameter isRetaining: whether a snapshot or comparison will free memory when it ends.
  mutating func takeDue(fits: Bool, isRetaining: Bool, now: UInt64) -> [FileRead] {
    guard !reads.isEmpty else { return [] }
    var since: UInt64 = now
    if let shortage, !isRetaining, now < shortage.upperBound + Self.timeout {
      since = min(now, shortage.lowerBound)
    }
    shortage = fits ? nil : since...now
    guard fits || now >= since + Self.timeout else { return [] }
    defer { reads = [] }
    return reads
  }
}
