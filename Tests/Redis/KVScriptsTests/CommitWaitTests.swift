import KVBasics
import Testing

@testable import KVScripts

struct CommitWaitTests {
  private let millisecond = nanosecondsPerMillisecond

  @Test(arguments: [(1, true), (30, false)] as [(UInt64, Bool)])
  func onlyQuickCommitsAreAwaited(took: UInt64, waits: Bool) {
    var wait = CommitWait()
    wait.proposed(1, now: 0)
    #expect(!wait.isWaiting)
    wait.completed(1, now: took * millisecond)
    wait.proposed(2, now: 40 * millisecond)
    wait.completed(1, now: 40 * millisecond)
    #expect(wait.isWaiting == waits)
    wait.completed(2, now: 41 * millisecond)
    #expect(!wait.isWaiting)
  }

  @Test func aSlowCommitDelaysOneBatch() {
    var wait = CommitWait()
    wait.proposed(1, now: 0)
    wait.completed(1, now: 0)
    wait.proposed(2, now: 0)
    wait.expire(now: 19 * millisecond)
    #expect(wait.deadline == 20 * millisecond)
    wait.expire(now: 20 * millisecond)
    wait.proposed(3, now: 21 * millisecond)
    #expect(!wait.isWaiting)
  }
}
