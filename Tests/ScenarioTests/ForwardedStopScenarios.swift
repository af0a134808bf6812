import KVBasics
import KVRESP
import KVRedisPort
import KVShardMap
import KVSimulation
import Testing

/// Redis clients whose requests are forwarded, while a node of one of two groups is asked to stop.
struct ForwardedStopScenarios {
  private static let groups = [GroupID(1), GroupID(2)]

  /// Clients that repeat their requests, and note what must not be answered.
  private final class Load {
    var isOver = false
    var running = 0
    var rounds: [String: Int64] = [:]
    var problems: [String] = []

    func `repeat`(_ lines: [String], as name: String, at address: String, _ lab: LabCluster) {
      let client = lab.makeRedisClient()
      client.address = address
      running += 1
      func next() {
        guard !isOver else { return running -= 1 }
        client.begin(lines) { [self] answers in
          for answer in answers {
            switch answer {
            case .reply(.error(let text, _)):
              problems.append("\(name): \(String(decoding: text, as: UTF8.self))")
            case .lost: problems.append("\(name): the connection ended")
            case .reply: break
            }
          }
          rounds[name, default: 0] += 1
          lab.simulator.after(UInt64(lab.random(0...8_000_000)), next)
        }
      }
      next()
    }
  }

  private static func lab(seed: UInt64 = 1) throws -> LabCluster {
    let lab = try LabCluster.with(groups: groups, seed: seed) { $0.redis = .proxy }
    try lab.awaitShards(of: groups)
    try lab.run(milliseconds: 2_000)
    return lab
  }

