import Testing

@testable import KVRedisPort

struct MonitorBufferTests {
  private let millisecond: UInt64 = 1_000_000

  @Test func linesThatArriveLateAreShownInTheirPlace() {
    var (buffer, shown) = (MonitorBuffer(), [UInt8]())
    for step in 0..<400 as Range<UInt64> {
      // The odd ones are those of a sibling, and take 40 ms.
      for number in [step, step &- 40] where number < 200 && (number == step) == (number % 2 == 0) {
        buffer.add(
          .init(bytes: [UInt8(number)], time: number * millisecond), now: step * millisecond)
      }
      shown += buffer.takeDue(now: step * millisecond).flatMap(\.bytes)
    }
    #expect(shown == Array(0..<200) && buffer.deadline == .max)
  }

  @Test func manyBytesAreNotHeld() {
    var buffer = MonitorBuffer()
    for time in 0..<5 as Range<UInt64> {
      buffer.add(.init(bytes: Array(repeating: 0, count: 1 << 20), time: time), now: time)
    }
    #expect(buffer.takeDue(now: 5).count == 5)
  }
}
