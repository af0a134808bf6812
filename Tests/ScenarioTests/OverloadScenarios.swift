import KVRESP
import KVShardMap
import Testing

@testable import KVSimulation

/// Crowds, and work that takes long.
struct OverloadScenarios {
  @Test func transactionsOfClientsThatHaveLeftAreDropped() throws {
    let lab = try TransactionLab(groups: 2)
    let (first, second) = (try lab.keys(of: 1)[0], try lab.keys(of: 2)[0])
    let (crowd, other) = (try (0..<50).map { _ in try lab.client(at: 1) }, try lab.leader(2).host)
    lab.lab.simulator.pause(other)
    for client in crowd {
      client.begin(["MULTI", "INCR \(first)", "INCR \(second)", "EXEC"]) { _ in }
    }
    try lab.lab.run(milliseconds: 400)
    for client in crowd { client.leave() }
    try lab.lab.run(milliseconds: 200)
    lab.lab.simulator.resume(other)
    try lab.lab.run(milliseconds: 3_000)
    // Those that had begun are finished.
    guard case .integer(let count) = try lab.client(at: 1).ask("INCR \(first)") else {
      throw LabFailure("no number")
    }
    #expect(count < 20)
  }

  @Test(arguments: [["SKIP"], ["OFF", "ON"]])
  func aWriteWhoseAnswerIsNotWantedIsNotDropped(modes: [String]) throws {
    let lab = try TransactionLab(groups: 2)
    let (keys, holder, client) = (try lab.keys(of: 2), try lab.client(at: 2), try lab.client(at: 1))
    _ = try client.ask("PING")
    holder.begin("EVAL incr,k1;work,2000 1 \(keys[0])") { _ in }
    try lab.lab.run(milliseconds: 50)
    let switches = modes.map { "CLIENT REPLY \($0)" }
    client.begin([switches[0], "SET \(keys[1]) 1"] + switches.dropFirst()) { _ in }
    try lab.lab.run(milliseconds: 200)
    client.leave()
    try lab.lab.run(milliseconds: 3_000)
    #expect(try holder.ask("GET \(keys[1])") == .bulk("1"))
  }

  @Test func aScriptThatOnlyReadsDelaysNobodyForLong() throws {
    let lab = try TransactionLab(groups: 1, replicas: 3)
    let (slow, other) = (try lab.client(at: 1), try lab.client(at: 1))
    _ = try other.ask("SET k old")
    var answer: RESPReply?
    slow.begin("EVAL work,15000;get,k1 1 k") { if case .reply(let reply) = $0 { answer = reply } }
    try lab.lab.run(milliseconds: 100)
    var longest = 0.0
    for _ in 0..<14 {
      let begin = lab.lab.seconds
      #expect(try other.error(of: "SET lock 1") == "" && other.error(of: "EVAL incr,k1 1 n") == "")
      longest = max(longest, lab.lab.seconds - begin)
      try lab.lab.run(milliseconds: 1_000)
    }
    _ = try other.ask("SET k new")
    try lab.lab.require("the end of the script", within: 3) { answer != nil }
    #expect(longest < 0.4 && answer == .bulk("old"))
  }

  @Test func aSlowScriptThatWritesInTheEndDoesSoOnce() throws {
    let lab = try TransactionLab(groups: 1)
    let (slow, other) = (try lab.client(at: 1), try lab.client(at: 1))
    var answers: [LabRedisClient.Answer]?
    slow.begin(["INCR n", "EVAL work,1000;incr,k1 1 n", "INCR n"]) { answers = $0 }
    var count: Int64 = 3
    while answers == nil, lab.lab.seconds < 20 {
      _ = try other.ask("INCR n")
      count += 1
      try lab.lab.run(milliseconds: 100)
    }
    #expect(try other.ask("GET n") == .bulk("\(count)") && answers?.count == 3)
  }

  @Test func aSlowScriptCanBeKilled() throws {
    let lab = try TransactionLab(groups: 1)
    let (slow, other) = (try lab.client(at: 1), try lab.client(at: 1))
    var isKilled = false
    slow.begin("EVAL work,50000 0") { if case .reply(let reply) = $0 { isKilled = reply.isError } }
    try lab.lab.run(milliseconds: 100)
    #expect(try other.ask("SET k 1") == .ok && other.ask("SCRIPT KILL") == .ok)
    try lab.lab.require("the end of the script", within: 1) { isKilled }
  }

