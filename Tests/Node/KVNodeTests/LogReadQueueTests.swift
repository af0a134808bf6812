import KVJournal
import Testing

@testable import KVNode
@testable import KVNodeFixtures

struct LogReadQueueTests {
  private var queue = LogReadQueue()

  /// Orders a read, and returns the millisecond at which it begins.
  private mutating func read(at start: UInt64, fitsAt: UInt64 = .max, retainsUntil: UInt64 = 0)
    -> UInt64?
  {
    queue.append(FileRead(name: "segment", offset: 0, count: 1))
    return (start..<start + 9_000).first {
      !queue.takeDue(fits: $0 >= fitsAt, isRetaining: $0 <= retainsUntil, now: $0 * 1_000_000)
        .isEmpty
    }
  }

  @Test mutating func readsWaitForMemoryButOnlyOnceForASeries() {
    let times = [read(at: 1, fitsAt: 300), read(at: 400), read(at: 1_500), read(at: 5_000)]
    #expect(times == [300, 1_400, 1_500, 6_000])
  }

  @Test mutating func readsWaitForTheEndOfASnapshot() {
    let time = read(at: 1, retainsUntil: 4_000)
    #expect(time == 5_000)
  }
}
