import KVBasics
import KVLinks
import KVPorts
import Testing

/// Clients of a port whose requests may take 2 MiB without a queue. Sizes are KiB, and times
/// milliseconds.
struct AdmissionQueueTests {
  private struct Port {
    var queue = AdmissionQueue()
    private var now: UInt64 = 0

    /// Clients 1 and 2 have used up the budget, and 3 to 7 wait.
    init() {
      (queue.allowance.spare, queue.allowance.inputMax) = (0, 4 << 20)
      #expect(!mustWait(1, with: 1_024, .node) && !mustWait(2, with: 1_024, .node))
      for client in 3...7 as ClosedRange<UInt64> { #expect(mustWait(client, with: 20) == true) }
    }

    @discardableResult
    mutating func mustWait(
      _ client: UInt64, with size: Int, _ stage: AdmissionQueue.Stage = .client
    )
      -> Bool
    {
      queue.note(size << 10, of: ConnectionID(.http, client), at: stage)
    }

    /// The clients that are admitted from now until so much later.
    mutating func admit(within time: UInt64 = 0) -> [UInt64] {
      defer { now += time }
      return (now...now + time).flatMap {
        queue.admit(besides: LargeRequests(), now: $0 * nanosecondsPerMillisecond).map(\.number)
      }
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
    let waits = port.queue.note(2 << 20, of: ConnectionID(.http, 9), isLarge: true)
    #expect(!waits && !port.mustWait(8, with: 15))
  }

  @Test func theQueueEndsWhenAllFit() {
    var port = Port()
    port.mustWait(1, with: 0)
    #expect(port.admit() == [3, 4, 5, 6, 7] && !port.queue.hasWaiters)
    for client in 2...7 as ClosedRange<UInt64> { port.mustWait(client, with: 0) }
    #expect(port.queue.total == 0)
  }

  @Test func silentClientsDoNotStopOthers() {
    var port = Port()
    #expect(port.admit(within: 74) == [3, 4] && port.admit(within: 1) == [5, 6])
    #expect(port.mustWait(3, with: 40) == true, "it has lost its turn")
  }

  @Test func slowClientsDoNotStopOthers() {
    var port = Port()
    #expect(port.admit() == [3, 4])
    for step in 1...20 {
      for client: UInt64 in [3, 4] { port.mustWait(client, with: 20 + step) }
      #expect(port.admit(within: 25) == [])
    }
    #expect(port.admit(within: 25) == [5, 6])
  }

  @Test(arguments: [false, true]) func nobodyWaitsForBlockedClientsUnlessMemoryIsFull(isFull: Bool)
  {
    var port = Port()
    port.queue.allowance.isFull = isFull
    for client: UInt64 in [1, 2] { port.mustWait(client, with: 1_024, .blocked) }
    #expect(port.admit() == (isFull ? [3] : [3, 4, 5, 6, 7]))
    #expect(port.queue.total == 2_148 << 10)
  }

  /// Their group may be down.
  @Test(arguments: [false, true]) func othersWaitForAnAnswerForALimitedTime(isFull: Bool) {
    var port = Port()
    port.queue.allowance.isFull = isFull
    for client in port.admit() { port.mustWait(client, with: 1_100, .node) }
    #expect(port.admit(within: isFull ? 3_950 : 950) == [] && port.admit(within: 100) != [])
  }

  @Test func theNextRequestOfAPipelineWaitsBehindOthers() {
    var port = Port()
    #expect(port.admit() == [3, 4])
    #expect(port.mustWait(3, with: 500, .node) && port.mustWait(3, with: 100))
    #expect(port.admit() == [5])
  }
}
