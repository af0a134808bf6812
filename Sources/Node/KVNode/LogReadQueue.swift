import KVBasics
import KVJournal
import KVPorts

/// Reads of the log that wait for memory. Times are monotonic nanoseconds.
struct LogReadQueue: Sendable {
  /// Reads that follow each other within this time are a series.
  private static let seriesPause: UInt64 = 1_000 * nanosecondsPerMillisecond

  private var reads: [FileRead] = []
  /// When reads were last forced to begin. One wait serves for a whole series, or a node that stays
  /// full would read one segment a second.
  private var forcedAt: UInt64?

  var isEmpty: Bool { reads.isEmpty }
  /// Whether it has a reservation.
  var isActive: Bool { !reads.isEmpty || forcedAt != nil }

  mutating func append(_ read: FileRead) { reads.append(read) }

  /// Removes the reads that begin after this verdict on their reservation.
  mutating func takeDue(_ verdict: MemoryVerdict?, now: UInt64) -> [FileRead] {
    if let time = forcedAt, now >= time + Self.seriesPause { forcedAt = nil }
    guard let verdict, !reads.isEmpty else { return [] }
    defer { (reads, forcedAt) = ([], verdict == .forced ? now : nil) }
    return reads
  }
}
