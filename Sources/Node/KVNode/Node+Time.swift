import KVBasics
import KVClerk
import Raft

/// When a node started, and when its next turn is; monotonic nanoseconds.
struct Schedule: Sendable {
  let startedAt: UInt64
  /// When the next tick is due.
  var nextTick: UInt64
  /// The latest time for the next turn.
  var nextTurn: UInt64
  /// Since when the replica has known no leader, or has not run; `nil`: it does both.
  var outageBegin: UInt64?

  /// The turns in the tick that ends at `countedUntil`, and whether the tick before had many.
  private var turns = 0
  private var countedUntil: UInt64 = 0
  private var isBusy = false

  private static let busyTurnsMin = 5

  /// Counts a turn, before its ticks are passed on. Turns that only a tick has caused do not count,
  /// so that it makes no difference whether the node sleeps through them.
  /// - Returns: whether upkeep is due: in each turn of a quiet node, and once a tick on a busy one.
  mutating func beginTurn(_ now: UInt64, hasInputs: Bool) -> Bool {
    if now >= nextTick, !hasInputs { return true }
    if now < countedUntil {
      turns += 1
      return !isBusy || now >= nextTick
    }
    let tick = RaftSettings.tickNanoseconds
    isBusy = turns >= Self.busyTurnsMin && now < countedUntil + tick
    (turns, countedUntil) = (1, now + tick - (now - min(now, startedAt)) % tick)
    return true
  }

  init(now: UInt64) {
    startedAt = now
    nextTick = now + RaftSettings.tickMilliseconds * nanosecondsPerMillisecond
    nextTurn = nextTick
  }
}

/// Decides when a node needs a turn, and how the time between two turns is passed on. Everything
/// that waits for a time contributes to ``deadline(afterUpkeep:)``, so nothing is polled.
extension Node {
  private static var tickNanoseconds: UInt64 { RaftSettings.tickNanoseconds }

  /// The value of ``nextDeadline`` after this turn; without upkeep at most the next tick.
  func deadline(afterUpkeep: Bool) -> UInt64 {
    if wantsTurn || hasNewReservations { return now.monotonic }
    var deadline = schedule.nextTick
    if afterUpkeep, !settings.wakesAtEachTick, !needsEachTick {
      // All deadlines except the clerk's are rounded up to a tick, so that turns at nearly the same
      // time become one.
      let ticks = min(raft.ticksUntilAction - 1, ticksUntil(ownDeadline))
      deadline = saturatingSum(schedule.nextTick, ticks)
    }
    return min(deadline, clerk.nextDeadline ?? .max)
  }

  /// Whether something is under way whose steps must not wait for the next tick.
  var needsUpkeep: Bool {
    guard case .none = disk.writing else { return true }
    return !disk.received.isEmpty || isTransferring || !succession.held.isEmpty || raft.isResuming
  }

  private func saturatingSum(_ start: UInt64, _ ticks: UInt64) -> UInt64 {
    let (duration, isTooLong) = ticks.multipliedReportingOverflow(by: Self.tickNanoseconds)
    let (sum, overflow) = start.addingReportingOverflow(duration)
    return isTooLong || overflow ? .max : sum
  }

  /// How many ticks after the next one is the first at or after `time`.
  private func ticksUntil(_ time: UInt64) -> UInt64 {
    guard time > schedule.nextTick else { return 0 }
    return (time - schedule.nextTick - 1) / Self.tickNanoseconds + 1
  }

  /// Whether the node needs a turn for each tick: during a transfer of leadership and before a stop
  /// many things may become possible with time.
  private var needsEachTick: Bool {
    isTransferring || !succession.held.isEmpty || waiters.long.count > 0
      || !callers.large.isEmpty || !demand.reservations.isEmpty
  }

  /// When the node itself next has something to do, apart from Raft and the clerk, in monotonic
  /// nanoseconds.
  private var ownDeadline: UInt64 {
    // In pairs, because `min` of more values makes an array.
    var deadline = min(min(nextBackgroundLook, expiryDeadline), comparisonDeadline)
    deadline = min(min(deadline, quietDeadline), waiters.blocked.first?.until ?? .max)
    deadline = min(min(deadline, groupSearchDeadline), waiters.locked.first?.until ?? .max)
    if let again = disk.receiveAgainAt { deadline = min(deadline, again) }
    deadline = min(min(deadline, http.deadline), demand.nextWork)
    deadline = min(deadline, linkWatch.deadline)
    return min(min(deadline, callers.deadline), peers.deadline)
  }

  /// The turn at `begin` has taken `duration` nanoseconds, which is nobody's failure.
  mutating func wasBusy(since begin: UInt64, for duration: UInt64) {
    raft.wasBusy(ticks: duration / Self.tickNanoseconds)
    clerk.wasBusy(since: begin, for: duration)
    linkWatch.wasBusy(for: duration)
    waiters.slow.wasBusy(for: duration)
    tell(.wasBusy(since: begin, duration: duration))
    guard raft.role == .leader, roster.members.count > 1, duration >= Self.longCommand else {
      return
    }
    // The followers carry the command out next, and the leader can answer nothing without them.
    // They get as much time as from Raft.
    callers.sendBusyNotices(
      until: now.monotonic + 2 * min(duration, LeaderLink.busyTimeMax))
  }

  /// The usual timeouts cover a shorter command at the leader and then at its followers.
  private static var longCommand: UInt64 { 250 * nanosecondsPerMillisecond }

  /// Counts the ticks since the last turn. They have passed before the messages of this turn are
  /// read, so nothing happens because of them alone. If the time is up for something, the last tick
  /// comes after the messages.
  ///
  /// If this turn comes far too late, that tick waits for another turn: what has arrived in the
  /// meantime may take several turns to read.
  mutating func passTicks() {
    guard schedule.nextTick <= now.monotonic else { return }
    if schedule.outageBegin == nil,
      now.monotonic > saturatingSum(schedule.nextTurn, Self.longDelayTicks)
    {
      schedule.outageBegin = schedule.nextTurn
    }
    let due = (now.monotonic - schedule.nextTick) / Self.tickNanoseconds + 1
    let needed = raft.ticksUntilAction
    guard due >= needed else {
      raft.pass(ticks: due)
      schedule.nextTick += due * Self.tickNanoseconds
      return
    }
    raft.pass(ticks: due - 1)
    schedule.nextTick += (due - 1) * Self.tickNanoseconds
    if due - needed >= Self.longDelayTicks {
      effects.rarePaths.insert(.ticksSkipped)
      schedule.nextTick = now.monotonic + Self.tickNanoseconds
    }
  }

  private static var longDelayTicks: UInt64 { 20 }

  /// Passes the last due tick to Raft, after the messages of this turn.
  mutating func advanceTime() {
    if schedule.nextTick <= now.monotonic {
      raft.tick()
      schedule.nextTick += Self.tickNanoseconds
    }
    if raft.leader == nil {
      schedule.outageBegin = schedule.outageBegin ?? now.monotonic
    } else if let begin = schedule.outageBegin.take() {
      tell(.outageEnded(duration: now.monotonic - begin))
    }
    expireHellos()
    connectPeers()
    if now.monotonic >= linkWatch.deadline { sendAlive() }
  }
}
