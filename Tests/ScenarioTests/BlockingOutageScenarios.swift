import KVRESP
import KVShardMap
import KVSimulation
import Testing

/// Clients that wait in blocking commands while their node cannot reach some leader.
struct BlockingOutageScenarios {
  private final class Worker {
    var reply: RESPReply?

    var error: String {
      if case .error(let text, _)? = reply { String(decoding: text, as: UTF8.self) } else { "" }
    }

    /// Whether it was told that nothing was changed.
    var isRefused: Bool { error.hasPrefix("CLUSTERDOWN") || error.hasPrefix("TRYAGAIN") }
  }

  private let three: TransactionLab
  /// One for each group.
  private let keys: [String]
  private var lab: LabCluster { three.lab }
  private var groups: [GroupID] { three.groups }

  init() throws {
    let three = try TransactionLab(groups: 3, replicas: 3)
    (self.three, keys) = (three, try (1...3).map { try three.keys(of: $0)[0] })
  }

  private func node(of place: Int, leads: Bool) throws -> SimulatedCluster.Replica {
    lab.servers(of: groups[place])[(try lab.leader(of: groups[place]) + (leads ? 0 : 1)) % 3]
  }

  private func begin(_ line: String, at node: SimulatedCluster.Replica) throws -> Worker {
    let (client, worker) = (lab.makeRedisClient(), Worker())
    client.address = node.member.redis
    client.begin(line) { if case .reply(let reply) = $0 { worker.reply = reply } }
    try lab.run(milliseconds: 100)
    return worker
  }

  private func isolate(_ node: SimulatedCluster.Replica) {
    let others = groups.flatMap { lab.servers(of: $0) }.map(\.host.index)
    lab.simulator.changeNetwork { network in
      for other in others where other != node.host.index {
        network.cut(from: other, to: node.host.index)
        network.cut(from: node.host.index, to: other)
      }
    }
  }

  @Test(arguments: ["BLPOP KEY 5", "BLPOP KEY 0", "XREAD BLOCK 5000 STREAMS KEY $"], [0, 1])
  func aNodeThatIsCutOffDoesNotSayThatNothingCame(pop: String, place: Int) throws {
    let (leader, follower) = (try node(of: 0, leads: true), try node(of: place, leads: false))
    let worker = try begin(pop.replacing("KEY", with: keys[0]), at: follower)
    isolate(follower)
    let push = pop.hasPrefix("X") ? "XADD \(keys[0]) * job 1" : "RPUSH \(keys[0]) job"
    #expect(try begin(push, at: leader).reply?.isError == false)
    try lab.require("an answer", within: pop.hasSuffix("0") ? 25 : 12) { worker.reply != nil }
    #expect(worker.isRefused, "\(worker.error)")
  }

  /// The node's requests still arrive, so an attempt would take the job and lose it.
  @Test(arguments: ["0", "3"], [0, 300])
  func aWorkerTakesNothingWhileAnswersAreLost(timeout: String, phase: Int) throws {
    let follower = try node(of: 1, leads: false)
    let worker = try begin("BLPOP \(keys[0]) \(timeout)", at: follower)
    try lab.run(milliseconds: phase)
    _ = try begin("GET \(keys[0])", at: follower)
    lab.simulator.changeNetwork { network in
      for server in lab.servers(of: groups[0]) {
        network.cut(from: server.host.index, to: follower.host.index)
      }
    }
    let leader = try node(of: 0, leads: true)
    _ = try begin("RPUSH \(keys[0]) job", at: leader)
    try lab.require("an answer", within: 25) { worker.reply != nil }
    #expect(worker.isRefused, "\(worker.error)")
    #expect(try begin("LLEN \(keys[0])", at: leader).reply == .integer(1))
  }

  @Test func theAnswersOfOneGroupDoNotHideThatAnotherIsDown() throws {
    let workers = try ["5", "0"].map {
      try begin("BLPOP \(keys[1]) \(keys[2]) \($0)", at: node(of: 0, leads: true))
    }
    lab.stop(groups[2])
    try lab.require("answers", within: 30) { workers.allSatisfy { $0.reply != nil } }
    #expect(workers.allSatisfy { $0.reply?.isError == true })
  }

  @Test(arguments: [0, 1]) func aShortOutageEndsNoWait(place: Int) throws {
    let follower = try node(of: place, leads: false)
    let workers = try ["0", "60"].map { try begin("BLPOP \(keys[0]) \($0)", at: follower) }
    let others = lab.servers(of: groups[0]).filter { $0.host !== follower.host }
    for _ in 0..<3 {
      for server in others { lab.stop(server) }
      try lab.run(milliseconds: 6_000)
      for server in others { lab.start(server) }
      try lab.run(milliseconds: 5_000)
    }
    #expect(workers.compactMap(\.reply) == [])
    _ = try begin("RPUSH \(keys[0]) job", at: follower)
    #expect(workers.compactMap(\.reply) == [.array([.bulk(keys[0]), .bulk("job")])])
  }

  /// The first worker is woken for a job, but its destination is no list.
  @Test func aWorkerWhoseAttemptFailsLeavesTheJobsToOthers() throws {
    let node = try node(of: 0, leads: true)
    _ = try begin("SET \(keys[2]) text", at: node)
    let mover = try begin("BLMOVE \(keys[1]) \(keys[2]) LEFT LEFT 0", at: node)
    let workers = try (0..<3).map { _ in try begin("BLPOP \(keys[1]) 0", at: node) }
    for served in 1...3 {
      _ = try begin("RPUSH \(keys[1]) job", at: node)
      #expect(workers.count { $0.reply?.isError == false } == served)
    }
    #expect(mover.error.hasPrefix("WRONGTYPE"))
  }
}
