import KVBasics
import KVClerk
import KVMigration
import KVRaftMessages
import KVShardCommands
import KVShardMap
import KVWire
import Raft
import ShardKV
import Testing

@testable import KVNodeFixtures

struct MigrationTests {
  private var group: Group
  private var migration: Migration
  private var random = SeededGenerator(seed: 1)

  init() throws {
    group = try Group(isAdopted: false)
    migration = Migration(
      group.identity, Migration.Settings(pollMilliseconds: 100, shardChunkBytes: 99, moveRate: 0))
    migration.level = .newest
  }

  private mutating func requests(after nanoseconds: UInt64 = 0) -> [BackgroundRequest] {
    group.now.monotonic += nanoseconds
    let leader = LeaderContext(now: group.now, term: Term(1), record: Group.record(1))
    return migration.requests(group.machine, leader, &random)
  }

  /// Answers the next request for a configuration, and applies what follows from it.
  private mutating func poll(_ reply: Reply.Body) throws {
    let all = requests(after: second / 5)
    let request = try #require(all.first { $0.key == .configuration })
    for command in migration.finished(
      request, .reply(reply), group.machine, now: group.now.monotonic, clock: 0)
    {
      group.apply(ShardCommand.encode(command))
      migration.noteStep(group.machine)
    }
  }

  @Test mutating func aGroupRegistersAfterItsFirstReportOrHalfASecond() {
    let (first, later) = (requests().map(\.key), requests(after: second / 2).map(\.key))
    #expect(first == [.configuration] && later == [.registration, .configuration])
  }

  @Test mutating func afterAConfigurationTheNextIsRequestedAtOnce() throws {
    try poll(.configuration(group.configuration, controllers: []))
    #expect(group.machine.configuration.number == ConfigNumber(1) && migration.nextRequests == 0)
  }

  @Test mutating func aRestartedGroupWaitsThreeSecondsForTheControllers() {
    migration.catchUp(isCertain: false, now: group.now.monotonic)
    _ = requests(after: 3 * second - 1)
    let waits = migration.isBehind
    _ = requests(after: 1)
    #expect(waits && !migration.isBehind)
  }

  @Test mutating func aGroupFromCopiesWaitsUntilItHasTheNewestConfiguration() throws {
    migration.catchUp(isCertain: true, now: group.now.monotonic)
    _ = requests(after: 100 * second)
    try poll(.configuration(group.configuration, controllers: []))
    let waits = migration.isBehind
    // The first answer raises the revisions.
    for _ in 0..<2 { try poll(.done(ConfigNumber(1))) }
    #expect(waits && !migration.isBehind)
  }

  @Test mutating func aGroupThatWasGivenUpAdoptsNothing() throws {
    var configuration = group.configuration
    configuration.givenUp = [group.identity.groupIdentity]
    try poll(.configuration(configuration, controllers: []))
    let isTold = if case .createdAgain? = migration.findings.first { true } else { false }
    #expect(isTold && group.machine.configuration.number == .zero)
  }
}
