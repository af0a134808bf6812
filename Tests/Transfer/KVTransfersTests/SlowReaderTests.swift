import KVBackup
import KVBasics
import KVClerk
import KVShardMap
import KVSimulation
import Testing

@testable import KVTransferSimulation
@testable import KVTransfers

/// The time that a command spends on its output does not count against the nodes.
struct SlowReaderTests {
  @Test(arguments: SlowCopy.allCases)
  func aLongPauseLosesNoShard(copy: SlowCopy) throws {
    let world = try TransferWorld(seed: 1, bugs: [], tracer: nil)
    try #require(world.layout.shardCount > 1)
    try world.change(keys: 20)
    try copy.run(in: world)
  }

  @Test func outputDoesNotUseUpThePatienceForAShard() throws {
    let world = try TransferWorld(seed: 1, bugs: [], tracer: nil)
    let second = 1_000 * nanosecondsPerMillisecond
    var run = BackupRun(
      BackupID(rawValue: 1), try world.lab.query(), before: nil, rate: 0, patience: 5 * second,
      seed: 1)
    let shard = try #require(try run.takeQuestions(now: 0).first).shard
    _ = try run.take(.failed(ClerkError(code: .unavailable, message: "")), of: shard, now: 0)
    run.excuse(nanoseconds: 60 * second)
    var later = run
    #expect(try run.takeQuestions(now: 64 * second).map(\.shard) == [shard])
    #expect(throws: Failure.self) { try later.takeQuestions(now: 65 * second) }
  }
}
