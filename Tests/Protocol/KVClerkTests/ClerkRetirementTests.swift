import KVBasics
import KVClerk
import KVShardMap
import KVWire
import Testing

/// Connections that the clerk closes although they work.
struct ClerkRetirementTests {
  private static let write = ClerkOperation.redis(ShardID(1), work: [1], isWrite: true)

  @Test func aStoppingNodeGetsNoMoreRequestsButItsAnswersAreAwaited() throws {
    let cluster = try FakeCluster(holding: "1")
    let node = try cluster.node("g2:1")
    node.script = { _ in .bytes(FrameCodec.encode(.stopping)) }
    let first = cluster.submit(Self.write)
    cluster.run(for: 10 * millisecond)
    let second = cluster.submit(Self.write)
    cluster.run(for: 10 * millisecond)
    #expect(node.works.count == 1 && cluster.finished[first] == nil)

    try cluster.lead("g2:2")
    let id = try #require(node.requests.last?.request.id)
    cluster.send(.reply(Reply(id: id, body: .refused(.wrongLeader(hint: "g2:2")))), from: "g2:1")
    cluster.runUntilFinished()
    #expect(cluster.reply(first) == .redis([1]) && cluster.reply(second) == .redis([1]))
    #expect(node.works.count == 1 && !cluster.isConnected(to: "g2:1"))
  }

  /// The leader's host name still had the IP address that a controller or another group has now.
  @Test(arguments: [GroupID.none, GroupID(1)])
  func aConnectionToAnotherGroupIsOpenedAgain(group: GroupID) throws {
    let cluster = try FakeCluster()
    let node = try cluster.node("g2:1")
    let welcome = Welcome(
      version: 1, cluster: FakeCluster.clusterID, group: group,
      identity: GroupIdentity(rawValue: 101), replica: ReplicaID(rawValue: 1), level: .newest)
    node.greeting = FrameCodec.encode(.welcome(welcome))
    let put = cluster.put("a", "1", for: 2_000 * millisecond)
    cluster.run(while: { !cluster.connects.contains("g2:1") })
    cluster.run(for: 2 * millisecond)
    node.greeting = nil
    cluster.runUntilFinished()
    #expect(cluster.reply(put) != nil)
  }

  /// The same with the IP address of a follower, which names the address that the clerk has used.
  @Test func aConnectionToAnotherReplicaIsOpenedAgain() throws {
    let cluster = try FakeCluster(holding: "1")
    let before = cluster.connects.count { $0 == "g2:1" }
    try cluster.node("g2:1").script = { _ in
      let isNew = cluster.connects.count { $0 == "g2:1" } > before
      return isNew ? .ordinary : .reply(.refused(.wrongLeader(hint: "g2:1")))
    }
    #expect(cluster.answer(to: .put("a", "2"), for: 2_000 * millisecond) != nil)
  }
}
