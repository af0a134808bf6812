import KVBasics
import KVNode
import Testing

@testable import KVMigration

struct IdleTimeTests {
  /// What the node hears of a second in which it works for so many percent of each millisecond.
  private func changes(_ time: inout IdleTime, second: UInt64, percent: UInt64) -> [Bool] {
    (0..<1_000 as Range<UInt64>).compactMap { turn -> Bool? in
      let start = (second * 1_000 + turn) * nanosecondsPerMillisecond
      let input = time.note(from: start, to: start + percent * 10_000)
      return if case .idleTime(let isLeft)? = input { isLeft } else { nil }
    }
  }

  @Test func theNodeHearsOfChanges() {
    var time = IdleTime()
    let loads: [UInt64] = [95, 10, 60, 95, 100]
    let heard = loads.indices.map { changes(&time, second: UInt64($0), percent: loads[$0]) }
    #expect(heard == [[], [true], [], [false], []])
  }

  @Test func copiesPauseOnlyForALimitOrABusyNode() {
    func seconds(_ rate: UInt64, _ load: ClientLoad, isOwnerBusy: Bool = false) -> UInt64 {
      CopyPace(rate: rate, load: load).time(of: 64 << 20, isOwnerBusy: isOwnerBusy) / 1_000_000_000
    }
    #expect([seconds(0, .none), seconds(0, .light), seconds(0, .heavy)] == [0, 0, 4])
    #expect(seconds(0, .light, isOwnerBusy: true) == 4)
    #expect([seconds(1 << 20, .none), seconds(1 << 20, .light)] == [64, 64])
  }
}
