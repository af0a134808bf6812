import KVEtcdMessages
import KVNamespaces
import KVShardCommands
import ShardKV
import Testing

@testable import KVEtcdService
@testable import KVNodeFixtures
@testable import KVShardService

/// Times are in milliseconds. The leases 1 and 2 last until 3,000.
struct LeaseTimersTests {
  private var group: Group
  private var timers = LeaseTimers()

  init() throws {
    group = try Group()
    timers.beginLeading(now: 0)
    try apply(.grant(1, seconds: 3), .grant(2, seconds: 3), at: 0)
  }

  private mutating func apply(_ operations: NamespaceOperation..., at time: UInt64) throws {
    try apply(operations, at: time)
  }

  private mutating func apply(_ operations: [NamespaceOperation], at time: UInt64) throws {
    let before = try #require(group.machine.namespace(.standard)).lastChange
    group.apply(
      ShardCommand.encode(
        .namespace(NamespaceRequest(.standard, operations), historyMax: 1 << 20), rules: .newest))
    let output = NamespaceOutput(
      name: .standard, id: nil, results: [], previousChange: before, leases: [1, 2])
    timers.note(output, in: try #require(group.machine.namespace(.standard)), now: time * 1_000_000)
  }

  private mutating func due(at time: UInt64) -> [NamespaceOperation?] {
    timers.takeDue(now: time * 1_000_000, max: 10, recordsAges: true).map(\.1)
  }

  /// The leases that end in a group that commits at once.
  private mutating func expired(at time: UInt64, afterWaiting wait: UInt64 = 0) -> [Int64] {
    timers.renewalsWaited(for: wait * 1_000_000, now: time * 1_000_000)
    var all: [NamespaceOperation?] = []
    while case let next = due(at: time), !next.isEmpty {
      all += next
      do { try apply(next.compactMap(\.self), at: time) } catch { Issue.record(error) }
    }
    return all.compactMap { if case .expire(let id, _)? = $0 { id } else { nil } }.sorted()
  }

  @Test mutating func theFirstOutageRestartsALeaseAndTheNextOnlyStopsIt() {
    timers.noteOutage(of: 8_000_000_000, now: 10_000_000_000)
    #expect(expired(at: 10_500) == [])
    timers.noteOutage(of: 9_500_000_000, now: 20_000_000_000)
    #expect(expired(at: 22_499) == [] && expired(at: 22_500) == [1, 2])
  }

  @Test mutating func aLeaderThatCannotCommitProposesNoExpiry() throws {
    #expect(due(at: 3_000).map { $0 == nil } == [true])
    try apply(at: 9_000)
    #expect(expired(at: 11_999) == [] && expired(at: 12_000) == [1, 2])
  }

  @Test mutating func aLeaseThatMovesEachSecondEndsUnlessItIsRenewed() throws {
    var ends: [UInt64: [Int64]] = [:]
    for time in stride(from: 0 as UInt64, to: 20_000, by: 250) {
      if time % 1_000 == 0 {
        timers.note([], now: time * 1_000_000)
        try apply(.renew(1), at: time)
      }
      if case let ids = expired(at: time), !ids.isEmpty { ends[time] = ids }
    }
    #expect(ends == [5_500: [2]])
  }

  @Test mutating func aRenewalThatWasHeldUpSavesItsLease() throws {
    #expect(expired(at: 9_000, afterWaiting: 8_000) == [])
    try apply(.renew(1), at: 9_100)
    #expect(expired(at: 10_999) == [] && expired(at: 11_000) == [2])
  }

  @Test mutating func aShortWaitPostponesAnExpiryOnlyAsLong() {
    #expect(expired(at: 3_000, afterWaiting: 5) == [] && expired(at: 3_005) == [1, 2])
  }

  @Test mutating func leasesEndIfOneWaitFollowsTheOther() {
    #expect(expired(at: 3_000, afterWaiting: 1_000) == [])
    #expect(expired(at: 4_000, afterWaiting: 1_000) == [1, 2])
  }
}
