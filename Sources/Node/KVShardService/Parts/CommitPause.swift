import KVBasics

/// A leader's pause of its commits, during which a backup takes its cut. Times are monotonic
/// nanoseconds.
struct CommitPause: Sendable {
  private struct Pause: Sendable {
    let ticket: UInt64
    let number: UInt64
    let since: UInt64
    let until: UInt64
  }

  /// After a pause, commits go on for so many times its length, whatever backups ask for.
  private static let restFactor: UInt64 = 4

  private var present: Pause?
  private var restsUntil: UInt64 = 0

  var isActive: Bool { present != nil }
  var deadline: UInt64 { present?.until ?? .max }

  /// - Parameter number: identifies a new pause.
  /// - Returns: the number of the ticket's pause; `nil`: it cannot have one now.
  mutating func begin(_ ticket: UInt64, number: UInt64, milliseconds: Int, now: UInt64) -> UInt64? {
    if let present { return present.ticket == ticket ? present.number : nil }
    guard now >= restsUntil else { return nil }
    let until = now + UInt64(milliseconds) * nanosecondsPerMillisecond
    if until > now { present = Pause(ticket: ticket, number: number, since: now, until: until) }
    return number
  }

  /// Ends the ticket's pause.
  /// - Returns: its number; `nil`: it has none.
  @discardableResult
  mutating func end(_ ticket: UInt64, now: UInt64) -> UInt64? {
    guard let pause = present, pause.ticket == ticket else { return nil }
    (present, restsUntil) = (nil, now + Self.restFactor * (min(now, pause.until) - pause.since))
    return pause.number
  }

  mutating func expire(now: UInt64) {
    if let present, now >= present.until { end(present.ticket, now: now) }
  }
}