  /// A hash tag for each group.
  private static func tags(_ lab: LabCluster, of groups: [GroupID] = groups) throws -> [String] {
    let configuration = try lab.query()
    return try groups.map { group in
      try #require(
        (0..<200).map { "{\($0)}" }.first {
          configuration.owner(of: configuration.layout.shard(of: Array($0.utf8))) == group
        })
    }
  }

  private static func stop(_ server: SimulatedCluster.Replica, _ lab: LabCluster) throws {
    lab.terminate(server)
    try lab.require("\(server.host.name) to stop", within: 2) { !server.host.isUp }
  }

  /// No read shows the forwarding node that the leader is gone.
  @Test(arguments: [1, 6])
  func writesGoOnAfterALeaderHangs(writers: Int) throws {
    let lab = try Self.lab()
    let (key, load) = (try Self.tags(lab)[0], Load())
    let address = lab.servers(of: Self.groups[1])[0].member.redis
    for writer in 0..<writers { load.repeat(["INCR \(key)"], as: "\(writer)", at: address, lab) }
    try lab.run(milliseconds: 200)
    lab.simulator.pause(lab.servers(of: Self.groups[0])[try lab.leader(of: Self.groups[0])].host)
    try lab.run(milliseconds: 12_000)
    #expect(load.problems.count == writers, "\(load.problems)")
    let before = load.rounds
    try lab.run(milliseconds: 200)
    #expect(load.rounds.allSatisfy { $0.value > before[$0.key] ?? 0 })
    load.isOver = true
  }

  /// The write is sent at another moment of the stop each time, by a node that has not asked since
  /// the stop began.
  @Test func aWriteOnItsWayIsNotLost() throws {
    let lab = try Self.lab()
    let (key, client) = (try Self.tags(lab)[0], lab.makeRedisClient())
    client.address = lab.servers(of: Self.groups[1])[0].member.redis
    for step: Int64 in 0..<20 {
      #expect(try client.ask("INCR \(key)") == .integer(2 * step + 1))
      let leader = lab.servers(of: Self.groups[0])[try lab.leader(of: Self.groups[0])]
      lab.terminate(leader)
      lab.simulator.run(until: lab.simulator.now + UInt64(step) * 400_000)
      guard case .reply(.integer(2 * step + 2)) = try client.send("INCR \(key)") else {
        throw LabFailure("the write at step \(step) failed")
      }
      try lab.require("the leader to stop", within: 0.2) { !leader.host.isUp }
      lab.start(leader)
      try lab.run(milliseconds: 400)
    }
  }

  @Test(arguments: UInt64(1)...3) func noKindOfRequestFails(seed: UInt64) throws {
    let lab = try Self.lab(seed: seed)
    let (tags, group) = (try Self.tags(lab), Self.groups[Int(seed % 2)])
    let checker = lab.makeRedisClient()
    for round in 0..<3 {
      let (leader, load) = (lab.servers(of: group)[try lab.leader(of: group)], Load())
      let others = Self.groups.flatMap(lab.servers).filter { $0.host !== leader.host }
      for server in others {
        let (a, b) = (
          "\(tags[0])\(round)\(server.host.name)", "\(tags[1])\(round)\(server.host.name)"
        )
        let work = [
          "\(a)p": ["INCR \(a)p", "INCR \(b)p"],
          "\(a)t": ["MULTI", "INCR \(a)t", "INCR \(b)t", "EXEC", "MGET \(a)t \(b)t"],
          "\(a)s": ["EVAL incr,k1;incr,k2 2 \(a)s \(b)s"],
          "\(b)s2": ["EVAL incr,k1;incr,k2 2 \(b)s2 \(a)s2"],
          "\(a)w": ["BLMOVE \(a)l \(b)l LEFT LEFT 0.05", "BLPOP \(a)x \(b)l 0.05", "INCR \(a)w"],
          "\(b)j": ["LPUSH \(a)l job", "PUBLISH news job", "INCR \(b)j"],
        ]
        for name in work.keys.sorted() {
          load.repeat(work[name] ?? [], as: name, at: server.member.redis, lab)
        }
      }
      try lab.run(milliseconds: 60)
      try Self.stop(leader, lab)
      lab.start(leader)
      try lab.run(milliseconds: 60)
      load.isOver = true
      try lab.require("all answers") { load.running == 0 }
      #expect(load.problems == [])
      for (key, count) in load.rounds.sorted(by: <) {
        #expect(try checker.ask("GET \(key)") == .bulk("\(count)"), "\(key)")
      }
      try lab.run(milliseconds: 400)
    }
  }

  /// The clients of the node itself lose their connections, but no element that they have popped.
  /// `depth` commands are sent together; the deepest pipelines outlast the stop.
  @Test(arguments: [(leads: true, depth: 1), (false, 1), (true, 20), (false, 3_000)])
  func itsOwnClientsLoseNoElement(leads: Bool, depth: Int) throws {
    let lab = try Self.lab()
    let (tags, checker) = (try Self.tags(lab), lab.makeRedisClient())
    let (urgent, usual, total) = ("\(tags[0])urgent", "\(tags[1])usual", 20_000)
    checker.address = lab.servers(of: Self.groups[1])[0].member.redis
    #expect(
      try checker.ask("RPUSH \(usual)" + String(repeating: " job", count: total))
        == .integer(Int64(total)))
    let place = try lab.leader(of: Self.groups[0]) + (leads ? 0 : 1)
    let server = lab.servers(of: Self.groups[0])[place % 3]
    var (taken, running) = (0, 0)
    for line in ["BRPOP \(urgent) \(usual) 0", "BLPOP \(usual) 0", "RPOP \(usual)", "BRPOP none 0"]
    {
      let client = lab.makeRedisClient()
      client.address = server.member.redis
      running += 1
      // Plain pops share an entry, and would empty the list.
      let depth = line.hasPrefix("B") ? depth : min(depth, 20)
      func next() {
        client.begin(Array(repeating: line, count: depth)) { answers in
          let replies = answers.compactMap { if case .reply(let reply) = $0 { reply } else { nil } }
          taken += replies.count { !$0.isError && $0 != .null }
          if replies.count == depth { next() } else { running -= 1 }
        }
      }
      next()
    }
    try lab.run(milliseconds: 50)
    lab.terminate(server)
    try lab.require("the node to stop", within: depth > 100 ? 1.2 : 0.5) { !server.host.isUp }
    try lab.require("the connections to end") { running == 0 }
    try lab.run(milliseconds: 500)
    #expect(taken > 0 && taken < total)
    #expect(try checker.ask("LLEN \(usual)") == .integer(Int64(total - taken)))
  }

  /// No successor finishes the pipelines and transactions that it coordinates or has locked for.
  @Test(arguments: [RedisSettings.PipelineOrder.all, .key], UInt64(1)...6)
  func theOnlyReplicaOfAGroupLosesNoElement(order: RedisSettings.PipelineOrder, seed: UInt64) throws
  {
    let groups = Self.groups + [GroupID(3)]
    let lab = try LabCluster.with(groups: groups, seed: seed) {
      ($0.redis, $0.pipelineOrder, $0.groups) = (.proxy, order, groups.map { ($0, 1) })
    }
    try lab.awaitShards(of: groups)
    try lab.run(milliseconds: 2_000)
    let (tags, checker, total) = (try Self.tags(lab, of: groups), lab.makeRedisClient(), 5_000)
    let servers = groups.flatMap(lab.servers)
    for tag in tags {
      _ = try checker.ask("RPUSH \(tag)" + String(repeating: " job", count: total))
    }
    var (taken, running, isOver, errors) = (0, 0, false, Set<String>())
    func count(_ reply: RESPReply) {
      if case .array(let parts) = reply { parts.forEach(count) }
      if case .error(let text, _) = reply { errors.insert(String(decoding: text, as: UTF8.self)) }
      if reply == .bulk("job") { taken += 1 }
    }
    for (a, b) in zip(tags, tags.dropFirst() + tags) {
      for server in servers {
        for lines in [
          [a, b, a, b].map { "RPOP \($0)" }, ["BRPOP \(a)none \(b) 1"],
          ["MULTI", "RPOP \(a)", "RPOP \(b)", "EXEC"], ["MULTI", "RPOP \(b)", "RPOP \(a)", "EXEC"],
        ] {
          let client = lab.makeRedisClient()
          client.address = server.member.redis
          running += 1
          func next() {
            client.begin(lines) { answers in
              for case .reply(let reply) in answers { count(reply) }
              if !isOver, server.host.isUp, case .reply? = answers.last { return next() }
              running -= 1
            }
          }
          next()
        }
      }
    }
    try lab.run(milliseconds: 100)
    try Self.stop(servers[Int(seed % 3)], lab)
    isOver = true
    try lab.run(milliseconds: seed % 2 == 0 ? 6_000 : 100)
    lab.start(servers[Int(seed % 3)])
    try lab.require("all answers") { running == 0 }
    #expect(!errors.contains { $0.contains("unknown") }, "\(errors)")
    try lab.run(milliseconds: 1_000)
    var left = 0
    for tag in tags {
      if case .integer(let length) = try checker.ask("LLEN \(tag)") { left += Int(length) }
    }
    #expect(taken > 0 && left > 0 && taken + left == 3 * total)
  }

  /// The next leader has the write at once, but no other disk has it for 0.8 s.
  @Test func aSlowCommitIsAwaited() throws {
    let lab = try Self.lab()
    lab.simulator.syncsInThread = true
    let (key, client) = (try Self.tags(lab)[0], lab.makeRedisClient())
    client.address = lab.servers(of: Self.groups[1])[0].member.redis
    #expect(try client.ask("INCR \(key)") == .integer(1))
    try lab.run(milliseconds: 50)
    let (servers, place) = (lab.servers(of: Self.groups[0]), try lab.leader(of: Self.groups[0]))
    for slow in [place, (place + 1) % 3] { servers[slow].host.syncStall = 800_000_000 }
    lab.simulator.after(10_000_000) { lab.terminate(servers[place]) }
    #expect(try client.ask("INCR \(key)", repeats: false) == .integer(2))
    try lab.require("the leader to stop", within: 1) { !servers[place].host.isUp }
  }

  @Test func aLongAnswerIsFetchedToItsEnd() throws {
    let lab = try Self.lab()
    let (key, client) = (try Self.tags(lab)[0], lab.makeRedisClient())
    let (other, value) = (
      lab.servers(of: Self.groups[1])[0], String(repeating: "x", count: 3 << 20)
    )
    client.address = other.member.redis
    #expect(try client.ask("SET \(key) \(value)") == .ok)
    let leader = lab.servers(of: Self.groups[0])[try lab.leader(of: Self.groups[0])]
    lab.simulator.changeNetwork { $0.setExtraLatency(20_000_000, of: other.host.index) }
    lab.simulator.after(60_000_000) { lab.terminate(leader) }
    let isComplete = try client.ask("GET \(key)", repeats: false) == .bulk(value)
    #expect(isComplete)
    try lab.require("the leader to stop", within: 0.2) { !leader.host.isUp }
  }

  @Test func aNodeThatDoesNotLeaveDelaysTheStopOnlyForAWhile() throws {
    let lab = try Self.lab()
    let (key, client) = (try Self.tags(lab)[0], lab.makeRedisClient())
    let other = lab.servers(of: Self.groups[1])[0]
    client.address = other.member.redis
    #expect(try client.ask("INCR \(key)") == .integer(1))
    lab.simulator.pause(other.host)
    try Self.stop(lab.servers(of: Self.groups[0])[try lab.leader(of: Self.groups[0])], lab)
  }
}
