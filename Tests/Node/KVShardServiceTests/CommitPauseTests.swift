import Testing

@testable import KVNodeFixtures
@testable import KVShardService

struct CommitPauseTests {
  private var pause = CommitPause()

  private mutating func begin(_ ticket: UInt64, at millisecond: UInt64) -> UInt64? {
    pause.expire(now: millisecond * 1_000_000)
    return pause.begin(ticket, number: millisecond, milliseconds: 30, now: millisecond * 1_000_000)
  }

  @Test mutating func backupsCannotKeepALeaderFromCommitting() {
    let numbers = [begin(1, at: 10), begin(1, at: 20), begin(2, at: 20), begin(2, at: 40)]
    #expect(numbers == [10, 10, nil, nil] && !pause.isActive)
    // A late copy of the first request must not look like the same pause.
    let later = [begin(1, at: 159), begin(1, at: 160)]
    #expect(later == [nil, 160])
  }
}
