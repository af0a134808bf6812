import KVBasics
import KVRaftMessages
import KVWire

/// Whether the controllers may give this replica the leadership in order to spread leaders over
/// hosts. The replica knows best what has happened to it, so a new leader of the controllers need
/// not watch it first. Times are monotonic nanoseconds.
struct Candidacy: Sendable {
  private static let second = 1_000 * nanosecondsPerMillisecond
  /// How long a replica must have run, and heard other members, without a gap.
  private static let steadyTime = 60 * second
  private static let gapMax = 3 * second
  /// How long a replica gets no leadership after it has lost it without being asked to. That
  /// doubles each time.
  private static let restTimes = 600 * second...86_400 * second
  /// How long an operator's choice of a leader holds.
  private static let choiceTime = 3_600 * second

  private var contact: ClosedRange<UInt64>?
  private var restsUntil: UInt64 = 0
  private var restTime = restTimes.lowerBound
  /// The term in which this leader was asked to hand over.
  private var asked: (term: Term, isByOperator: Bool, at: UInt64)?

  /// Call this once a second while another member is heard.
  mutating func noteContact(now: UInt64) {
    let since = contact.flatMap { now < $0.upperBound + Self.gapMax ? $0.lowerBound : nil }
    contact = (since ?? now)...now
  }

  mutating func noteTransfer(in term: Term, isByOperator: Bool, now: UInt64) {
    asked = (term, isByOperator, now)
  }

  mutating func noteFailedTransfer() { asked = nil }

  mutating func endLeading(in term: Term, now: UInt64) {
    guard asked?.term != term else { return }
    restsUntil = now + restTime
    restTime = min(2 * restTime, Self.restTimes.upperBound)
  }

  /// - Parameter isFit: whether its disk, its memory and its log are in order.
  func wish(in term: Term, isFit: Bool, now: UInt64) -> LeaderWish {
    if let asked, asked.isByOperator, term.rawValue == asked.term.rawValue + 1,
      now < asked.at + Self.choiceTime
    {
      return .keepLeader
    }
    guard isFit, now >= restsUntil, let contact, now >= contact.lowerBound + Self.steadyTime,
      now < contact.upperBound + Self.gapMax
    else { return .none }
    return .mayLead
  }
}
