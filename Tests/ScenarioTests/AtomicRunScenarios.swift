import KVBasics
import KVRESP
import KVShardMap
import Testing

@testable import KVSimulation

/// Pipelines, reads and scripts that use many keys of several groups, and what they cost.
struct AtomicRunScenarios {
  private let two: TransactionLab
  /// Keys of both groups by turns.
  private let keys: [String]
  private let client: LabRedisClient

  init() throws {
    two = try TransactionLab(groups: 2)
    keys = zip(try two.keys(of: 1, 150), try two.keys(of: 2, 150)).flatMap { [$0, $1] }
    client = try two.client(at: 1)
  }

  private func entries(of work: () throws -> Void) throws -> UInt64 {
    try two.lab.run(milliseconds: 200)
    let before = try two.entries()
    try work()
    return try two.entries() - before
  }

  @Test func aPipelineTakesOneCommitAndReadsTakeNone() throws {
    let written = try entries { () throws in
      let replies = try two.pipeline(keys.flatMap { ["SET \($0) 1", "INCR \($0)"] }, by: client)
      #expect(replies == keys.flatMap { _ in [.ok, .integer(2)] })
    }
    let read = try entries { () throws in
      let all = keys.joined(separator: " ")
      #expect(
        try two.pipeline(keys.map { "GET \($0)" }, by: client) == keys.map { _ in .bulk("2") })
      #expect(try client.ask("MGET \(all)") == .array(keys.map { _ in .bulk("2") }))
      #expect(try client.ask("EXISTS \(all) none") == .integer(300))
      #expect(try client.ask("WATCH \(all)") == .ok)
      #expect(try client.ask("BLPOP {\(keys[0])}l {\(keys[1])}l 0.05") == .nullArray)
    }
    #expect(written <= 5 && read == 0)
  }

  /// The lock, the commit, the other group's writes, and the end of the decision.
  @Test func theCoordinatorNeedsNoLockOfItsOwn() throws {
    let count = try entries { () throws in
      #expect(try client.ask("MSET \(keys[0]) 1 \(keys[1]) 1") == .ok)
      try two.lab.run(milliseconds: 200)
    }
    #expect(count == 4)
  }

  @Test func aPlainWriteWaitsForALongScriptWithoutAnError() throws {
    two.lab.simulator.timing.background = 3_000_000_000...3_000_000_000
    client.begin("EVAL incr,k2;incr,k1 2 \(keys[0]) \(keys[1])") { _ in }
    try two.step { two.hasTransactions(2) }
    let start = two.lab.seconds
    #expect(try two.client(at: 2).error(of: "INCR \(keys[1])") == "")
    #expect(two.lab.seconds - start > 2)
  }

  /// The result is too large for a commit without locks, and takes longer than a request of another
  /// node may wait for its next attempt.
  @Test func aLargeForwardedCopyIsComputedOnce() throws {
    let member = String(repeating: "x", count: 300_000)
    #expect(try client.ask("SADD \(keys[1]) \(member)") == .integer(1))
    two.lab.simulator.timing.background = 3_500_000_000...3_500_000_000
    var isDone = false
    try two.client(at: 2).begin("SUNIONSTORE \(keys[0]) \(keys[1])") { _ in isDone = true }
    try two.lab.require("the answer", within: 4) { isDone }
    #expect(try client.ask("SCARD \(keys[0])") == .integer(1))
  }

  @Test(arguments: [0, 1]) func aWriteOverGroupsDoesNotWaitForAnEndlessScript(place: Int) throws {
    two.lab.simulator.timing.background = 40_000_000_000...40_000_000_000
    try two.client(at: place + 1).begin("EVAL incr,k1 1 \(keys[2 + place])") { _ in }
    try two.lab.run(milliseconds: 1_000)
    var reply: RESPReply?
    client.begin("MSET \(keys[0]) 1 \(keys[1]) 1") { if case .reply(let own) = $0 { reply = own } }
    try two.lab.require("the answer", within: 10) { reply != nil }
    #expect(reply?.isError == true)
  }

  @Test func eachCommandOfAPipelineGetsItsOwnAnswerIfAGroupHasNoMemory() throws {
    try two.measure(2, used: 95, of: 96)
    let replies = try two.pipeline(keys.prefix(6).map { "SET \($0) 1" }, by: client)
    #expect(replies.map(\.isError) == [false, true, false, true, false, true])
  }

  @Test func aPipelineIsDividedIfItsAnswersAreLong() throws {
    for key in keys.prefix(2) { _ = try client.ask("SETRANGE \(key) 1500000 x") }
    let lines = (0..<8).map { "GET \(keys[$0 % 2])" } + ["INCR \(keys[2])"]
    let replies = try two.pipeline(lines, by: client)
    #expect(replies.dropLast().allSatisfy { $0.bulkBytes?.count == 1_500_001 })
    #expect(replies.last == .integer(1))
  }

  @Test func manyMovesBetweenGroupsTakeFewRounds() throws {
    let members = (0..<1_020).map { "m\($0)" }
    let moving = members.indices.filter { $0 % 3 != 0 }
    _ = try client.ask("SADD \(keys[0]) " + moving.map { members[$0] }.joined(separator: " "))
    let start = two.lab.seconds
    let replies = try two.pipeline(members.map { "SMOVE \(keys[0]) \(keys[1]) \($0)" }, by: client)
    #expect(replies == members.indices.map { .integer($0 % 3 == 0 ? 0 : 1) })
    #expect(try client.ask("SCARD \(keys[1])") == .integer(680) && two.lab.seconds - start < 0.2)
  }

  @Test func anIntersectionLeavesTheLargeSetWhereItIs() throws {
    _ = try client.ask(
      "SADD \(keys[1]) " + (0..<12_000).map { "member\($0)" }.joined(separator: " "))
    _ = try client.ask("SADD \(keys[0]) member7 other")
    let both = "\(keys[1]) \(keys[0])"
    let count = try entries { () throws in
      #expect(try client.ask("SINTER \(both)") == .array([.bulk("member7")]))
      #expect(try client.ask("SINTERCARD 3 \(both) none") == .integer(0))
    }
    #expect(count == 0)
    #expect(try client.ask("SINTERSTORE \(keys[1]) \(both)") == .integer(1))
    #expect(try client.ask("SMEMBERS \(keys[1])") == .array([.bulk("member7")]))
  }

  @Test func aScriptVisitsUndeclaredKeysWithFewEntries() throws {
    _ = try client.ask("SADD all " + keys.joined(separator: " "))
    let count = try entries { () throws in
      #expect(try client.ask("EVAL each,incr,k1 1 all") == .array(keys.map { _ in .integer(1) }))
    }
    #expect(count <= 7)
  }

  /// Each script increments the same keys of both groups, so it must find them all equal.
  @Test func undeclaredKeysAreAtomicWithRedirects() throws {
    let two = try TransactionLab(groups: 2, redirects: true)
    let keys = try (1...2).map { try two.keys(of: $0) }
    let counters = keys.flatMap { $0.dropFirst() }
    var replies: [RESPReply] = []
    for group in 1...2 {
      let line = "SADD \(keys[group - 1][0]) " + counters.joined(separator: " ")
      #expect(try two.client(at: group).ask(line) == .integer(6))
    }
    for number in 0..<20 {
      try two.client(at: 1 + number % 2).begin("EVAL each,incr,k1 1 \(keys[number % 2][0])") {
        if case .reply(let reply) = $0 { replies.append(reply) }
      }
    }
    try two.lab.require("all scripts") { replies.count == 20 }
    let expected = (1...20).map { count in RESPReply.array(counters.map { _ in .integer(count) }) }
    #expect(Set(replies) == Set(expected))
  }

  /// The guess that the key is missing leads to the other group, which is down.
  @Test func aWrongGuessDoesNotFailAScript() throws {
    let three = try TransactionLab(groups: 3)
    let (own, far, lost) = (try three.keys(of: 1), try three.keys(of: 2), try three.keys(of: 3))
    let client = try three.client(at: 1)
    _ = try client.ask("MSET \(own[0]) 1 \(far[0]) 2")
    three.stop(3)
    let line = "EVAL get,k1;if,k2,1;incr,a1 2 \(own[0]) \(far[0]) \(lost[0])"
    #expect(try client.error(of: line) == "")
    three.start(3)
    try three.lab.run(milliseconds: 2_000)
    try three.measure(3, used: 95, of: 96)
    #expect(try client.error(of: line) == "")
  }

  /// Each script takes half a second, at two coordinators. They differ, so they share no batch.
  @Test func clientsOfBusyKeysWaitWithoutAnError() throws {
    two.lab.simulator.timing.background = 250_000_000...250_000_000
    var replies: [RESPReply] = []
    for number in 0..<12 {
      let pair = number % 2 == 0 ? "\(keys[0]) \(keys[1])" : "\(keys[1]) \(keys[0])"
      let line = "EVAL echo,\(number);incr,k2;incr,k1 3 \(pair) own\(number)"
      try two.client(at: 1 + number % 2).begin(line) {
        if case .reply(let reply) = $0 { replies.append(reply) }
      }
    }
    let start = two.lab.seconds
    try two.lab.require("all answers") { replies.count == 12 }
    #expect(!replies.contains(where: \.isError) && two.lab.seconds - start > 3)
  }

  @Test(arguments: [(1, 100), (1, 1_500), (2, 1_500)])
  func onlyALongScriptEndsWhenItsClientHasLeft(node: Int, milliseconds: UInt64) throws {
    let pass = Int(milliseconds * nanosecondsPerMillisecond)
    two.lab.simulator.timing.background = pass...pass
    let leaver = try two.client(at: node)
    leaver.begin("EVAL incr,k1;incr,k2 2 \(keys[0]) \(keys[1])") { _ in }
    try two.lab.run(milliseconds: 20)
    leaver.leave()
    try two.lab.run(milliseconds: 5_000)
    #expect(
      try client.ask("EXISTS \(keys[0]) \(keys[1])") == .integer(milliseconds < 1_000 ? 2 : 0))
  }

  @Test func aClientThatWaitsComesBeforeTheRestOfAPipeline() throws {
    let list = "{\(keys[0])}l"
    try two.client(at: 1).begin("BLPOP \(list) 0") { _ in }
    try two.lab.run(milliseconds: 50)
    let lines = ["RPUSH \(list) x"] + keys.prefix(4).map { "INCR \($0)" } + ["LPOP \(list)"]
    #expect(try two.pipeline(lines, by: client).last == .null)
  }

  @Test func aScriptCanBeKilledBetweenItsRounds() throws {
    // SCRIPT KILL begins with the group that has the first shard.
    let first = try two.shards(of: 1).contains(ShardID(0)) ? 1 : 2
    let (killer, other) = (try two.client(at: first), try two.leader(3 - first).host)
    var answer: LabRedisClient.Answer?
    let line = "EVAL incr,k1;incr,k2 2 \(keys[first - 1]) \(keys[2 - first])"
    try two.client(at: first).begin(line) { answer = $0 }
    two.lab.simulator.pause(other)
    try two.lab.run(milliseconds: 100)
    killer.begin("SCRIPT KILL") { _ in }
    try two.lab.run(milliseconds: 100)
    two.lab.simulator.resume(other)
    try two.lab.require("the answer") { answer != nil }
    guard case .reply(.error(let text, _))? = answer else { throw LabFailure("it was not killed") }
    #expect(text.starts(with: "ERR Script killed".utf8))
    #expect(try client.ask("EXISTS \(keys[0]) \(keys[1])") == .integer(0))
  }

  @Test func infoCountsTheKeysOfAllGroups() throws {
    func keyspace() throws -> String {
      guard case .bulk(let text) = try client.ask("INFO keyspace") else { return "" }
      return String(decoding: text, as: UTF8.self)
    }
    _ = try client.ask("MSET \(keys[0]) 1 \(keys[1]) 1 \(keys[3]) 1")
    _ = try client.ask("EXPIRE \(keys[1]) 100")
    #expect(try keyspace().contains("db0:keys=3,expires=1"))
    two.stop(2)
    let start = two.lab.seconds
    #expect(try keyspace().contains("db0:keys=3,") && two.lab.seconds - start < 0.3)
  }

  @Test func clientsHearOfChangesInOtherGroups() throws {
    let writer = try two.client(at: 2)
    func heard(after work: () throws -> Void) throws -> [RESPReply] {
      let before = client.messages.count
      try work()
      try two.lab.run(milliseconds: 1_200)
      return Array(client.messages.dropFirst(before))
    }
    let (one, all) = (RESPReply.array([.bulk(keys[1])]), RESPReply.null)
    func message(_ keys: RESPReply) -> RESPReply { .push([.bulk("invalidate"), keys]) }
    _ = try two.pipeline(["HELLO 3", "CLIENT TRACKING ON", "GET \(keys[1])"], by: client)
    #expect(try heard { _ = try writer.ask("MSET \(keys[1]) 1 \(keys[3]) 1") } == [message(one)])
    #expect(try heard { _ = try writer.ask("SET \(keys[1]) 2 PX 100") } == [])
    #expect(try heard { _ = try writer.ask("FLUSHALL") }.last == message(all))
    #expect(try heard { two.stop(2) }.last == message(all))
  }
}
