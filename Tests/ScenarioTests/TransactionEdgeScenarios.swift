import KVBasics
import KVRESP
import KVShardMap
import Testing

@testable import KVSimulation

/// Transactions over several groups where they meet clients that leave, errors, limits and time.
struct TransactionEdgeScenarios {
  @Test(arguments: [1, 2]) func workersThatHaveLeftTakeNothing(node: Int) throws {
    let two = try TransactionLab(groups: 2)
    let (high, low) = (try two.keys(of: 1)[0], try two.keys(of: 2)[0])
    let (producer, workers) = (
      try two.client(at: 2), try (0..<40).map { _ in try two.client(at: node) }
    )
    for worker in workers { worker.begin("BRPOP \(high) \(low) 0") { _ in } }
    try two.lab.run(milliseconds: 3)
    for worker in workers { worker.leave() }
    try two.lab.run(milliseconds: 3)
    #expect(try producer.ask("LPUSH \(low) 1 2 3") == .integer(3))
    try two.lab.run(milliseconds: 3_000)
    #expect(try producer.ask("LLEN \(low)") == .integer(3))
  }

  /// The attempt is repeated while its key is locked.
  @Test(arguments: [2, 3]) func aWorkerThatLeavesBeforeAKeyIsUnlockedTakesNothing(node: Int) throws
  {
    let three = try TransactionLab(groups: 3)
    let (other, queue) = (try three.keys(of: 1)[0], try three.keys(of: 2)[0])
    let (producer, worker) = (try three.client(at: 1), try three.client(at: node))
    _ = try producer.ask("RPUSH \(queue) job")
    producer.begin(["MULTI", "INCR \(other)", "LLEN \(queue)", "EXEC"]) { _ in }
    try three.step { three.hasTransactions(2) }
    let coordinator = try three.leader(1).host
    three.lab.simulator.pause(coordinator)
    worker.begin("BRPOP \(queue) 0") { _ in }
    try three.lab.run(milliseconds: 100)
    worker.leave()
    try three.lab.run(milliseconds: 700)
    three.lab.simulator.resume(coordinator)
    try three.lab.run(milliseconds: 2_000)
    #expect(try three.client(at: 2).ask("LLEN \(queue)") == .integer(1))
  }

  @Test func anErrorSaysIfAPartWasCarriedOut() throws {
    let two = try TransactionLab(groups: 2)
    let first = try two.shards(of: 1).contains(ShardID(0)) ? 1 : 2
    let (a, b) = (try two.keys(of: first)[0], try two.keys(of: 3 - first)[0])
    let client = try two.client(at: first)
    two.stop(3 - first)
    try two.lab.run(milliseconds: 100)
    _ = try client.ask("SET \(a) 1")
    for line in ["DEL", "UNLINK", "MGET"].map({ "\($0) \(a) \(b)" }) + ["FLUSHDB", "FLUSHALL"] {
      #expect(try client.error(of: line).hasPrefix("TRYAGAIN"))
      #expect(try client.ask("EXISTS \(a)") == .integer(1))
    }
    #expect(try client.error(of: "FUNCTION FLUSH").hasPrefix("TRYAGAIN"))
    #expect(try client.error(of: "SCRIPT LOAD incr,k1") == "")
    // At this level no survey of the groups comes first.
    let old = try TransactionLab(groups: 2, level: .six)
    old.stop(3 - first)
    let error = try old.client(at: first).error(of: "SCRIPT FLUSH")
    #expect(error.hasPrefix("ERR partly carried out") && !error.contains("was changed"), "\(error)")
  }

  @Test func aScriptForAGroupThatIsDownFailsAsSoonAsACommand() throws {
    let two = try TransactionLab(groups: 2)
    let (key, client) = (try two.keys(of: 2)[0], try two.client(at: 1))
    two.stop(2)
    try two.lab.run(milliseconds: 100)
    let start = two.lab.seconds
    #expect(try client.error(of: "EVAL incr,k1 1 \(key)").hasPrefix("TRYAGAIN"))
    #expect(two.lab.seconds - start < 8)
  }

