import KVBasics
import KVClerk
import KVLinks
import KVRaftMessages
import KVShardMap
import KVWire
import Raft
import Testing

/// What a clerk does whose controllers do not answer, or who was told of other nodes only.
struct ClerkSearchTests {
  /// Whose nodes say how they are, and that the groups know this configuration.
  func cluster(
    _ addresses: [String], knows configuration: Configuration? = nil
  ) throws -> FakeCluster {
    let cluster = try FakeCluster()
    cluster.clerk = Clerk(
      settings: ClerkSettings(), controllers: addresses, cluster: nil,
      portKind: PortKind(rawValue: 0),
      seed: 1)
    for node in cluster.nodes.values {
      let name = node.address.prefix { $0 != ":" }
      let replicas = (1...3).map {
        ReplicaAddress(id: ReplicaID(rawValue: UInt64($0)), peer: "\(name):\($0)")
      }
      node.script = { [unowned cluster, unowned node] request in
        guard request.body == .status else { return .ordinary }
        let isLeading = node.leader == nil
        var status = NodeStatus(
          cluster: FakeCluster.clusterID, group: node.group,
          replica: ReplicaID(rawValue: UInt64(node.address.suffix(1)) ?? 0),
          role: isLeading ? .leader : .follower
        ) { status in
          status.term = Term(1)
          status.leader = node.knowsLeader ? ReplicaID(rawValue: 1) : nil
          status.replicas = replicas
          status.voters = replicas.map(\.id)
        }
        if node.group != .none {
          status.controllers.addresses = ["c:1", "c:2", "c:3"]
        }
        if node.group != .none && isLeading || !node.knowsLeader {
          status.controllers.configuration = configuration ?? cluster.configuration
        }
        return .reply(.status(status))
      }
    }
    return cluster
  }

  func stopControllers(_ cluster: FakeCluster, except survivor: String = "") throws {
    for address in ["c:1", "c:2", "c:3"] where address != survivor {
      try cluster.node(address).mode = .refusing
    }
  }

  @Test("by the address of any replica, the controllers are found at once")
  func addressOfAReplica() throws {
    let cluster = try cluster(["g1:2"])
    let put = cluster.put("a", "1")
    let query = cluster.submit(.query(nil))
    cluster.runUntilFinished()
    #expect(cluster.reply(put) == .written(.written(version: 1)))
    #expect(cluster.reply(query) == .configuration(cluster.configuration, controllers: []))
    #expect(try #require(cluster.finished[put]).at < 1_200 * millisecond)
    #expect(cluster.clerk.controllersOweSince == nil)
  }

  @Test(
    "without controllers the groups' configuration is used, and a write is done once",
    arguments: [["g1:2"], ["c:2", "g2:3"], ["c:1", "c:2", "c:3"]])
  func noMajority(addresses: [String]) throws {
    let cluster = try cluster(addresses)
    // What is left of the controllers knows nobody who leads.
    try stopControllers(cluster, except: "c:2")
    try cluster.node("c:2").leader = "c:1"
    try cluster.node("c:2").knowsLeader = false
    try cluster.node("g2:1").repliesToLose = 2
    #expect(cluster.answer(to: .put("a", "1")) == .written(.written(version: 1)))
    #expect(try #require(cluster.groups[GroupID(2)]).applied == 1)
    // Then nothing has to be waited for.
    let begin = cluster.now
    let get = cluster.submit(.get(key: Array("a".utf8)))
    cluster.runUntilFinished()
    #expect(cluster.reply(get) == .value(Array("1".utf8), version: 1))
    #expect(try #require(cluster.finished[get]).at < begin + 100 * millisecond)
  }

  @Test("what others know is not used while the controllers answer, however late")
  func controllersWin() throws {
    var old = try FakeCluster().configuration
    old.shards[1].owner = GroupID(1)
    let cluster = try cluster(["g1:2"], knows: old)
    cluster.configuration.number = ConfigNumber(5)
    for address in ["c:1", "c:2", "c:3"] { try cluster.node(address).mode = .refusing }
    let put = cluster.put("a", "1")
    cluster.run(for: 500 * millisecond)
    #expect(cluster.finished[put] == nil && cluster.clerk.configuration == nil)
    for address in ["c:1", "c:2", "c:3"] { try cluster.node(address).mode = .up }
    cluster.runUntilFinished()
    #expect(cluster.reply(put) == .written(.written(version: 1)))
    #expect(cluster.clerk.configuration?.number == ConfigNumber(5))
    #expect(try cluster.node("g1:1").writes.isEmpty)
  }

  @Test("controllers that come back are asked again, and what they know counts")
  func controllersComeBack() throws {
    let cluster = try cluster(["g1:2"])
    try stopControllers(cluster)
    cluster.put("a", "1")
    cluster.runUntilFinished()
    #expect(cluster.clerk.configuration?.number == ConfigNumber(1))
    try cluster.move(1, to: GroupID(1))
    for address in ["c:1", "c:2", "c:3"] { try cluster.node(address).mode = .up }
    // Nothing tells of the move but the controllers.
    for _ in 0..<8 {
      cluster.put("b", "1")
      cluster.run(for: 400 * millisecond)
    }
    #expect(cluster.clerk.configuration?.number == ConfigNumber(2))
  }

  @Test("a configuration of its owner's own is used in the same way")
  func suggestion() throws {
    let cluster = try FakeCluster()
    try stopControllers(cluster)
    cluster.clerk.suggest(cluster.configuration)
    let put = cluster.put("a", "1")
    cluster.runUntilFinished()
    #expect(cluster.reply(put) == .written(.written(version: 1)))
    #expect(try #require(cluster.finished[put]).at >= 2_000 * millisecond)
  }
}
