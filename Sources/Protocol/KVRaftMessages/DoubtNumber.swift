/// The numbers of doubts. All versions of the program pass them on, on disks and in messages, so
/// they also indicate whether a doubt began because the folder is a copy.
package enum DoubtNumber {
  /// The numbers skip this many if other replicas may know more doubts of a replica than its folder
  /// does. Otherwise they would confuse a new doubt with a known one, and continue to count what
  /// the replica had acknowledged before.
  package static let stride: UInt64 = 1 << 20
  /// The remainder modulo ``stride`` of numbers for copies. Torn writes count on by 1, and never
  /// reach it.
  private static let restOfCopies: UInt64 = 1 << 19
  private static let millisecondsMax: UInt64 = (1 << 42) - 2
  /// How many numbers are skipped at most if the clock is behind the last copy.
  private static let skippedMax: UInt64 = 1 << 16

  /// The number for a folder that was restored from a copy, as noticed so many milliseconds after
  /// 1970. It depends on the time, so that it differs each time when the same copy is restored,
  /// also if the clock was set back in the meantime.
  package static func ofCopy(after known: UInt64, at milliseconds: UInt64) -> UInt64 {
    let next = known / stride + 1 + milliseconds % skippedMax
    return min(max(next, min(milliseconds, millisecondsMax)), millisecondsMax + 1) * stride
      + restOfCopies
  }

  /// The number for a folder that was moved to another address.
  package static func ofMove(after known: UInt64) -> UInt64 {
    let next = known + stride
    return isOfCopy(next) ? next + 1 : next
  }

  package static func isOfCopy(_ number: UInt64) -> Bool { number % stride == restOfCopies }
}