  /// A group that still counted as silent would get a question first, and no request for locks.
  @Test func aGroupThatIsBackIsNoticedWithoutATransaction() throws {
    let two = try TransactionLab(groups: 2)
    let line = "MSET \(try two.keys(of: 1)[0]) 1 \(try two.keys(of: 2)[0]) 1"
    let client = try two.client(at: 1)
    two.stop(2)
    #expect(try client.error(of: line).hasPrefix("TRYAGAIN"))
    try two.lab.run(milliseconds: 4_000)
    two.start(2)
    try two.lab.run(milliseconds: 8_000)
    let participant = try two.leader(2).host
    two.lab.simulator.pause(participant)
    client.begin(line) { _ in }
    try two.lab.run(milliseconds: 10)
    two.lab.simulator.pause(try two.leader(1).host)
    two.lab.simulator.resume(participant)
    try two.lab.run(milliseconds: 100)
    #expect(two.hasTransactions(2))
  }

  @Test func aKillThatHasEndedAScriptDoesNotDenyIt() throws {
    let two = try TransactionLab(groups: 2)
    let first = try two.shards(of: 1).contains(ShardID(0)) ? 1 : 2
    let (key, client) = (try two.keys(of: first)[0], try two.client(at: first))
    two.stop(3 - first)
    two.lab.simulator.timing.background = 4_000_000_000...4_000_000_000
    try two.client(at: first).begin("EVAL incr,k1 1 \(key)") { _ in }
    try two.lab.run(milliseconds: 100)
    #expect(try client.error(of: "SCRIPT KILL").hasPrefix("ERR partly carried out"))
  }

  @Test func aGroupWithoutMemoryTakesNoKeys() throws {
    let two = try TransactionLab(groups: 2)
    let (own, far, client) = (try two.keys(of: 1), try two.keys(of: 2), try two.client(at: 1))
    for line in ["SET \(own[0]) 1", "RPUSH \(own[1]) x", "SADD \(own[2]) x"] {
      _ = try client.ask(line)
    }
    try two.measure(2, used: 95, of: 96)
    for line in [
      "COPY \(own[0]) \(far[0])", "RENAME \(own[0]) \(far[0])", "MSETNX \(own[3]) 1 \(far[0]) 1",
      "LMOVE \(own[1]) \(far[0]) LEFT LEFT", "SMOVE \(own[2]) \(far[0]) x",
    ] {
      #expect(try client.error(of: line).hasPrefix("OOM"), "\(line)")
    }
    #expect(try client.ask("DBSIZE") == .integer(3))
  }

  @Test func aForwardedWriteWaitsForMemoryAsLongAsAnother() throws {
    let two = try TransactionLab(groups: 2)
    try two.measure(2, used: 90, of: 96, free: 70)
    var replies: [RESPReply] = []
    for node in [1, 2] {
      try two.client(at: node).begin("SET \(try two.keys(of: 2)[node]) 1") {
        if case .reply(let reply) = $0 { replies.append(reply) }
      }
    }
    try two.lab.run(milliseconds: 8_000)
    #expect(replies.isEmpty)
    try two.measure(2, used: 20, of: 96)
    #expect(replies == [.ok, .ok])
  }

  @Test func aGroupAgreesToLargeWritesBeforeTheCommit() throws {
    let two = try TransactionLab(groups: 2)
    let (source, target) = (try two.keys(of: 1)[0], try two.keys(of: 2)[0])
    let (client, size) = (try two.client(at: 1), Int64(4_500_000))
    #expect(try client.ask("SETRANGE \(source) \(size - 1) x") == .integer(size))
    try two.measure(2, used: 68, of: 96)
    #expect(try client.error(of: "RENAME \(source) \(target)").hasPrefix("OOM"))
    #expect(try client.ask("STRLEN \(source)") == .integer(size))
    // The memory runs out after the group has agreed.
    try two.measure(2, used: 10, of: 96)
    #expect(try client.error(of: "RENAME \(source) \(target)") == "")
    try two.measure(2, used: 95, of: 96)
    #expect(try client.ask("STRLEN \(target)") == .integer(size))
  }

