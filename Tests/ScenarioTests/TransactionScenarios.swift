import KVBasics
import KVClerk
import KVRESP
import KVShardMap
import KVSimulation
import KVWire
import Testing

/// Commands and transactions with keys of two groups.
struct TransactionScenarios {
  private static let groups = [GroupID(1), GroupID(2)]

  private static func lab(
    _ groups: [GroupID] = groups, level: FeatureLevel = .newest
  ) throws -> LabCluster {
    let lab = try LabCluster.with(groups: groups) { ($0.redis, $0.programLevel) = (.proxy, level) }
    try lab.awaitShards(of: groups)
    try lab.run(milliseconds: 2_000)
    return lab
  }

  /// Two keys of each group.
  private static func keys(_ lab: LabCluster) throws -> [[String]] {
    let configuration = try lab.query()
    return groups.map { group in
      (0..<200).map { "k\($0)" }.filter {
        configuration.owner(of: configuration.layout.shard(of: Array($0.utf8))) == group
      }.prefix(2).map(\.self)
    }
  }

  private final class Answers {
    var replies: [RESPReply] = []

    func add(_ answer: LabRedisClient.Answer) {
      if case .reply(let reply) = answer { replies.append(reply) }
    }
  }

  private static func text(_ reply: RESPReply?) -> String {
    if case .error(let text, _)? = reply { String(decoding: text, as: UTF8.self) } else { "" }
  }

  @Test func twoGroupsAnswerLikeOne() throws {
    let (two, one) = (try Self.lab(), try Self.lab([GroupID(1)]))
    let keys = try Self.keys(two)
    let (a, b, c) = (keys[0][0], keys[1][0], keys[1][1])
    let lines = """
      MSET A 1 B 2|MSETNX C 3 A 4|PEXPIREAT A 99999999999999|RENAME A B|PEXPIRETIME B|EXISTS A|\
      RENAME A B|COPY B A|COPY B A|COPY B A REPLACE|COPY B A x|RENAMENX A B|\
      BITOP XOR C A B|GET C|WATCH A B|MULTI|INCR A|LPUSH B x|MGET A B C|EXEC|\
      WATCH A B|INCR B|MULTI|INCR A|EXEC|DEL A B C|RPUSH A 1 2 3|SET C x|LMOVE A C LEFT LEFT|\
      LMOVE A B LEFT RIGHT|RPOPLPUSH A B|LRANGE B 0 -1|BRPOP A B 1|LMPOP 2 A B LEFT COUNT 5|\
      BLPOP A B 0.01|BLPOP A B x|DEL C|SADD A 1 2|SADD B 2 3|SINTERSTORE C A B|SMOVE A C 1|\
      SMEMBERS C|ZUNIONSTORE C 2 A B|BZPOPMAX C A 1|SORT A STORE B|DEL A B C|XADD A 1 f v|\
      XADD B 2 f v|XREAD STREAMS A B 0 0|XGROUP CREATE A g 0|XREADGROUP GROUP g c STREAMS A B > >|\
      XPENDING A g|DEL A B|EVAL incr,k1;incrby,a1,5;rename,a1,k1;get,k1 1 A B|EVAL incr,a1 0 B|\
      MULTI|SET A 7|EVAL if,k1,7;set,k2,8 2 A B|GET B|EXEC|SELECT 2|MSET A 1 B 2|MOVE A 3|\
      MOVE A 3|KEYS A|DBSIZE
      """
    let names = ["A": a, "B": b, "C": c]
    let (ours, plain) = (two.makeRedisClient(), one.makeRedisClient())
    for address in ours.addresses {
      ours.address = address
      for line in ("SELECT 0|FLUSHALL|" + lines).split(separator: "|") {
        let words = line.split(separator: " ").map { names[String($0)] ?? String($0) }
        let request = words.joined(separator: " ")
        #expect(try ours.ask(request) == (try plain.ask(request)), "\(line) at \(address)")
      }
    }
    try two.check()
  }

  @Test func clientsWaitForKeysOfBothGroups() throws {
    let lab = try Self.lab()
    let (keys, producer) = (try Self.keys(lab).map { $0[0] }, lab.makeRedisClient())
    for address in producer.addresses {
      for key in keys {
        let (worker, answers) = (lab.makeRedisClient(), Answers())
        worker.address = address
        worker.begin("BRPOP \(keys[0]) \(keys[1]) 0", then: answers.add)
        try lab.run(milliseconds: 1_300)
        _ = try producer.ask("LPUSH \(key) job")
        try lab.run(milliseconds: 150)
        #expect(answers.replies == [.array([.bulk(key), .bulk("job")])], "\(key) at \(address)")
      }
    }
  }

