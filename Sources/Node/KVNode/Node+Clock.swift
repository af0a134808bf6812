import KVBasics
import KVPorts
import KVRaftMessages
import KVWire

/// Whether the machines' clocks are close to the group's clock, so that each change is logged only
/// once.
struct ClockWatch: Sendable {
  /// The clocks differ too much from so many milliseconds on, and are close again at half of that.
  static let farMilliseconds: UInt64 = 1_000
  /// The most entries that are proposed together for their stamps.
  static let entriesMax: UInt64 = 64
  /// The most that they remove together, in small keys. Nothing else happens while they do.
  static let workMax = 4_096

  var isFar = false
  /// The last entry that was proposed only for its stamp.
  var entry: LogIndex?
  /// When it was proposed, in monotonic nanoseconds.
  var proposedAt: UInt64 = 0
  /// When to check again, in monotonic nanoseconds.
  var nextLook: UInt64 = 0
}

extension Node {
  /// Keys expire only by the replicated clock. If there are no writes, the leader advances this
  /// clock with an entry that contains only a stamp: when a key has expired by the voters' clocks,
  /// when a read waits for it, or when states must be compared.
  mutating func proposeClock() {
    lookForComparison()
    guard isClockWanted, raft.isReadyToServe, !isTransferring else { return }
    // An entry removes few expired keys, and the longer that takes the more requests must skip
    // them. So if some are left, one is proposed for each millisecond that the last round has
    // taken.
    let demand = service.clockDemand
    let isBehind = demand.nextExpiry.map { $0 < service.clock } ?? false
    let count = isBehind ? (now.monotonic - clockWatch.proposedAt) / nanosecondsPerMillisecond : 1
    let affordable = UInt64(ClockWatch.workMax / max(1, demand.expiryWork))
    for _ in 0..<max(1, min(count, affordable, ClockWatch.entriesMax)) {
      clockWatch.entry = raft.propose([], kind: .clock)?.index
    }
    clockWatch.proposedAt = now.monotonic
  }

  var isClockWanted: Bool {
    guard raft.isLeader, !refusesWrites, clockWatch.entry.map({ $0 <= applied }) ?? true
    else { return false }
    let demand = service.clockDemand
    return comparison.isDue || demand.isAwaited
      || demand.nextExpiry.map { $0 < raft.clock } ?? false
  }

  /// When the next key will expire if the clocks continue at their speed, in monotonic nanoseconds.
  var expiryDeadline: UInt64 {
    guard raft.isReadyToServe, !refusesWrites, let next = service.clockDemand.nextExpiry
    else { return .max }
    let clock = raft.clock
    if clock > next { return now.monotonic }
    let (span, isFar) = (next - clock + 1).multipliedReportingOverflow(
      by: nanosecondsPerMillisecond)
    let (time, overflows) = now.monotonic.addingReportingOverflow(span)
    return isFar || overflows ? .max : time
  }

  /// The group's clock and the clocks of its machines, for the status of a leader.
  var clockReport: NodeStatus.Clock? {
    guard raft.role == .leader, let machines = raft.voterClock else { return nil }
    return NodeStatus.Clock(group: raft.clock, machines: machines)
  }

  /// Logs when the machines' clocks begin to differ from the group's clock, and when they agree
  /// again. A leader checks this once a second, if it has a turn anyway.
  mutating func noteClocks() {
    guard raft.role == .leader, now.monotonic >= clockWatch.nextLook else { return }
    clockWatch.nextLook = now.monotonic + 1_000 * nanosecondsPerMillisecond
    guard let clock = clockReport else { return }
    let isAhead = clock.machines > clock.group
    let gap = isAhead ? clock.machines - clock.group : clock.group - clock.machines
    let far = ClockWatch.farMilliseconds / (clockWatch.isFar ? 2 : 1)
    guard clockWatch.isFar != (gap >= far) else { return }
    clockWatch.isFar.toggle()
    effects.events.append(
      clockWatch.isFar
        ? LogEvent(
          .warning,
          "the machines' clocks are \(gap) ms \(isAhead ? "ahead of" : "behind") the group's "
            + "clock, by which keys expire. The group's clock follows them slowly, by at most 1 "
            + "second in 16: check whether the machines' clocks are right")
        : LogEvent(.info, "the machines' clocks and the group's clock agree again"))
  }
}
