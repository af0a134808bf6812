import KVBasics
import KVRESP
import KVShardMap
import KVSimulation
import Testing

/// Functions, scripts and keyspace notifications while groups join, leave, drain and undrain.
struct SharedStateScenarios {
  private typealias Lab = SharedStateLab

  private let first = GroupID(1)
  private let second = GroupID(2)
  private let third = GroupID(3)
  private let digest = String(decoding: SHA1(of: Array("incr,k1".utf8)).digits, as: UTF8.self)

  private func notify(_ letters: String) -> [String] {
    ["CONFIG", "SET", "notify-keyspace-events", letters]
  }

  @Test(arguments: [false, true])
  func stateOutlivesTheOriginalGroup(redirects: Bool) throws {
    let store = try Lab(members: 1, redirects: redirects)
    try store.run(Lab.load("f", "1"), ["SCRIPT", "LOAD", "incr,k1"], notify("lK"))
    // The shards have no owner in between, so the groups never compare their states.
    try store.lab.leave([first])
    try store.lab.join([second])
    try store.settle()
    store.lab.stop(first)
    #expect(try store.results(of: "f", at: 2) == ["1"])
    #expect(try store.send(["EVALSHA", digest, "1", "a"], at: 2) == .integer(1))
    #expect(try store.notifications(at: 2) == .bulk("lK"))
  }

  @Test(arguments: [["FUNCTION", "DELETE", "gone"], ["FUNCTION", "FLUSH"]])
  func undrainedGroupHasTheChangesThatItMissed(deletion: [String]) throws {
    let store = try Lab(members: 2)
    try store.run(
      Lab.load("f", "1"), Lab.load("gone", "1"), ["SCRIPT", "LOAD", "incr,k1"], notify("lK"))
    try store.control(.drain([second]))
    try store.run(deletion, Lab.load("f", "2"), ["SCRIPT", "FLUSH"], notify("sE"))
    try store.control(.undrain([second]))
    #expect(try store.results(of: "f") == ["2"])
    #expect(try store.results(of: "gone") == ["none"])
    #expect(try store.send(["SCRIPT", "EXISTS", digest], at: 2) == .array([.integer(0)]))
    #expect(try store.notifications(at: 2) == .bulk("sE"))
  }

  @Test func interruptedChangeReachesAllGroupsOrNone() throws {
    let store = try Lab(members: 3)
    try store.run(Lab.load("f", "0"))
    var outcomes: Set<Bool> = []
    for step in 1...12 {
      let client = store.lab.makeRedisClient()
      client.begin(words: Lab.load("f", "\(step)")) { _ in }
      store.lab.simulator.run(until: store.lab.simulator.now + UInt64(step * step) * 150_000)
      store.lab.stop(first)
      store.lab.start(first)
      try store.lab.run(milliseconds: 4_000)
      let results = try store.results(of: "f", at: 2)
      #expect(results.count == 1)
      outcomes.insert(results == ["\(step)"])
    }
    #expect(outcomes == [false, true])
  }

  @Test func changeWinsOverVersionsOfAFasterClock() throws {
    let store = try Lab(members: 2)
    try store.advanceClocks(of: second)
    for key in store.keys { try store.run(["EVAL", "incr,k1", "1", key]) }
    try store.run(["SCRIPT", "FLUSH"])
    #expect(try store.send(["SCRIPT", "EXISTS", digest], at: 1) == .array([.integer(0)]))
  }

