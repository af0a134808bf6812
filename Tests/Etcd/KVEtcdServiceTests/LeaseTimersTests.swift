import KVEtcdMessages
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
    group.apply(
      ShardCommand.encode(
        .namespace(NamespaceRequest(.standard, operations), historyMax: 1 << 20), rules: .newest))
    timers.note([try #require(group.machine.namespace(.standard))], now: time * 1_000_000)
  }

  private mutating func expired(at time: UInt64, afterWaiting wait: UInt64 = 0) -> [Int64] {
    timers.renewalsWaited(for: wait * 1_000_000, now: time * 1_000_000)
    return timers.takeExpired(now: time * 1_000_000, max: 10)
      .compactMap { if case .expire(let id, _) = $0.1 { id } else { nil } }.sorted()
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
