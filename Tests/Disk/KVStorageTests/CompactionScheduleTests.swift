import Testing

@testable import KVStorage

private let millisecond: UInt64 = 1_000_000

struct CompactionScheduleTests {
  private var schedule = CompactionSchedule()

  /// For a process with 512 MiB of keys and a limit of 1 GiB.
  private static func facts(sparse mebibytes: Int, _ urgency: MemoryUrgency)
    -> CompactionSchedule.Facts
  {
    .init(sparse: mebibytes << 20, resident: 512 << 20, urgency: urgency, limit: 1 << 30)
  }

  @Test(arguments: [(MemoryUrgency.none, 32), (.nearLimit, 16), (.awaited, 1)])
  func lessIsWorthARoundIfMemoryIsShort(urgency: MemoryUrgency, least: Int) {
    for sparse in [least - 1, least] {
      var schedule = schedule
      schedule.measured(Self.facts(sparse: sparse, urgency), now: 0)
      #expect(schedule.isRunning == (sparse == least && urgency != .none))
      schedule.measured(Self.facts(sparse: sparse, urgency), now: 5_000 * millisecond)
      #expect(schedule.expectedBytes == (sparse == least ? least << 20 : 0))
    }
  }

  @Test(arguments: [(MemoryUrgency.none, UInt64(10)), (.nearLimit, 50), (.awaited, 100)])
  func stepsAreShortAndTakeAPartOfTheTime(urgency: MemoryUrgency, percent: UInt64) {
    var (schedule, now, busy) = (schedule, 5_000 * millisecond, UInt64(0))
    for time in [0, now] { schedule.measured(Self.facts(sparse: 100, urgency), now: time) }
    schedule.noteStep(isBlocked: false, now: now)
    for _ in 0..<100 {
      now = max(now, schedule.nextStep)
      let duration = schedule.stepDuration(at: now)
      (now, busy) = (now + duration, busy + duration)
      schedule.noteStep(isBlocked: false, now: now)
    }
    #expect(100 * busy / (now - 5_000 * millisecond) == percent)
    #expect(schedule.stepDuration(at: now + 1_000 * millisecond) == 4 * millisecond)
  }

  @Test func nothingIsExpectedWhileASnapshotKeepsTheKeys() {
    var schedule = schedule
    schedule.measured(Self.facts(sparse: 100, .awaited), now: 0)
    for time in [0, 200 * millisecond] { schedule.noteStep(isBlocked: true, now: time) }
    schedule.measured(Self.facts(sparse: 100, .awaited), now: 300 * millisecond)
    #expect(schedule.expectedBytes == 0 && schedule.nextStep == .max)
    schedule.measured(Self.facts(sparse: 100, .awaited), now: 700 * millisecond)
    #expect(schedule.expectedBytes == 100 << 20)
  }

  @Test func aSlowRoundOutlastsSnapshots() {
    var schedule = schedule
    for time in [0, 5_000] {
      schedule.measured(Self.facts(sparse: 100, .none), now: UInt64(time) * millisecond)
    }
    for time in [5_000, 5_200] {
      schedule.noteStep(isBlocked: true, now: UInt64(time) * millisecond)
    }
    #expect(schedule.isRunning && schedule.expectedBytes == 0)
    #expect(schedule.nextStep == 5_700 * millisecond)
    schedule.noteStep(isBlocked: false, now: 5_700 * millisecond)
    #expect(schedule.expectedBytes == 100 << 20)
  }

  @Test func aRoundThatFreesNothingIsOnlyRepeatedForNewHoles() {
    var schedule = schedule
    schedule.measured(Self.facts(sparse: 100, .nearLimit), now: 0)
    schedule.noteEndOfRound(sparse: 50 << 20, hasFreed: true, now: 1)
    #expect(schedule.isRunning)
    schedule.noteEndOfRound(sparse: 50 << 20, hasFreed: false, now: 2)
    schedule.measured(Self.facts(sparse: 65, .nearLimit), now: 3)
    #expect(!schedule.isRunning)
    schedule.measured(Self.facts(sparse: 66, .nearLimit), now: 4)
    #expect(schedule.expectedBytes == 16 << 20)
  }
}
