import KVBasics
import KVClerk
import KVShardMap
import KVWire
import Testing

/// Reads that keep a node busy for longer than an attempt may take.
struct LongReadTests {
  private static let read = ClerkOperation.redis(ShardID(0), work: [7], isWrite: false)

  private func cluster() throws -> FakeCluster {
    var settings = ClerkSettings()
    settings.awaitsLongReads = true
    return try FakeCluster(settings: settings)
  }

  @Test func aBusyLeaderIsAskedOnce() throws {
    let cluster = try cluster()
    let leader = try cluster.node("g1:1")
    leader.script = { _ in .late(.redis([8]), by: 4_500 * millisecond) }
    let reads = (0..<3).map { _ in cluster.submit(Self.read) }
    cluster.runUntilFinished()
    #expect(reads.allSatisfy { cluster.reply($0) == .redis([8]) })
    #expect(leader.works.count == reads.count)
  }

  @Test func aNewLeaderIsFoundWhileTheOldOneIsSilent() throws {
    let cluster = try cluster()
    #expect(cluster.answer(to: Self.read) == .redis([7]))
    try cluster.node("g1:1").mode = .blackHole
    let id = cluster.submit(Self.read, for: 4_000 * millisecond)
    cluster.run(for: 2_000 * millisecond)
    try cluster.lead("g1:2")
    cluster.runUntilFinished()
    #expect(cluster.reply(id) == .redis([7]))
  }

  @Test func aPieceOfABackupMayArriveSlowly() throws {
    let cluster = try cluster()
    try cluster.node("g1:1").script = { _ in .slow(.redis([8]), over: 4_000 * millisecond) }
    let id = cluster.submit(
      .redisAt(address: "g1:1", ShardID(0), work: [7]), for: 3_000 * millisecond)
    cluster.runUntilFinished()
    #expect(cluster.reply(id) == .redis([8]))
  }

  @Test func theReadStillEndsWithItsTime() throws {
    let cluster = try cluster()
    try cluster.node("g1:1").script = { _ in .silence }
    #expect(try cluster.failure(of: Self.read).code == .unavailable)
  }
}
