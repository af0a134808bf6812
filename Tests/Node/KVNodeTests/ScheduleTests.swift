import Raft
import Testing

@testable import KVNode
@testable import KVNodeFixtures

struct ScheduleTests {
  /// In how many turns upkeep is due, for each tick with so many turns.
  private func upkeep(turns: [UInt64]) -> [Int] {
    let tick = RaftSettings.tickNanoseconds
    var schedule = Schedule(now: 0)
    return turns.enumerated().map { number, count in
      (0..<count).count { turn in
        defer { schedule.nextTick = UInt64(number + 1) * tick }
        return schedule.beginTurn(UInt64(number) * tick + turn, hasInputs: true)
      }
    }
  }

  @Test func aBusyNodeDoesItsUpkeepOnceATickAndAQuietOneInEachTurn() {
    #expect(upkeep(turns: [3, 3, 100, 100, 100, 3, 3]) == [3, 3, 100, 1, 1, 1, 3])
  }

  @Test func aTickWithoutTurnsEndsBeingBusy() {
    #expect(upkeep(turns: [100, 0, 3]) == [100, 0, 3])
  }
}