  @Test(arguments: [0, 3_000])
  func clusterClientSendsEachChangeToEveryMaster(pause: Int) throws {
    let store = try Lab(members: 3, redirects: true)
    try store.control(.drain([third]))
    let changes = [
      (Lab.load("f", "1", replaces: false), "1"), (["FUNCTION", "DELETE", "f"], "none"),
    ]
    for (change, result) in changes {
      for group in 1...3 {
        try store.run(change, at: group)
        if result != "none" { #expect(try store.results(of: "f") == [result]) }
        try store.lab.run(milliseconds: pause)
      }
      #expect(try store.results(of: "f") == [result])
      for group in 1...3 { #expect(try store.send(change, at: group).isError) }
    }
  }

  @Test func upgradeUnitesGroupsThatDiffer() throws {
    let store = try Lab(members: 2, level: .six)
    try store.run(Lab.load("f", "1"), Lab.load("rare", "1"), notify("lK"))
    try store.control(.drain([second]))
    try store.run(Lab.load("f", "2"), notify("sE"))
    try store.lab.join([third])
    try store.control(.undrain([second]))
    try store.run(Lab.load("gone", "1"))
    try store.control(.drain([third]))
    try store.run(["FUNCTION", "DELETE", "gone"])
    try #require(try store.results(of: "f") == ["1", "2"])

    try store.upgrade([second])
    try store.run(Lab.load("mixed", "1", replaces: false), at: 2)
    try store.upgrade([third, first])
    try store.lab.run(milliseconds: 3_000)
    #expect(try store.results(of: "f") == ["2"])
    try store.control(.undrain([third]))
    try store.control(.leave([first, second], force: false))
    for (name, result) in [("f", "2"), ("rare", "1"), ("mixed", "1"), ("gone", "none")] {
      #expect(try store.results(of: name, at: 3) == [result])
    }
    #expect(try store.notifications(at: 3) == .bulk("sE"))
  }

  /// Two clients change one library at the same time, while shards move and leaders restart.
  @Test(arguments: UInt64(1)...4)
  func racingChangesLeaveAllShardsEqual(seed: UInt64) throws {
    let store = try Lab(members: 3, replicas: seed % 4 == 0 ? 3 : 1, seed: seed)
    let lab = store.lab
    try store.advanceClocks(of: Lab.groups[lab.random(0...2)])
    let clients = [lab.makeRedisClient(), lab.makeRedisClient()]
    var last = "none"
    var interruptions = 0
    for round in 0..<12 {
      let target = Lab.groups[lab.random(0...2)]
      for shard in 0..<4 where lab.random(0...2) > 0 { try lab.move(ShardID(shard), to: target) }
      if round % 4 == 3 {
        let leader = lab.servers(of: target)[try lab.leader(of: target)]
        lab.simulator.after(UInt64(lab.random(0...200)) * 1_000_000) {
          lab.stop(leader)
          lab.start(leader)
        }
      }
      for step in 0..<5 {
        let (allowed, isCertain) = try race(clients, "\(round).\(step)", lab)
        if !isCertain {
          interruptions += 1
          try #require(interruptions <= (round + 1) / 4, "only a restart may interrupt a change")
          try lab.run(milliseconds: 8_000)
        }
        let found = try store.results(of: "f").filter { !$0.hasPrefix("error") }
        try #require(found.count == 1)
        try #require(found.isSubset(of: isCertain ? allowed : allowed + [last]))
        last = found.first ?? last
      }
      try store.settle()
    }
    try lab.check()
  }

  /// - Returns: what the function may return afterwards, and whether all changes have finished.
  private func race(_ clients: [LabRedisClient], _ label: String, _ lab: LabCluster) throws
    -> (allowed: [String], isCertain: Bool)
  {
    var allowed: [String] = []
    var finished: [Bool] = []
    for (number, client) in clients.enumerated() {
      let result = "\(label).\(number)"
      let changes = [["FUNCTION", "DELETE", "f"], ["FUNCTION", "FLUSH"], Lab.load("f", result)]
      let choice = min(lab.random(0...5), 2)
      allowed.append(choice < 2 ? "none" : result)
      client.address = client.addresses[lab.random(0...client.addresses.count - 1)]
      client.begin(words: changes[choice]) { answer in
        guard case .reply(let reply) = answer else { return finished.append(false) }
        finished.append(!reply.isError || reply == .error("ERR Library not found"))
      }
    }
    try lab.require("the changes") { finished.count == clients.count }
    return (allowed, !finished.contains(false))
  }
}
