import KVRESP
import Testing

@testable import KVRedisCommands
@testable import KVRedisSessions

/// What clients are told of leaders and replicas, from values.
struct ReplicationReplyTests {
  private static func map(_ health: ClusterMap.Health) -> ClusterMap {
    var nodes = ["a", "b"].map { name in
      ClusterMap.Node(
        id: String(repeating: name, count: 40), host: "10.0.0.1", port: 6379, peerPort: 7000)
    }
    nodes[0].health = health
    let group = ClusterMap.Group(slots: [0...16_383], nodes: nodes, leader: 0, epoch: 1)
    return ClusterMap(groups: [group], epoch: 1, own: nodes[1].id)
  }

  private static func ask(_ line: String, _ change: (inout ModelServer) -> Void) -> String {
    var server = ModelServer()
    server.settings.isCluster = true
    change(&server)
    var session = RedisSession(id: 7, settings: server.settings)
    return server.answer(line, &session)
  }

  /// Until a leader has failed for certain another may be elected, and the cluster is well.
  @Test(
    arguments: [
      (.online, "ok", 16_384, 0, 0), (.suspected, "ok", 0, 16_384, 0),
      (.fail, "fail", 0, 0, 16_384),
    ] as [(ClusterMap.Health, String, Int, Int, Int)])
  func slotsAreAsWellAsTheirLeader(
    health: ClusterMap.Health, state: String, well: Int, suspected: Int, failed: Int
  ) {
    let text = Self.ask("CLUSTER INFO") { $0.map = Self.map(health) }
    #expect(text.contains("cluster_state:\(state) "))
    #expect(text.contains("cluster_slots_ok:\(well) cluster_slots_pfail:\(suspected) "))
    #expect(text.contains("cluster_slots_fail:\(failed) "))
  }

  @Test func keysOfAFailedLeaderAreNotServed() {
    let keys = KeySlots(of: [[97]])
    func text(_ health: ClusterMap.Health) -> String? {
      Self.map(health).refusal(of: keys, mayBeStale: false).map {
        String(decoding: $0.text, as: UTF8.self)
      }
    }
    #expect(text(.suspected) == "MOVED 15495 10.0.0.1:6379")
    #expect(text(.fail) == "CLUSTERDOWN The cluster is down")
    #expect(Self.map(.fail).refusal(of: keys, mayBeStale: true) == nil)
  }

  @Test func roleNamesTheOthers() {
    let leader = Self.ask("ROLE") {
      $0.facts.replication.appliedIndex = 9
      $0.facts.replication.replicas = [
        .init(host: "10.0.0.2", port: 6380, index: 8, lagSeconds: 0)
      ]
    }
    #expect(leader == "*3 $6 master :9 *1 *3 $8 10.0.0.2 $4 6380 $1 8")
    let replica = Self.ask("ROLE") {
      $0.facts.replication.isLeader = false
      $0.facts.replication.leader = ("10.0.0.1", 6379)
    }
    #expect(replica == "*5 $5 slave $8 10.0.0.1 :6379 $9 connected :0")
  }

  @Test func waitReadsItsArgumentsAsRedisDoes() {
    func answer(_ line: String) -> String { Self.ask(line) { _ in } }
    #expect(answer("WAIT x 1") == "-ERR value is not an integer or out of range")
    #expect(answer("WAIT 1 x") == "-ERR timeout is not an integer or out of range")
    #expect(answer("WAIT 1 -1") == "-ERR timeout is negative")
  }

  /// EXEC waits for nobody.
  @Test func waitWithinATransactionCounts() {
    var server = ModelServer()
    server.facts.replication.acknowledging = 2
    var session = RedisSession(id: 7, settings: server.settings)
    let answers = ["MULTI", "WAIT 5 0", "EXEC"].map { server.answer($0, &session) }
    #expect(answers == ["+OK", "+QUEUED", "*1 :2"])
  }
}