  @Test func allGroupsHaveTheSameTime() throws {
    let two = try TransactionLab(groups: 2)
    let (a, b, client) = (try two.keys(of: 1)[0], try two.keys(of: 2)[0], try two.client(at: 1))
    try two.leader(2).host.clock.wallOffset += 40
    try two.lab.run(milliseconds: 5_000)
    _ = try client.execute("SET \(a) 1 PX 200", "SET \(b) 1 PX 200")
    #expect(try client.ask("PEXPIRETIME \(a)") == (try client.ask("PEXPIRETIME \(b)")))
    var seen: Set<RESPReply> = []
    for _ in 0..<40 {
      seen.insert(try client.execute("EXISTS \(a)", "EXISTS \(b)"))
      try two.lab.run(milliseconds: 5)
    }
    #expect(seen == [.array([.integer(1), .integer(1)]), .array([.integer(0), .integer(0)])])
  }

  @Test func aGroupWithAWrongClockLetsNoKeyOfAnotherExpire() throws {
    let two = try TransactionLab(groups: 2)
    let (a, b, client) = (try two.keys(of: 1)[0], try two.keys(of: 2)[0], try two.client(at: 1))
    two.stop(1)
    try #require(two.lab.servers(of: GroupID(1)).first).host.clock.wallOffset += 3_600_000
    two.start(1)
    _ = try client.ask("SET \(b) 1 EX 600")
    #expect(try client.execute("EXISTS \(a)", "EXISTS \(b)") == .array([.integer(0), .integer(1)]))
  }

  @Test func aGroupThatIsDownDelaysNoTransactionsOfOthers() throws {
    let three = try TransactionLab(groups: 3)
    let (own, lost, far) = (try three.keys(of: 1, 81), try three.keys(of: 2), try three.keys(of: 3))
    let (client, doomed) = (
      try three.client(at: 1), try own.dropFirst().map { _ in try three.client(at: 1) }
    )
    let targets = try three.keys(of: 2, 80)
    three.stop(2)
    func begin(_ place: Int) {
      doomed[place].begin("MSET \(own[place + 1]) 1 \(targets[place]) 1") { _ in begin(place) }
    }
    func expectQuick(_ key: String) throws {
      let start = three.lab.seconds
      #expect(try client.error(of: "MSET \(key) 1 \(far[0]) 1") == "")
      #expect(three.lab.seconds - start < 0.1)
    }
    for place in doomed.indices {
      begin(place)
      try three.lab.run(milliseconds: 10)
    }
    try expectQuick(own[0])
    try three.lab.run(milliseconds: 3_000)
    // By now not even the keys of the other clients are locked.
    for key in own.prefix(5) { try expectQuick(key) }
    three.start(2)
    #expect(try client.ask("MSET \(own[0]) 1 \(lost[0]) 1") == .ok)
  }

  /// At level 5 no key expires in a shard with a lock, and that refuses a script's entry.
  @Test(arguments: [FeatureLevel.five, .newest])
  func aLockDoesNotRepeatScriptsOnOtherKeys(level: FeatureLevel) throws {
    let two = try TransactionLab(groups: 2, level: level)
    let (a, keys, client) = (try two.keys(of: 1)[0], try two.keys(of: 2), try two.client(at: 2))
    try two.client(at: 1).begin("MSET \(a) 1 \(keys[0]) 1") { _ in }
    try two.step { two.hasTransactions(2) }
    two.stop(1)
    _ = try client.ask("SET \(keys[1]) 1 PX 50")
    try two.lab.run(milliseconds: 300)
    two.lab.simulator.timing.background = 5_000_000...5_000_000
    let error = try client.error(of: "EVAL incr,k1 1 \(keys[2])")
    #expect(level == .five ? error.hasPrefix("TRYAGAIN") : error.isEmpty, "\(error)")
  }
}
