import KVRESP
import KVRedisPort
import KVShardMap
import KVSimulation
import Testing

/// Clients that wait in blocking commands, at all nodes of two groups.
struct BlockingScenarios {
  private static let groups = [GroupID(1), GroupID(2)]

  private static func lab(_ routing: RedisSettings.Routing = .proxy) throws -> LabCluster {
    let lab = try LabCluster.with(groups: groups) { $0.redis = routing }
    _ = try lab.settledConfiguration()
    try lab.run(milliseconds: 2_000)
    return lab
  }

  private final class Answers {
    var jobs: [String] = []
  }

  @Test(arguments: [
    ("RPUSH {q}l", "BLPOP {q}l 0"), ("ZADD {q}z 1", "BZPOPMIN {q}z 0"),
    ("XADD {q}s * job", "XREADGROUP GROUP g c BLOCK 0 COUNT 1 STREAMS {q}s >"),
  ])
  func everyNodeServesClientsAtOnce(push: String, pop: String) throws {
    let lab = try Self.lab()
    let producer = lab.makeRedisClient()
    if push.hasPrefix("XADD") { _ = try producer.ask("XGROUP CREATE {q}s g 0 MKSTREAM") }
    let answers = Answers()
    for address in producer.addresses {
      let client = lab.makeRedisClient()
      client.address = address
      client.begin(pop) { answer in
        if case .reply(let reply) = answer { answers.jobs.append("\(reply)") }
      }
    }
    try lab.run(milliseconds: 3_000)
    #expect(answers.jobs.isEmpty)
    for job in 1...producer.addresses.count {
      _ = try producer.ask("\(push) job\(job)", repeats: false)
      try lab.run(milliseconds: 60)
      #expect(answers.jobs.count == job)
    }
    #expect(Set(answers.jobs).count == producer.addresses.count)
  }

  @Test func aReaderOfTheLastEntryGetsOnlyThatOne() throws {
    let lab = try Self.lab()
    let producer = lab.makeRedisClient()
    var replies: [RESPReply] = []
    for address in producer.addresses {
      let reader = lab.makeRedisClient()
      reader.address = address
      reader.begin("XREAD BLOCK 0 STREAMS s +") {
        if case .reply(let reply) = $0 { replies.append(reply) }
      }
    }
    try lab.run(milliseconds: 1_000)
    producer.begin(["MULTI", "XADD s 1 job 1", "XADD s 2 job 2", "EXEC"]) { _ in }
    try lab.run(milliseconds: 100)
    let last = try producer.ask("XREAD STREAMS s 1")
    #expect(replies == producer.addresses.map { _ in last })
  }

  /// Whoever waits without a time limit must not wait at a group that has lost the key.
  @Test(arguments: [RedisSettings.Routing.proxy, .redirect])
  func clientsFollowTheKeysForWhichTheyWait(routing: RedisSettings.Routing) throws {
    let lab = try Self.lab(routing)
    let producer = lab.makeRedisClient()
    _ = try producer.ask("DEL {q}l")
    let layout = try lab.query().layout
    let shard = layout.shard(of: Array("{q}".utf8))
    let owner = try lab.query().owner(of: shard)
    let commands = [
      ("BLPOP {q}l 0", "RPUSH {q}l job"), ("BZPOPMIN {q}z 0", "ZADD {q}z 1 job"),
      ("XREAD BLOCK 0 STREAMS {q}s $", "XADD {q}s * job 1"),
    ]
    let answers = Answers()
    for (pop, _) in commands {
      let worker = lab.makeRedisClient()
      worker.address = producer.address
      worker.begin(pop) { answer in
        if case .reply(let reply) = answer { answers.jobs.append("\(reply)") }
      }
    }
    try lab.run(milliseconds: 1_000)
    try lab.move(shard, to: owner == Self.groups[0] ? Self.groups[1] : Self.groups[0])
    try lab.run(milliseconds: 3_000)
    if routing == .redirect {
      let moved = answers.jobs.filter { $0.contains("MOVED") || $0.contains("77, 79, 86, 69, 68") }
      #expect(moved.count == commands.count, "\(answers.jobs)")
      return
    }
    #expect(answers.jobs.isEmpty)
    for (_, push) in commands { _ = try producer.ask(push, repeats: false) }
    try lab.run(milliseconds: 200)
    #expect(answers.jobs.count == commands.count)
  }

  @Test func aSnapshotWakesTheClientsOfAFollower() throws {
    let group = GroupID(1)
    let lab = try LabCluster.with { ($0.redis, $0.maxLogBytes) = (.proxy, 1_000) }
    try lab.awaitShards(of: [group])
    try lab.run(milliseconds: 2_000)
    let leader = try lab.leader(of: group)
    let follower = (leader + 1) % 3
    let (producer, worker, answers) = (lab.makeRedisClient(), lab.makeRedisClient(), Answers())
    producer.address = lab.servers(of: group)[leader].member.redis
    worker.address = lab.servers(of: group)[follower].member.redis
    worker.begin("BLPOP l 0") { answers.jobs.append("\($0)") }
    try lab.run(milliseconds: 500)
    lab.partition(group, [[leader, (leader + 2) % 3], [follower]])
    _ = try producer.ask("RPUSH l job")
    for number in 0..<200 { _ = try producer.ask("SET key\(number) 1") }
    try lab.run(milliseconds: 5_000)
    #expect(answers.jobs.isEmpty)
    lab.heal(group)
    try lab.require("the worker to get the job", within: 20) { !answers.jobs.isEmpty }
    #expect(try producer.ask("LLEN l") == .integer(0))
  }

  /// Answers and errors do not depend on the node that a client has chosen.
  @Test func everyNodeGivesTheSameAnswers() throws {
    let lab = try Self.lab()
    let client = lab.makeRedisClient()
    let asked = [
      ("LPOP none 1", RESPReply.nullArray), ("BLPOP none 0.01", .nullArray),
      ("BLMOVE {q}none {q}none LEFT LEFT 0.01", .nullArray), ("GET none", .null),
      ("GEOPOS none a", .array([.nullArray])),
      ("BLPOP a b c d 0.1", .nullArray), ("LMOVE a b LEFT RIGHT", .null),
      ("SMOVE a b x", .integer(0)), ("COPY a b REPLACE", .integer(0)),
      ("ZINTER 3 a b", .error("ERR syntax error")),
    ]
    for address in client.addresses {
      client.address = address
      for (line, answer) in asked { #expect(try client.ask(line) == answer, "\(line)") }
      guard case .error(let text, _) = try client.ask("MSET a 1 b") else {
        throw LabFailure("MSET")
      }
      #expect(String(decoding: text, as: UTF8.self).hasPrefix("ERR wrong number"))
    }
  }

  @Test func eachGroupDeletesItsOwnKeys() throws {
    let lab = try Self.lab(.redirect)
    let client = lab.makeRedisClient()
    for number in 0..<20 { _ = try client.ask("SET key\(number) 1") }
    var flushed = 0
    for address in client.addresses {
      client.address = address
      if case .reply(.ok) = try client.send("FLUSHDB") { flushed += 1 }
    }
    #expect(flushed == Self.groups.count)
    for number in 0..<20 { #expect(try client.ask("EXISTS key\(number)") == .integer(0)) }
  }
}
