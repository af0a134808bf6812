import KVLinks
import KVPorts
import Testing

@testable import KVNode

struct SlowReadsTests {
  private var reads = SlowReads()
  private static let link = ConnectionID(.peers, 1)

  /// Offers reads in one turn, and returns how many were admitted.
  private mutating func offer(_ numbers: Range<UInt64>) -> Int {
    numbers.count { number in
      if reads.admits() { return true }
      reads.append(Reader(requester: Requester(.native, Self.link, request: number), request: nil))
      return false
    }
  }

  @Test mutating func afterALongTurnReadsWaitAndThoseOfClientsThatHaveLeftAreDropped() {
    let first = offer(0..<100)
    reads.beginTurn()
    reads.wasBusy(for: 1_000_000_000)
    let second = offer(100..<200)
    #expect(first == 100 && second == 5)
    reads.beginTurn()
    for number in 105..<110 as Range<UInt64> { reads.withdraw(number, on: Self.link) }
    let (next, left) = reads.take(now: 0) { $0.request >= 150 }
    #expect(next.map(\.requester.request) == Array(110..<120) && left.count == 55)
  }

  @Test mutating func theLimitEndsWhenTurnsAreShortAgain() {
    _ = offer(0..<1)
    reads.beginTurn()
    reads.wasBusy(for: 1_000_000_000)
    _ = offer(1..<20_000)
    var turns = 0
    while !reads.isEmpty {
      reads.beginTurn()
      _ = reads.take(now: 0) { _ in false }
      turns += 1
    }
    reads.beginTurn()
    let admitted = offer(0..<20_000)
    #expect(turns < 15 && admitted == 20_000)
  }
}
