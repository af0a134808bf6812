import KVRESP
import KVShardMap
import KVSimulation
import Testing

/// Transactions on busy keys, where each message takes tens of milliseconds.
struct SlowNetworkScenarios {
  private let three: TransactionLab
  /// Two for each group.
  private let keys: [String]
  private var lab: LabCluster { three.lab }

  init() throws {
    let three = try TransactionLab(groups: 3, replicas: 3)
    (self.three, keys) = (three, try (1...3).flatMap { try three.keys(of: $0, 2) })
  }

  private func setRoundTrip(milliseconds: Int) {
    lab.simulator.changeNetwork { network in
      for server in three.groups.flatMap(lab.servers) {
        network.setExtraLatency(milliseconds * 500_000, of: server.host.index)
      }
    }
  }

  /// Clients that repeat their requests while their node is up.
  private final class Load {
    var isOver = false
    var running = 0
    var replies: [RESPReply] = []
    var longestSeconds = 0.0

    func `repeat`(_ lines: [String], at server: SimulatedCluster.Replica, _ lab: LabCluster) {
      let client = lab.makeRedisClient()
      client.address = server.member.redis
      running += 1
      func next() {
        let begin = lab.seconds
        client.begin(lines) { [self] answers in
          longestSeconds = max(longestSeconds, lab.seconds - begin)
          for case .reply(let reply) in answers { replies.append(reply) }
          if !isOver, server.host.isUp, case .reply? = answers.last { return next() }
          running -= 1
        }
      }
      next()
    }
  }

  /// Each key is locked nearly all the time, by transactions of different coordinators.
  @Test(arguments: [("MGET", 3), ("MGET", 1), ("DEL", 3), ("DEL", 1)], [true, false])
  func aCommandOnManyBusyKeysGetsItsTurn(command: (name: String, groups: Int), atLeader: Bool)
    throws
  {
    let (writers, victim) = (Load(), Load())
    let keys = command.groups == 1 ? try three.keys(of: 1, 6) : keys
    setRoundTrip(milliseconds: 100)
    for (place, key) in keys.enumerated() {
      for group in 1...3 where group != (command.groups == 1 ? 1 : place / 2 + 1) {
        let own = try three.keys(of: group, 12)[6 + place]
        writers.repeat(["MSET \(own) 1 \(key) 1"], at: try three.leader(group), lab)
        try lab.run(milliseconds: 70)
      }
    }
    try lab.run(milliseconds: 500)
    let line = ([command.name] + keys).joined(separator: " ")
    victim.repeat([line], at: try three.leader(atLeader ? 1 : 2), lab)
    try lab.run(milliseconds: 10_000)
    (writers.isOver, victim.isOver) = (true, true)
    try lab.require("all answers") { writers.running + victim.running == 0 }
    #expect(victim.longestSeconds < 8 && writers.longestSeconds < 8)
    #expect(!(victim.replies + writers.replies).contains { $0.isError })
  }

  @Test(arguments: [30, 100], 0..<3)
  func aNodeThatStopsLosesNoJobOfItsClients(roundTrip: Int, replica: Int) throws {
    let (load, checker, total) = (Load(), try three.client(at: 2), 2_000)
    let queues = [keys[0], keys[2], keys[4]]
    for queue in queues {
      _ = try checker.ask("RPUSH \(queue)" + String(repeating: " job", count: total))
    }
    setRoundTrip(milliseconds: roundTrip)
    let server = lab.servers(of: three.groups[0])[replica]
    for (a, b) in zip(queues, queues.dropFirst() + queues) {
      for node in [server, try three.leader(2), try three.leader(3)] {
        for lines in [
          ["RPOP \(a)"], [a, b, a, b].map { "RPOP \($0)" }, ["BRPOP \(keys[3]) \(a) 1"],
          ["MULTI", "RPOP \(a)", "RPOP \(b)", "EXEC"], ["MULTI", "RPOP \(b)", "RPOP \(a)", "EXEC"],
        ] { load.repeat(lines, at: node, lab) }
      }
    }
    try lab.run(milliseconds: 2_000)
    lab.terminate(server)
    try lab.require("the node to stop", within: 8) { !server.host.isUp }
    load.isOver = true
    try lab.require("all answers") { load.running == 0 }
    func jobs(in reply: RESPReply) -> Int {
      if case .array(let parts) = reply { return parts.map(jobs).reduce(0, +) }
      return reply == .bulk("job") ? 1 : 0
    }
    var found = jobs(in: .array(load.replies))
    #expect(found > 0)
    for queue in queues {
      if case .integer(let length) = try checker.ask("LLEN \(queue)") { found += Int(length) }
    }
    #expect(found == 3 * total)
  }
}
