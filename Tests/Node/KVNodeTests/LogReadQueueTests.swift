import KVJournal
import Testing

@testable import KVNode

struct LogReadQueueTests {
  private var queue = LogReadQueue()
  private let read = FileRead(name: "segment", offset: 0, count: 1)

  @Test mutating func readsWaitForTheirVerdict() {
    queue.append(read)
    let due = [queue.takeDue(nil, now: 0), queue.takeDue(.granted, now: 1)]
    #expect(due == [[], [read]] && !queue.isActive)
  }

  /// Its timeout would otherwise begin again for each read.
  @Test mutating func theReservationOfASeriesStays() {
    queue.append(read)
    _ = queue.takeDue(.forced, now: 0)
    _ = queue.takeDue(.forced, now: 900_000_000)
    #expect(queue.isActive)
    _ = queue.takeDue(.forced, now: 1_000_000_000)
    #expect(!queue.isActive)
  }
}
