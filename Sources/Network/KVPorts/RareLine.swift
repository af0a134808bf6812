import KVBasics

/// Limits a kind of log line to one per second.
package struct RareLine: Sendable {
  private static let pauseNanoseconds = 1_000 * nanosecondsPerMillisecond

  private var quietUntil: UInt64 = 0
  private var omitted = 0

  package init() {}

  /// - Parameter now: monotonic nanoseconds.
  /// - Returns: the text to append to the line, which contains the number of omitted lines; `nil`:
  ///   omit this line, too.
  package mutating func admit(at now: UInt64) -> String? {
    guard now >= quietUntil else {
      omitted += 1
      return nil
    }
    defer { omitted = 0 }
    quietUntil = now + Self.pauseNanoseconds
    return omitted == 0 ? "" : " (and \(omitted) more since the last such line)"
  }
}