  /// The coordinator's whole group stops at another moment each time.
  @Test func keysStayLockedUntilTheCoordinatorIsBack() throws {
    let locked = try (0..<12).filter(stopCoordinator)
    #expect(!locked.isEmpty, "no stop has met a lock")
  }

  /// - Returns: whether the stop has left a key locked.
  private func stopCoordinator(at step: Int) throws -> Bool {
    let lab = try Self.lab()
    let keys = try Self.keys(lab)
    let leaders = try Self.groups.map { lab.servers(of: $0)[try lab.leader(of: $0)] }
    let (client, other) = (lab.makeRedisClient(), lab.makeRedisClient())
    (client.address, other.address) = (leaders[0].member.redis, leaders[1].member.redis)
    #expect(try client.ask("MSET \(keys[0][0]) old \(keys[1][0]) old") == .ok)
    try lab.run(milliseconds: 500)
    client.begin("MSET \(keys[0][0]) new \(keys[1][0]) new") { _ in }
    while leaders[1].node?.hasTransactions != true, lab.seconds < 100 {
      lab.simulator.run(until: lab.simulator.now + 100_000)
    }
    try #require(leaders[1].node?.hasTransactions == true, "the transaction has locked nothing")
    lab.simulator.run(until: lab.simulator.now + UInt64(step) * 700_000)
    lab.stop(Self.groups[0])
    try lab.run(milliseconds: 1_000)
    #expect(try other.ask("SET \(keys[1][1]) free") == .ok)
    let isLocked = leaders[1].node?.hasTransactions == true
    if isLocked {
      let answers = Answers()
      answers.add(try other.send("GET \(keys[1][0])"))
      #expect(Self.text(answers.replies.first).hasPrefix("TRYAGAIN"))
      let outcome = try lab.makeClient().outcome(of: .get(key: Array(keys[1][0].utf8), .stale))
      guard case .reply(.stale(let stale)) = outcome else { throw LabFailure("\(outcome)") }
      #expect(stale.age >= 2_500, "the transaction may have been acknowledged")
    }
    lab.start(Self.groups[0])
    let value = try other.ask("GET \(keys[1][0])")
    #expect(try other.ask("GET \(keys[0][0])") == value)
    try lab.require("no locks or decisions") {
      Self.groups.flatMap(lab.servers).allSatisfy { $0.node?.hasTransactions == false }
    }
    return isLocked
  }

  @Test func aGroupThatIsDownFailsOnlyItsTransactions() throws {
    let lab = try Self.lab()
    let (keys, client, answers) = (try Self.keys(lab), lab.makeRedisClient(), Answers())
    client.address = lab.servers(of: Self.groups[0])[0].member.redis
    lab.stop(Self.groups[1])
    answers.add(try client.send("MSET \(keys[0][0]) 1 \(keys[1][0]) 1"))
    #expect(Self.text(answers.replies.first).hasPrefix("TRYAGAIN"))
    #expect(try client.ask("MSETNX \(keys[0][0]) 2 \(keys[0][1]) 2") == .integer(1))
  }

  @Test func clientsOfAnOlderGroupAreToldToUpgrade() throws {
    let lab = try Self.lab(level: .four)
    let (keys, client) = (try Self.keys(lab).map { $0[0] }, lab.makeRedisClient())
    func expectAdvice() throws {
      for address in client.addresses {
        client.address = address
        for (one, other) in [(keys[0], keys[1]), (keys[1], keys[0])] {
          #expect(try client.ask("MSET \(one) 1 \(other) 2") == .ok)
          #expect(Self.text(try client.ask("RENAME \(one) \(other)")).contains("upgrade"))
          #expect(try client.ask("MGET \(one) \(other)") == .array([.bulk("1"), .bulk("2")]))
        }
      }
    }
    for group in Self.groups {
      try expectAdvice()
      for server in lab.servers(of: group) { lab.upgrade(server) }
      try lab.run(milliseconds: 3_000)
      let record = try lab.query().groups[group]
      _ = try lab.makeClient().outcome(of: .membership(group, record, .raise(to: .newest)))
      try lab.run(milliseconds: 3_000)
    }
    #expect(try client.ask("RENAME \(keys[0]) \(keys[1])") == .ok)
  }
}
