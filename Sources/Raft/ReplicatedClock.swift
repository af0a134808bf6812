import KVBasics
import KVRaftMessages

/// The latest report of another replica about its clock.
struct ReportedClock: Sendable {
  /// Its clock in milliseconds since 1970.
  var wall: UInt64
  /// When the report arrived, in monotonic nanoseconds of this replica.
  var heardAt: UInt64

  /// The other replica's clock now, estimated from its report and the time since.
  func estimate(at monotonic: UInt64) -> UInt64 {
    let elapsed = monotonic > heardAt ? (monotonic - heardAt) / nanosecondsPerMillisecond : 0
    let (sum, overflow) = wall.addingReportingOverflow(elapsed)
    return overflow ? .max : sum
  }
}

/// The group's clock between two stamps. It advances by monotonic time, which never jumps, and only
/// drifts towards the wall clocks. So times to live are right, whatever the wall clocks do.
struct PacedClock: Sendable {
  /// The clock runs faster or slower than real time by at most this part: a sixteenth.
  static let driftPart: UInt64 = 16

  /// The time shown, in nanoseconds since 1970, and the monotonic nanoseconds at that moment.
  private struct Reading: Sendable {
    var shown: UInt64
    var at: UInt64
  }

  /// `nil`: it is unknown how long ago the last stamp was made.
  private var last: Reading?
  /// The clock of the applied state, in milliseconds; a shard may bring the higher clock of another
  /// group.
  private(set) var least: UInt64 = 0
  /// The term in which it has last followed another replica's clock.
  var term = Term.zero
  /// The beginning of the previous turn in monotonic nanoseconds; only used by a planted bug.
  var turnBefore: UInt64 = 0

  var isRunning: Bool { last != nil }

  /// Sets the clock to this many nanoseconds since 1970 at this monotonic time.
  mutating func set(_ shown: UInt64, at now: UInt64) { last = Reading(shown: shown, at: now) }

  /// From now on the clock must not show less than this many milliseconds.
  mutating func raise(to milliseconds: UInt64, at now: UInt64) {
    guard milliseconds > least else { return }
    least = milliseconds
    let shown = milliseconds.multipliedClamped(by: nanosecondsPerMillisecond)
    if let present = reading(at: now, walls: nil), present < shown { set(shown, at: now) }
  }

  /// The least that another replica's clock can show now, if it agreed with this one when that was
  /// last set. The allowance of up to 250 ms is for machines whose own clocks run at different
  /// speeds.
  func slowestReading(at now: UInt64) -> UInt64? {
    guard let last, let slowest = reading(at: now, walls: 0) else { return nil }
    return slowest - min((now - min(now, last.at)) / 2, 250 * nanosecondsPerMillisecond)
  }

  /// The clock's time in nanoseconds since 1970; `nil`: it does not run. `walls` is the time of the
  /// wall clocks in milliseconds, if known.
  func reading(at now: UInt64, walls: UInt64?) -> UInt64? {
    guard let last else { return nil }
    let elapsed = now - min(now, last.at)
    let even = last.shown.addedClamped(elapsed)
    guard let walls else { return even }
    let drift = elapsed / Self.driftPart
    let wanted = walls.multipliedClamped(by: nanosecondsPerMillisecond)
    return min(max(wanted, even - drift), even.addedClamped(drift))
  }
}

extension RaftNode {
  /// The stamp for an entry that is proposed now, in milliseconds since 1970: the last stamp plus
  /// the time since, adjusted towards the median of the voters' clocks.
  ///
  /// Only a replica that has learned the time neither from a leader nor from a voter, as after a
  /// restart of all, adopts the median directly, once it knows a majority of the clocks. Until then
  /// the clock stands still, so that a leader with a wrong clock cannot change the time alone. The
  /// first stamp of a group uses the clocks that are known.
  package var clock: UInt64 {
    max(log.lastStamp, pace.least, time.nanoseconds / nanosecondsPerMillisecond)
  }

  /// On a leader: the median of the voters' clocks in milliseconds since 1970, if a majority of
  /// them is known.
  package var voterClock: UInt64? {
    let (median, count) = knownClocks
    return count > membership.voters.count / 2 ? median : nil
  }

  /// The median of the voters' clocks that are known, and their number.
  private var knownClocks: (median: UInt64?, count: Int) {
    withUnsafeTemporaryAllocation(of: UInt64.self, capacity: membership.voters.count) { known in
      var count = 0
      for voter in membership.voters {
        let heard = leadership.position(of: voter).flatMap { leadership.peers[$0].clock }
        guard let clock = voter == id ? now.wall : heard?.estimate(at: now.monotonic) else {
          continue
        }
        // In ascending order.
        var place = count
        while place > 0, known[place - 1] > clock {
          known[place] = known[place - 1]
          place -= 1
        }
        known[place] = clock
        count += 1
      }
      return (count == 0 ? nil : known[(count - 1) / 2], count)
    }
  }

  /// The present time of the clock, and whether it runs from now on.
  private var time: (nanoseconds: UInt64, isKnown: Bool) {
    let walls = voterClock
    let stamped = max(log.lastStamp, pace.least)
    let least = stamped.multipliedClamped(by: nanosecondsPerMillisecond)
    if let shown = pace.reading(at: now.monotonic, walls: walls) {
      return (max(least, shown), true)
    }
    let first = stamped == 0 ? knownClocks.median : nil
    let shown = (walls ?? first ?? 0).multipliedClamped(by: nanosecondsPerMillisecond)
    return (max(least, shown), walls != nil)
  }

  /// The stamp of the last entry in the log.
  package var lastStamp: UInt64 { log.lastStamp }

  /// On a leader: the stamp for an entry that is proposed in this turn. The clocks are read once
  /// per turn.
  package mutating func nextStamp() -> UInt64 {
    if let known = leadership.clockOfTurn { return max(log.lastStamp, pace.least, known) }
    let time = time
    if time.isKnown { pace.set(time.nanoseconds, at: now.monotonic) }
    let stamp = max(log.lastStamp, pace.least, time.nanoseconds / nanosecondsPerMillisecond)
    leadership.clockOfTurn = stamp
    return stamp
  }

  /// The applied state has reached this time in milliseconds since 1970, which may be later than
  /// all stamps. The clock continues from there.
  package mutating func raiseClock(to applied: UInt64) {
    pace.raise(to: applied, at: now.monotonic)
  }

  /// Follows the stamp of the last entry in a message, if the leader has just created that entry.
  /// The first one of its term may be older than its knowledge of the clocks.
  mutating func followClock(by request: AppendRequest) {
    guard let last = request.entries.last, last.term == term, last.kind != .empty,
      last.index > request.commit || settings.bugs.contains(.oldEntriesSetClock)
    else { return }
    followClock(last.stamp)
  }

  /// The group's clock has shown this time when another replica sent a message. That may be long
  /// ago, so within a term the clock is set back no further than it can have drifted.
  mutating func followClock(_ milliseconds: UInt64) {
    let shown = milliseconds.multipliedClamped(by: nanosecondsPerMillisecond)
    let isSameTerm = pace.term == term && !settings.bugs.contains(.oldEntriesSetClock)
    let slowest = isSameTerm ? pace.slowestReading(at: now.monotonic) : nil
    pace.set(max(shown, slowest ?? 0), at: now.monotonic)
    pace.term = term
  }
}

extension UInt64 {
  fileprivate func addedClamped(_ other: UInt64) -> UInt64 {
    let (sum, overflows) = addingReportingOverflow(other)
    return overflows ? .max : sum
  }
}
