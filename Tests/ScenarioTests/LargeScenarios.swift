import KVBasics
import KVClerk
import KVRESP
import KVShardMap
import KVSimulation
import Testing

/// Large commands and long answers, at all nodes of two groups.
struct LargeScenarios {
  private static let groups = [GroupID(1), GroupID(2)]
  private static let long = String(repeating: "0123456789", count: 300_000)

  private static func lab() throws -> LabCluster {
    let lab = try LabCluster.with(groups: groups) { $0.redis = .proxy }
    try lab.awaitShards(of: groups)
    try lab.run(milliseconds: 2_000)
    return lab
  }

  private static func owner(of key: String, _ lab: LabCluster) throws -> GroupID {
    let configuration = try lab.query()
    return configuration.owner(of: configuration.layout.shard(of: Array(key.utf8)))
  }

  private final class Answers {
    var replies: [RESPReply] = []

    func add(_ answer: LabRedisClient.Answer) {
      if case .reply(let reply) = answer { replies.append(reply) }
    }
  }

  @Test func everyNodeGivesTheSameLongAnswers() throws {
    let lab = try Self.lab()
    let client = lab.makeRedisClient()
    let value = RESPReply.bulk(Self.long)
    _ = try client.ask("SET s \(Self.long)")
    _ = try client.ask("RPUSH l \(Self.long) end")
    _ = try client.ask("ZADD z 1.5 \(Self.long)")
    _ = try client.ask("XADD x 1-1 f \(Self.long)")
    let keys = (0..<100).map { "k\($0)\(Self.long.prefix(60_000))" }
    for key in keys { _ = try client.ask("SET \(key) v") }
    for address in client.addresses {
      client.address = address
      let answers = Answers()
      client.begin(["GET s", "LLEN l", "LRANGE l 0 -1", "ZRANGE z 0 -1 WITHSCORES", "XRANGE x - +"])
      {
        for answer in $0 { answers.add(answer) }
      }
      try lab.require("long answers of \(address)") { !answers.replies.isEmpty }
      let expected: [RESPReply] = [
        value, .integer(2), .array([value, .bulk("end")]), .array([value, .bulk("1.5")]),
        .array([.array([.bulk("1-1"), .array([.bulk("f"), value])])]),
      ]
      let isSame = answers.replies == expected
      #expect(isSame, "\(address)")
      guard case .array(let found) = try client.ask("KEYS k*") else { throw LabFailure("KEYS") }
      let hasAll = found.count == keys.count && Set(found) == Set(keys.map { .bulk($0) })
      #expect(hasAll, "\(address)")
    }
  }

  @Test func theNextLeaderDropsTheParts() throws {
    let lab = try Self.lab()
    let client = lab.makeRedisClient()
    let group = try Self.owner(of: "k", lab)
    let servers = lab.servers(of: group)
    let leader = servers[try lab.leader(of: group)]
    let others = servers.filter { $0.host.index != leader.host.index }
    client.address = leader.member.redis
    client.begin("SET k \(Self.long)\(Self.long)\(Self.long)") { _ in }
    while others[0].node?.hasParts != true, lab.seconds < 100 {
      lab.simulator.run(until: lab.simulator.now + 100_000)
    }
    lab.stop(leader)
    try lab.require("no parts") { others.allSatisfy { $0.node?.hasParts == false } }
    #expect(try client.ask("EXISTS k") == .integer(0))
    #expect(try client.ask("APPEND k \(Self.long)") == .integer(3_000_000))
    try lab.check()
  }

  @Test func waitingClientsGetWhatALargeTransactionBrings() throws {
    let lab = try Self.lab()
    let (producer, answers) = (lab.makeRedisClient(), Answers())
    for address in producer.addresses {
      let worker = lab.makeRedisClient()
      worker.address = address
      worker.begin("BLPOP {q}l 0", then: answers.add)
    }
    try lab.run(milliseconds: 1_000)
    producer.begin(["MULTI", "RPUSH {q}l 1 2 3 4 5 6", "SET {q}s \(Self.long)", "EXEC"]) { _ in }
    try lab.run(milliseconds: 1_000)
    #expect(answers.replies.count == 6)
  }

  /// Otherwise all of them would go through the log, and find their key locked.
  @Test func theWritesOfATransactionPassLongCommandsOnItsKeys() throws {
    let stage = try TransactionLab(groups: 2, replicas: 3)
    let (queue, counter) = (try stage.keys(of: 1)[0], try stage.keys(of: 2)[0])
    let (job, plain, both) = (String(Self.long.prefix(1 << 20)), Answers(), Answers())
    let clients = try (0..<12).map { _ in try stage.client(at: 1) }
    let other = try stage.client(at: 2)
    let before = try #require(stage.leader(1).node?.observation.lastIndex).rawValue
    for client in clients { client.begin("RPUSH \(queue) \(job)", then: plain.add) }
    other.begin(["MULTI", "INCR \(counter)", "RPUSH \(queue) \(job)", "EXEC"]) {
      if let answer = $0.last { both.add(answer) }
    }
    try stage.lab.require("all answers") { plain.replies.count == 12 && both.replies.count == 1 }
    let entries = try #require(stage.leader(1).node?.observation.lastIndex).rawValue - before
    // Each command takes six entries.
    #expect(entries < 19 * 6)
    #expect(try other.ask("LLEN \(queue)") == .integer(13))
  }

  /// If other writes could overtake its entries, the script would have to run again and again.
  @Test func aScriptWritesMuchWhileOthersWriteToItsShard() throws {
    let lab = try Self.lab()
    let (client, answers) = (lab.makeRedisClient(), Answers())
    var isBusy = true
    func count(_ writer: LabRedisClient) {
      writer.begin("INCR {t}n") { _ in if isBusy { count(writer) } }
    }
    for address in client.addresses {
      let writer = lab.makeRedisClient()
      writer.address = address
      count(writer)
    }
    client.begin("EVAL append,k1,a1;append,k1,a1 1 {t}s \(Self.long)", then: answers.add)
    try lab.run(milliseconds: 1_000)
    isBusy = false
    #expect(answers.replies == [.integer(6_000_000)])
  }

  @Test func aLongValueMovesAlthoughItKeepsChanging() throws {
    let lab = try Self.lab()
    let (client, native) = (lab.makeRedisClient(), lab.makeClient())
    try native.put("k", Self.long)
    var (isBusy, count) = (true, 0)
    func append() {
      client.begin("APPEND k x") { answer in
        if case .reply(.integer) = answer { count += 1 }
        if isBusy { lab.simulator.after(20_000_000, append) }
      }
    }
    append()
    let target = try Self.owner(of: "k", lab) == Self.groups[0] ? Self.groups[1] : Self.groups[0]
    try lab.move(try lab.query().layout.shard(of: Array("k".utf8)), to: target)
    try lab.awaitShards(of: Self.groups)
    isBusy = false
    try lab.run(milliseconds: 1_000)
    #expect(try Self.owner(of: "k", lab) == target)
    let isWhole = try native.get("k") == Self.long + String(repeating: "x", count: count)
    #expect(isWhole && count > 0)
  }

  @Test func olderProgramsAreNotSentWhatTheyCannotTake() throws {
    let lab = try LabCluster.with { $0.programLevel = .four }
    let value = [UInt8](repeating: 1, count: 2 << 20)
    guard
      case .failed(let error) = try lab.makeClient().outcome(
        of: .write(key: [1], .put(value: value)))
    else { throw LabFailure("the value was stored") }
    #expect(error.needsUpgrade && error.attempts == 0 && error.message.contains("1048576"))
  }
}
