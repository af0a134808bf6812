import KVPorts
import Testing

struct BacklogTests {
  private struct Job: BacklogJob {
    let arrivedAt: UInt64
  }

  private static let millisecond: UInt64 = 1_000_000

  @Test func aVisitCostsTheSameHoweverManyWait() {
    var backlog = Backlog<Job>()
    for number in 0..<10_000 { backlog.append(Job(arrivedAt: UInt64(number))) }
    var (looks, order) = (0, [UInt64]())
    for turn in 0..<1_000 {
      var room = 1
      backlog.visit(now: UInt64(turn) * 100_000) { job in
        looks += 1
        guard room > 0 else { return .waits }
        (room, order) = (0, order + [job.arrivedAt])
        return .taken
      }
    }
    #expect(order == Array(0..<1_000) && looks < 100_000 && backlog.count == 9_000)
  }

  /// 3,000 clients give up after a second and try again, while 1,000 jobs a second can be done.
  /// Each takes 100 ms. In the order of arrival, all would end after their clients have left.
  @Test func clientsThatGiveUpDoNotUseUpTheCapacity() {
    var backlog = Backlog<Job>()
    var (useful, due) = (0, [UInt64: Int]())
    for now in stride(from: 0, to: 20_000 * Self.millisecond, by: Int(Self.millisecond)) {
      for _ in 0..<(due[now] ?? 0) + (now < 1_000 * Self.millisecond ? 3 : 0) {
        backlog.append(Job(arrivedAt: now))
        due[now + 1_000 * Self.millisecond, default: 0] += 1
      }
      var room = 1
      backlog.visit(now: now) { job in
        let (end, timeout) = (
          now + 100 * Self.millisecond, job.arrivedAt + 1_000 * Self.millisecond
        )
        if now >= timeout { return .abandoned }
        guard room > 0 else { return .waits }
        room = 0
        guard end < timeout else { return .taken }
        useful += 1
        due[timeout, default: 0] -= 1
        due[end, default: 0] += 1
        return .taken
      }
    }
    #expect(useful > 17_000)
  }
}
