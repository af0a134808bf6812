import KVEtcdMessages
import Testing

@testable import KVEtcdPort

struct LongRangesTests {
  @Test func theRangesOfOneSlowConnectionTakeTurns() throws {
    var (front, ranges) = (EtcdFront(EtcdFront.Settings(tag: 0), seed: 1), LongRanges())
    let calls = (0..<200).map { _ in front.begin(.range, in: .standard) }
    for id in calls { try ranges.add(RangeRequest(), in: .standard, from: "one", as: id) }
    for id in calls {
      ranges.proceed(id)
      ranges.setCongested(id, true)
    }
    for seconds: UInt64 in [0, 4, 8] {
      let (asks, stalled) = ranges.advance(now: seconds * 1_000_000_000)
      #expect(asks.isEmpty && stalled.isEmpty)
    }
    ranges.remove(calls[0])
    #expect(ranges.advance(now: 9_000_000_000).asks.map(\.0) == [calls[4]])
  }

  @Test func slowReadersGiveUpTheirPlacesAndOnlyTheSlowestOfManyIsBrokenOff() throws {
    var (front, ranges) = (EtcdFront(EtcdFront.Settings(tag: 0), seed: 1), LongRanges())
    ranges.activeMax = 1
    let calls = (0..<4).map { _ in front.begin(.range, in: .standard) }
    for (number, id) in calls.enumerated() {
      let now = UInt64(number) * 4_000_000_000
      try ranges.add(RangeRequest(), in: .standard, from: "client \(number)", as: id)
      let (asks, stalled) = ranges.advance(now: now)
      #expect(asks.map(\.0) == (1...2 ~= number ? [id] : []))
      #expect(stalled == (number == 3 ? [calls[0]] : []))
      ranges.proceed(id)
      ranges.setCongested(id, true)
      _ = ranges.advance(now: now)
    }
  }
}