  @Test(arguments: [false, true])
  func aForwardedScriptWaitsForAsLongAsItsLeaderWorks(isHung: Bool) throws {
    let lab = try TransactionLab(groups: 1, replicas: 3)
    let (leader, client) = (try lab.leader(1), lab.lab.makeRedisClient())
    client.address = try #require(client.addresses.first { $0 != leader.member.redis })
    _ = try client.ask("SET k 1")
    if isHung { lab.lab.simulator.pause(leader.host) }
    let begin = lab.lab.seconds
    let error = try client.error(of: "EVAL incr,k1;work,30000 1 k")
    #expect(isHung ? error.contains("unknown") && lab.lab.seconds < begin + 8 : error == "")
  }

  @Test(arguments: [1, 2])
  func aTransactionOverGroupsReservesWhatItCreates(fullGroup: Int) throws {
    let lab = try TransactionLab(groups: 2)
    let (keys, client) = (try [1, 2].map { try lab.keys(of: $0)[0] }, try lab.client(at: 1))
    let (one, other) = ("SETRANGE \(keys[0]) 7999999 x", "SETRANGE \(keys[1]) 7999999 x")
    // Data may take 72 MiB, so small writes still fit.
    try lab.measure(fullGroup, used: 68, of: 96)
    #expect(try client.execute(one, other).isError)
    #expect(try client.ask("DBSIZE") == .integer(0))
    #expect(try client.ask("MSET \(keys[0]) 1 \(keys[1]) 1") == .ok)
    try lab.measure(fullGroup, used: 10, of: 96)
    #expect(try client.execute(one, other) == .array([.integer(8_000_000), .integer(8_000_000)]))
  }

  @Test func aLongAnswerOfAnotherNodeWaitsUntilClientsHaveReadTheirs() throws {
    let lab = try TransactionLab(groups: 2)
    let (keys, client) = (try lab.keys(of: 2), try lab.client(at: 1))
    for key in keys[..<2] { _ = try client.ask("SETRANGE \(key) 99999 x") }
    try lab.measure(1, used: 95, of: 96, output: 80)
    var length: Int?
    try lab.client(at: 1).begin("GET \(keys[0])") {
      if case .reply(let reply) = $0 { length = reply.bulkBytes?.count }
    }
    // Short answers do not wait, nor do those of writes, which cannot be repeated.
    #expect(try client.ask("GETRANGE \(keys[0]) 99999 99999") == .bulk("x"))
    #expect(try client.ask("GETDEL \(keys[1])").bulkBytes?.count == 100_000)
    try lab.lab.run(milliseconds: 2_000)
    #expect(length == nil)
    try lab.measure(1, used: 20, of: 96)
    #expect(length == 100_000)
  }

  /// All entries of a round are applied in one turn.
  @Test func aRoundHasFewEntriesIfEachRemovesMuch() throws {
    let lab = try TransactionLab(groups: 1, replicas: 3)
    let (client, leader) = (try lab.client(at: 1), try lab.leader(1))
    for batch in 0..<30 {
      var answers = 0
      client.begin((0..<100).map { "HSETEX h\(batch):\($0) PX 2000 FIELDS 1 a 1" }) { _ in
        answers += 1
      }
      try lab.lab.require("the answers") { answers == 1 }
    }
    lab.lab.simulator.changeNetwork { $0.conditions.latency = 100_000_000...100_000_000 }
    var most = 0
    for _ in 0..<100 {
      let before = try #require(leader.node?.observation.lastIndex).rawValue
      try lab.lab.run(milliseconds: 50)
      most = max(most, Int(try #require(leader.node?.observation.lastIndex).rawValue - before))
    }
    #expect((1...8).contains(most))
    #expect(try client.ask("DBSIZE") == .integer(0))
  }

  @Test func expiredKeysAreRemovedInFewRounds() throws {
    let lab = try TransactionLab(groups: 1, replicas: 3)
    let client = try lab.client(at: 1)
    for batch in 0..<10 {
      let fields = (0..<1_000).map { "f\(batch):\($0) 1" }.joined(separator: " ")
      _ = try client.ask("HSETEX h PX 2000 FIELDS 1000 \(fields)")
    }
    _ = try client.ask("HSET h lasting 1")
    lab.lab.simulator.changeNetwork { $0.conditions.latency = 20_000_000...20_000_000 }
    try lab.lab.run(milliseconds: 2_600)
    let info = String(decoding: try client.ask("INFO stats").bulkBytes ?? [], as: UTF8.self)
    #expect(info.contains("expired_subkeys:10000"))
  }
}
