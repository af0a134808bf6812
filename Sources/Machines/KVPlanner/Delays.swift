import KVBasics
import KVMachines

let second: UInt64 = 1_000 * nanosecondsPerMillisecond

/// How long the planner waits, in nanoseconds. All delays follow from `replace-after`; the comments
/// give them for its default of 10 minutes.
struct Delays: Sendable {
  /// A report counts for so long, and a longer pause between two is a gap.
  static let gap = 5 * second

  /// For so long a machine or replica must not have been steady to be lost.
  let lost: UInt64

  init(_ settings: PlannerSettings) { lost = UInt64(settings.replaceAfter) * second }

  /// A machine is steady after so long without a gap: a minute.
  var steady: UInt64 { min(max(lost / 10, 3 * second), 60 * second) }
  /// Replaces ``lost`` while many machines are absent, as they probably return together: an hour.
  var manyLost: UInt64 { 6 * lost }
  /// A change is cancelled when its target has not been steady for so long: two minutes.
  var unsteadyTarget: UInt64 { 2 * max(steady, Self.gap) }
  /// A change is cancelled after so long without progress: 10 minutes.
  var stalled: UInt64 { min(max(lost, 60 * second), 600 * second) }
  /// The target of a cancelled change rests for so long: an hour.
  var rest: UInt64 { min(6 * lost, 3_600 * second) }
  /// `auto` adds groups when no machine has joined for so long: 10 minutes.
  var growth: UInt64 { min(lost, 600 * second) }
}

/// When a machine or a replica has worked. Times are monotonic nanoseconds.
struct Presence: Sendable {
  /// The latest signs of life without a gap.
  private(set) var run: ClosedRange<UInt64>?
  /// When it was last steady, or when this leader began to watch it. A short return does not change
  /// this, so a machine that keeps failing is lost in the end.
  private(set) var steadyAt: UInt64

  init(since: UInt64) { steadyAt = since }

  mutating func hear(_ delays: Delays, now: UInt64) {
    run = (isHeard(now) ? run?.lowerBound ?? now : now)...now
    if isSteady(delays, now) { steadyAt = now }
  }

  mutating func restartDelay(now: UInt64) { steadyAt = now }

  func isHeard(_ now: UInt64) -> Bool { run.map { now <= $0.upperBound + Delays.gap } ?? false }

  func isSteady(_ delays: Delays, _ now: UInt64) -> Bool {
    isHeard(now) && run.map { $0.upperBound >= $0.lowerBound + delays.steady } == true
  }

  /// Whether it has not been steady for `duration`.
  func isUnsteady(for duration: UInt64, _ delays: Delays, _ now: UInt64) -> Bool {
    !isSteady(delays, now) && now >= steadyAt + duration
  }
}
