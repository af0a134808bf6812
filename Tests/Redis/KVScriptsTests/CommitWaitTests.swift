import Testing

@testable import KVScripts

struct CommitWaitTests {
  @Test(arguments: [false, true]) func onlyABusyNodeWaitsForTheLastCommit(hasIdleTime: Bool) {
    var wait = CommitWait()
    wait.hasIdleTime = hasIdleTime
    #expect(!wait.isWaiting)
    wait.proposed(1)
    wait.proposed(2)
    wait.completed(1)
    #expect(wait.isWaiting == !hasIdleTime)
    wait.completed(2)
    #expect(!wait.isWaiting)
  }
}
