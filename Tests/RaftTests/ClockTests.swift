import KVBasics
import Raft
import Testing

/// The group's clock, by which keys and sessions end: whatever the wall clocks of its machines do,
/// it goes on about as fast as time passes.
struct ClockTests {
  private static let hour: Int64 = 3_600_000

  /// Milliseconds by which the group's clock is ahead of the time that has passed, as a write of
  /// now shows.
  private static func lead(_ cluster: Cluster) throws -> Int64 {
    var leader = cluster.connectedNodes.first(where: cluster.isLeader)
    if leader == nil { leader = try cluster.checkOneLeader() }
    let number = try #require(leader)
    _ = try #require(cluster.propose(1, at: number))
    let stamp = try #require(cluster.nodes[number].raft).lastStamp
    try cluster.check()
    return Int64(stamp) - 1_700_000_000_000 - Int64(cluster.now / 1_000)
  }

  private static func set(_ skew: Int64, of nodes: Range<Int>, in cluster: Cluster) {
    for node in nodes { cluster.nodes[node].skew = skew }
  }

  private static func began(seed: UInt64 = 1) throws -> Cluster {
    let cluster = Cluster(3, seed: seed)
    cluster.run(milliseconds: 5_000)
    #expect(try abs(lead(cluster)) < 40)
    return cluster
  }

  /// A single wrong clock is not the median.
  @Test(arguments: [hour, -hour, -20_000] as [Int64], [1, 2])
  func clocksThatAreWrongForAMomentMoveNothing(skew: Int64, wrong: Int) throws {
    let cluster = try Self.began()
    Self.set(skew, of: 0..<wrong, in: cluster)
    cluster.run(milliseconds: 1_500)
    #expect(try abs(Self.lead(cluster)) < (wrong == 1 ? 0 : 1_500 / 16) + 40)
    Self.set(0, of: 0..<2, in: cluster)
    cluster.run(milliseconds: 3_000)
    #expect(try abs(Self.lead(cluster)) < 40)
  }

  /// The others know how long ago the last stamp was.
  @Test(arguments: [hour, -hour] as [Int64])
  func nextLeaderGoesOnWithTheClock(skew: Int64) throws {
    let cluster = try Self.began()
    let leader = try cluster.checkOneLeader()
    cluster.run(milliseconds: 10_000)
    Self.set(skew, of: 0..<3, in: cluster)
    cluster.cut(leader)
    cluster.run(milliseconds: 3_000)
    #expect(try cluster.checkOneLeader() != leader)
    #expect(try abs(Self.lead(cluster)) < 15_000 / 16 + 40)
  }

  /// Nobody knows how long that was, so the wall clocks are believed.
  @Test func timeInWhichAllWereDownCounts() throws {
    let cluster = try Self.began()
    for node in cluster.everyone { cluster.crash(node) }
    cluster.run(milliseconds: 600_000)
    for node in cluster.everyone { cluster.restart(node) }
    cluster.run(milliseconds: 3_000)
    #expect(try abs(Self.lead(cluster)) < 40)
  }

  /// As after an upgrade of a group that took over a wrong time, and a restart: nobody's clock is
  /// as far.
  @Test func clockThatIsAheadGoesOn() throws {
    let cluster = try Self.began()
    Self.set(-Self.hour, of: 0..<3, in: cluster)
    for node in cluster.everyone { cluster.restart(node) }
    cluster.run(milliseconds: 3_000)
    let start = try Self.lead(cluster)
    #expect(-5_000...0 ~= start)
    // Nothing is written, but time passes for keys all the same.
    let leader = try cluster.checkOneLeader()
    let time = Int64(cluster.now / 1_000)
    let before = try #require(cluster.nodes[leader].raft).clock
    cluster.run(milliseconds: 160_000)
    let after = try #require(cluster.nodes[leader].raft).clock
    let passed = Int64(cluster.now / 1_000) - time
    #expect(abs(Int64(after) - Int64(before) - passed * 15 / 16) < 40)
  }

  /// Machines whose clocks are right from now on: the group follows, in time.
  @Test(arguments: [20_000, -20_000] as [Int64]) func clockDriftsToTheMachines(skew: Int64) throws {
    let cluster = try Self.began()
    Self.set(skew, of: 0..<3, in: cluster)
    cluster.run(milliseconds: 160_000)
    #expect(try abs(Self.lead(cluster) - skew / 2) < 100)
    cluster.run(milliseconds: 200_000)
    #expect(try abs(Self.lead(cluster) - skew) < 40)
  }

  /// A shard brought a later time than any stamp: what is applied next is no earlier, and time does
  /// not stand still until the stamps have caught up.
  @Test func clockGoesOnFromWhatWasApplied() throws {
    let cluster = try Self.began()
    for node in cluster.everyone {
      cluster.turn(node) { $0.raiseClock(to: UInt64(1_700_000_000_000 + Self.hour)) }
    }
    let start = try Self.lead(cluster)
    #expect(abs(start - Self.hour) < 6_000)
    cluster.run(milliseconds: 16_000)
    #expect(try abs(start - Self.lead(cluster) - 1_000) < 40)
  }
}
