import Basics
import Links
import Ports
import Testing

/// Clients of a port whose requests may take 2 MiB without a queue. Sizes are KiB, and times
/// milliseconds.
struct AdmissionQueueTests {
  private struct Port {
    var queue = AdmissionQueue()

    /// Clients 1 and 2 have used up the budget, and 3 to 7 wait.
    init() {
      queue.budget = 2 << 20
      #expect(!mustWait(1, with: 1_024) && !mustWait(2, with: 1_024))
      for client in 3...7 as ClosedRange<UInt64> { #expect(mustWait(client, with: 20) == true) }
    }

    @discardableResult
    mutating func mustWait(_ client: UInt64, with size: Int, isComplete: Bool = false) -> Bool {
      queue.note(size << 10, of: ConnectionID(.http, client), isComplete: isComplete)
    }

    mutating func admit(at time: UInt64 = 0) -> [UInt64] {
      queue.admit(besides: LargeRequests(), now: time * nanosecondsPerMillisecond).map(\.number)
    }
  }

  @Test func clientsAreAdmittedInOrderWhenOthersEnd() {
    var port = Port()
    #expect(port.admit() == [3, 4] && port.admit() == [])
    #expect(!port.mustWait(3, with: 1_000) && port.admit() == [])
    port.mustWait(5, with: 0)
    port.mustWait(3, with: 0)
    #expect(port.admit() == [6], "client 5 has left")
  }

  @Test func smallAndLargeRequestsDoNotWaitHere() {
    var port = Port()
    #expect(port.mustWait(8, with: 15) == false)
    let waits = port.queue.note(2 << 20, of: ConnectionID(.http, 9), isLarge: true)
    #expect(!waits)
  }

  @Test func theQueueEndsWhenAllFit() {
    var port = Port()
    port.mustWait(1, with: 0)
    #expect(port.admit() == [3, 4, 5, 6, 7] && !port.queue.hasWaiters)
    for client in 2...7 as ClosedRange<UInt64> { port.mustWait(client, with: 0) }
    #expect(port.queue.total == 0)
  }

  @Test func slowClientsDoNotStopOthers() {
    var port = Port()
    #expect(port.admit() == [3, 4] && port.admit(at: 249) == [])
    #expect(port.admit(at: 250) == [5, 6])
  }

  /// They may be blocked by their own commands.
  @Test func completeRequestsKeepTheirPlaceForALimitedTime() {
    var port = Port()
    for client in port.admit() { port.mustWait(client, with: 1_100, isComplete: true) }
    #expect(port.admit(at: 3_999) == [] && port.admit(at: 4_000) == [5])
  }

  @Test func theNextRequestOfAPipelineWaitsBehindOthers() {
    var port = Port()
    #expect(port.admit() == [3, 4])
    #expect(!port.mustWait(3, with: 500, isComplete: true) && port.mustWait(3, with: 100))
    #expect(port.admit() == [5])
  }
}
