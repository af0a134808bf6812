import KVBasics
import KVShardMap
import KVSimulation
import Testing

/// A follower that takes seconds to restore a snapshot, while a client writes.
struct CatchUpScenarios {
  private static let group = GroupID(1)
  private static let snapshotBytes = 4 << 10

  private let lab: LabCluster
  private let client: LabRedisClient
  private let leader: SimulatedCluster.Replica
  private let follower: SimulatedCluster.Replica

  init() throws {
    lab = try LabCluster.with {
      ($0.redis, $0.maxLogBytes, $0.diskReserveBytes) = (.proxy, Self.snapshotBytes, 1 << 20)
      $0.retainedEntries = 4
    }
    try lab.awaitShards(of: [Self.group])
    let place = try lab.leader(of: Self.group)
    leader = lab.servers(of: Self.group)[place]
    follower = lab.servers(of: Self.group)[(place + 1) % 3]
    client = lab.makeRedisClient()
    client.address = leader.member.redis
    lab.stop(follower)
    try write(30)
    lab.start(follower)
    follower.host.backgroundStall = 8_000_000_000
    try lab.run(milliseconds: 3_000)
  }

  /// Writes so many values of 500 bytes.
  /// - Returns: the longest log of the leader in the meantime, in bytes.
  @discardableResult
  private func write(_ count: Int) throws -> Int {
    try (0..<count).reduce(0) { longest, _ in
      #expect(try client.ask("SET key \(lab.randomText(500))") == .ok)
      try lab.run(milliseconds: 10)
      return max(longest, Int(try #require(leader.node).logBytes))
    }
  }

  private func awaitFollower() throws {
    try lab.require("the follower to catch up", within: 20) {
      follower.node?.observation.appliedIndex == leader.node?.observation.commitIndex
    }
  }

  @Test func oneSnapshotIsEnough() throws {
    try write(80)
    try awaitFollower()
    #expect(follower.node?.counters.snapshotsReceived == 1)
    try write(2)
    try lab.checkLogs()
  }

  @Test func theLogDoesNotGrowWithoutLimit() throws {
    let longest = try write(200)
    #expect((15 * Self.snapshotBytes...17 * Self.snapshotBytes).contains(longest))
    try awaitFollower()
  }

  @Test func aLeaderWithLittleDiskSpaceDoesNotWait() throws {
    lab.simulator.leaveRoom(1_900 << 10, on: leader.host)
    #expect(try write(80) < 2 * Self.snapshotBytes)
    try awaitFollower()
  }
}
