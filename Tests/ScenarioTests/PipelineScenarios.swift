import KVBasics
import KVRESP
import KVRedisPort
import Testing

@testable import KVSimulation

/// What the pipelines and pops of many clients cost, and how far a failed group reaches.
struct PipelineScenarios {
  typealias Order = RedisSettings.PipelineOrder

  /// Keys of these groups by turns.
  private func keys(_ store: TransactionLab, _ groups: [Int], each count: Int = 4) throws
    -> [String]
  {
    let all = try groups.map { try store.keys(of: $0, count) }
    return (0..<count).flatMap { place in all.map { $0[place] } }
  }

  /// The replies to forty clients at all groups, and the entries that they have caused.
  private func crowd(_ store: TransactionLab, _ lines: (Int) -> [String]) throws -> (
    replies: [RESPReply], entries: UInt64
  ) {
    let clients = try (0..<40).map { try store.client(at: 1 + $0 % store.groups.count) }
    for client in clients { _ = try client.ask("PING") }
    var (replies, done) = ([RESPReply](), 0)
    let before = try store.entries()
    // So that each node finds the requests of its clients in one turn.
    let hosts = try store.groups.indices.map { try store.leader($0 + 1).host }
    for host in hosts { store.lab.simulator.pause(host) }
    for (number, client) in clients.enumerated() {
      client.begin(lines(number)) { answers in
        for case .reply(let reply) in answers { replies.append(reply) }
        done += 1
      }
    }
    try store.lab.run(milliseconds: 10)
    for host in hosts { store.lab.simulator.resume(host) }
    try store.lab.require("all answers") { done == clients.count }
    return (replies, try store.entries() - before)
  }

  @Test(arguments: [Order.all, .key]) func pipelinesOnBusyKeysShareEntries(order: Order) throws {
    let store = try TransactionLab(groups: 3, order: order)
    let keys = try keys(store, [1, 2, 3], each: 2)
    let (replies, entries) = try crowd(store) { number in
      keys.indices.map { "INCR \(keys[($0 + number) % keys.count])" }
    }
    #expect(replies.count { $0 == .integer(40) } == keys.count)
    #expect(entries <= 18)
  }

  @Test func forwardedWritesShareEntries() throws {
    let store = try TransactionLab(groups: 2)
    let key = try store.keys(of: 1)[0]
    let (replies, entries) = try crowd(store) { _ in ["INCR \(key)"] }
    #expect(Set(replies) == Set((1...40).map { .integer($0) }) && entries <= 2)
  }

  @Test(arguments: ["BRPOP # 0", "LMPOP 2 # LEFT COUNT 2", "BZPOPMIN # 0", "BZMPOP 0 2 # MAX"])
  func popsShareCommits(form: String) throws {
    let store = try TransactionLab(groups: 2)
    let queues = try keys(store, [1, 2], each: 1)
    for (queue, count) in zip(queues, [5, 90]) {
      let elements = (0..<count).map { form.contains("Z") ? "1 \($0)" : "\($0)" }
      let words = [form.contains("Z") ? "ZADD" : "RPUSH", queue] + elements
      _ = try store.client(at: 1).ask(words.joined(separator: " "))
    }
    let (replies, entries) = try crowd(store) {
      [form.replacing("#", with: ($0 % 3 == 0 ? queues.reversed() : queues).joined(separator: " "))]
    }
    #expect(Set(replies).count == 40 && !replies.contains { $0.isError || $0 == .nullArray })
    #expect(entries <= 12)
  }

  @Test func aWorkerWhoseFirstQueueHasJobsNeedsNoTransaction() throws {
    let store = try TransactionLab(groups: 2)
    let (queues, client) = (try keys(store, [2, 1], each: 1), try store.client(at: 1))
    for queue in queues { _ = try client.ask("RPUSH \(queue) 1 2 3") }
    let pop = "BLPOP \(queues[0]) \(queues[1]) 0"
    _ = try store.pipeline([pop, pop], by: client)
    try store.lab.run(milliseconds: 1_000)
    let before = try store.entries()
    #expect(try client.ask(pop) == .array([.bulk(queues[0]), .bulk("3")]))
    #expect(try store.entries() == before + 1)
    #expect(try client.ask(pop) == .array([.bulk(queues[1]), .bulk("1")]))
  }

  /// Each job from one queue leaves a question at the other queue's leader, which nobody needs any
  /// more. Then a worker waits at the same node, or at another.
  @Test(arguments: [(node: 1, seconds: 0.02), (2, 0.15)])
  func earlierWaitsDoNotDelayAWorker(node: Int, seconds: Double) throws {
    let store = try TransactionLab(groups: 3)
    let (queues, producer) = (
      try [2, 3].map { try store.keys(of: $0)[0] }, try store.client(at: 3)
    )
    for (round, queue) in [0, 0, 0, 0, 1].enumerated() {
      var isServed = false
      try store.client(at: round < 4 ? 1 : node).begin(["BRPOP \(queues[0]) \(queues[1]) 5"]) { _ in
        isServed = true
      }
      try store.lab.run(milliseconds: 20)
      #expect(try producer.ask("LPUSH \(queues[queue]) job") == .integer(1))
      let start = store.lab.seconds
      try store.step { isServed }
      #expect(store.lab.seconds - start < seconds)
    }
  }

  @Test func idleWorkersShareTheirQuestionsAndKeepTheirOrder() throws {
    let store = try TransactionLab(groups: 3)
    let (queues, producer) = (
      try (1...3).map { try store.keys(of: $0)[0] }, try store.client(at: 3)
    )
    var served: [Int] = []
    for worker in 0..<100 {
      let names = worker % 2 == 0 ? queues : queues.reversed()
      try store.client(at: 1).begin(["BRPOP \(names.joined(separator: " ")) 0"]) { _ in
        served.append(worker)
      }
      try store.lab.run(milliseconds: 10)
    }
    let before = try store.requests(at: 2)
    try store.lab.run(milliseconds: 4_000)
    #expect(try store.requests(at: 2) - before < 60)
    for queue in queues + queues {
      _ = try producer.ask("LPUSH \(queue) job")
      try store.lab.run(milliseconds: 20)
    }
    #expect(served == Array(0..<6))
    // Each push of an entry has its own event, but must not wake workers for all elements again.
    let forwarded = try store.requests(at: 2) + store.requests(at: 3)
    _ = try store.pipeline(Array(repeating: "LPUSH \(queues[0]) job", count: 10), by: producer)
    try store.lab.run(milliseconds: 100)
    #expect(served.sorted() == Array(0..<16))
    #expect(try store.requests(at: 2) + store.requests(at: 3) - forwarded < 40)
    _ = try producer.ask("LPUSH \(queues[1])" + String(repeating: " job", count: 84))
    try store.lab.run(milliseconds: 100)
    #expect(served.count == 100)
  }

  @Test func aWorkerThatLeavesBehindALockTakesNothing() throws {
    let store = try TransactionLab(groups: 3)
    let (keys, producer) = (try keys(store, [1, 2], each: 1), try store.client(at: 1))
    let worker = SwarmRedisClient(of: try store.leader(3), store.lab.simulator)
    let coordinator = try store.leader(1).host
    producer.begin(["MULTI"] + keys.map { "RPUSH \($0) job" } + ["EXEC"]) { _ in }
    try store.step { store.hasTransactions(2) }
    store.lab.simulator.pause(coordinator)
    worker.send(["BLPOP \(keys[1]) 0"])
    try store.lab.run(milliseconds: 50)
    worker.leave()
    try store.lab.run(milliseconds: 50)
    store.lab.simulator.resume(coordinator)
    try store.lab.run(milliseconds: 1_000)
    #expect(try producer.ask("LLEN \(keys[1])") == .integer(1))
  }

  @Test func aWorkerThatLeavesWhileTheLeaderHangsTakesNothing() throws {
    let store = try TransactionLab(groups: 2)
    let (queue, producer) = (try store.keys(of: 1)[0], try store.client(at: 2))
    let worker = SwarmRedisClient(of: try store.leader(2), store.lab.simulator)
    let host = try store.leader(1).host
    _ = try producer.ask("RPUSH \(queue) job")
    store.lab.simulator.pause(host)
    worker.send(["BLPOP \(queue) 0"])
    try store.lab.run(milliseconds: 50)
    worker.leave()
    try store.lab.run(milliseconds: 50)
    store.lab.simulator.resume(host)
    try store.lab.run(milliseconds: 100)
    #expect(try producer.ask("LLEN \(queue)") == .integer(1))
  }

  /// Some commands need rounds, and others are independent of them.
  @Test func randomTransactionsAnswerAsInOneGroup() throws {
    let stores = try [1, 2].map { try TransactionLab(groups: $0) }
    let (clients, keys) = (
      try stores.map { try $0.client(at: 1) }, try keys(stores[1], [1, 2], each: 6)
    )
    let forms = [
      "RPUSH # % %", "LPUSH # %", "LPUSH # %", "LPOP #", "LRANGE # 0 -1", "INCR #", "DEL # #",
      "LMOVE # # LEFT RIGHT", "BRPOP # # # 0", "BRPOP # # # x", "LMPOP 2 # # LEFT COUNT 2",
      "BZPOPMIN # # 0", "RENAME # #", "RPOPLPUSH # #", "BLMOVE # # RIGHT RIGHT 0",
    ]
    var random = SeededGenerator(seed: 1)
    for _ in 0..<300 {
      let lines = (0..<random.next(in: 2...12)).map { _ in
        forms[random.next(in: forms.indices)].split(separator: " ").map {
          $0 == "#" ? keys[random.next(in: keys.indices)] : $0 == "%" ? "\(random.next())" : "\($0)"
        }.joined(separator: " ")
      }
      let replies = try zip(stores, clients).map {
        try $0.pipeline(["MULTI"] + lines + ["EXEC"], by: $1)
      }
      try #require(replies[0] == replies[1], "\(lines)")
    }
  }

  /// One of the two groups coordinates.
  @Test(arguments: [1, 2]) func aGroupThatDiesLeavesNoKeysLocked(dead: Int) throws {
    let store = try TransactionLab(groups: 2)
    let (healthy, keys) = (3 - dead, try keys(store, [3 - dead, dead]))
    try store.client(at: healthy).begin(keys.map { "SET \($0) 1" }) { _ in }
    try store.step { store.hasTransactions(healthy) }
    store.stop(dead)
    try store.lab.run(milliseconds: 2_500)
    #expect(!store.hasTransactions(healthy))
    #expect(try store.client(at: healthy).error(of: "SET \(keys[0]) 2") == "")
  }

  @Test(arguments: [Order.all, .key], [1, 2, 3])
  func aDeadGroupFailsOnlyItsKeys(order: Order, dead: Int) throws {
    let store = try TransactionLab(groups: 3, order: order)
    let healthy = [1, 2, 3].filter { $0 != dead }
    let (others, mixed) = (try keys(store, healthy), try keys(store, [healthy[0], dead]))
    let client = try store.client(at: healthy[0])
    store.stop(dead)
    try store.lab.run(milliseconds: 8_000)
    for name in ["INCR", "GET"] {
      let start = store.lab.seconds
      let replies = try store.pipeline(others.map { "\(name) \($0)" }, by: client)
      #expect(!replies.contains(where: \.isError) && store.lab.seconds - start < 0.1)
      let errors = try store.pipeline(mixed.map { "\(name) \($0)" }, by: client).map(\.isError)
      #expect(errors == mixed.indices.map { $0 % 2 == 1 } && store.lab.seconds - start < 8)
    }
    #expect(try client.error(of: "SCRIPT LOAD get,k1") == "")
  }

  @Test(arguments: [1, 2, 3]) func aPipelineForADeadGroupHoldsUpNoOther(dead: Int) throws {
    let store = try TransactionLab(groups: 3)
    let healthy = [1, 2, 3].filter { $0 != dead }
    let (others, mixed) = (try keys(store, healthy), try keys(store, healthy + [dead]))
    let client = try store.client(at: healthy[0])
    store.stop(dead)
    try store.lab.run(milliseconds: 8_000)
    try store.client(at: healthy[0]).begin(mixed.map { "INCR \($0)" }) { _ in }
    try store.lab.run(milliseconds: 100)
    let start = store.lab.seconds
    let replies = try store.pipeline(others.map { "INCR \($0)" }, by: client)
    #expect(!replies.contains(where: \.isError) && store.lab.seconds - start < 0.1)
  }

  @Test func aGroupThatHangsDelaysNoClientWithoutItsKeys() throws {
    for hung in 1...3 {
      let store = try TransactionLab(groups: 3)
      let healthy = [1, 2, 3].filter { $0 != hung }
      let client = try store.client(at: healthy[0])
      let lines = try keys(store, healthy).map { "INCR \($0)" }
      _ = try store.pipeline(lines + ["SCRIPT LOAD get,k1"], by: client)
      store.lab.simulator.pause(try store.leader(hung).host)
      let start = store.lab.seconds
      #expect(try store.pipeline(lines, by: client) == lines.map { _ in .integer(2) })
      #expect(store.lab.seconds - start < 0.1)
      #expect(try client.error(of: "SCRIPT LOAD get,k2") == "" && store.lab.seconds - start < 8)
    }
  }

  @Test(arguments: ["MGET # %", "BLPOP % 0.01", "MULTI,INCR %,EXEC", "MULTI,INCR #,INCR %,EXEC"])
  func aPipelineWaitsOnceForADeadGroup(form: String) throws {
    let store = try TransactionLab(groups: 2)
    let (keys, client) = (try keys(store, [1, 2]), try store.client(at: 1))
    let lines = form.replacing("#", with: keys[0]).replacing("%", with: keys[1]).split(
      separator: ",")
    store.stop(2)
    try store.lab.run(milliseconds: 8_000)
    let start = store.lab.seconds
    let replies = try store.pipeline((0..<10).flatMap { _ in lines.map(String.init) }, by: client)
    #expect(replies.count(where: \.isError) == 10 && store.lab.seconds - start < 8)
  }

  @Test(arguments: [1, 2]) func aGroupThatWakesUpOverwritesNothing(hung: Int) throws {
    let store = try TransactionLab(groups: 2)
    let keys = try keys(store, [3 - hung, hung])
    let (client, other) = (try store.client(at: 3 - hung), try store.client(at: 3 - hung))
    _ = try store.pipeline(keys.map { "SET \($0) 0" }, by: client)
    let host = try store.leader(hung).host
    store.lab.simulator.pause(host)
    var isAnswered = false
    client.begin(keys.map { "SET \($0) early" }) { _ in isAnswered = true }
    try store.lab.run(milliseconds: 900)
    // This keeps the connection between the nodes open.
    other.begin("INCR \(keys[1])") { _ in }
    try store.lab.require("the end of the wait") { isAnswered }
    _ = try client.ask("SET \(keys[0]) late")
    store.lab.simulator.resume(host)
    try store.lab.run(milliseconds: 3_000)
    #expect(try client.ask("GET \(keys[0])") == .bulk("late"))
  }

  @Test(arguments: [false, true]) func aBlockedClientComesBetweenPushAndPop(inMulti: Bool) throws {
    let store = try TransactionLab(groups: 2)
    let queue = try store.keys(of: 1)[0]
    try store.client(at: 1).begin("BLPOP \(queue) 0") { _ in }
    try store.lab.run(milliseconds: 100)
    let lines = ["RPUSH \(queue) job", "LPOP \(queue)"].flatMap {
      inMulti ? ["MULTI", $0, "EXEC"] : [$0]
    }
    let last = try store.pipeline(lines, by: store.client(at: 2)).last
    #expect(last == (inMulti ? .array([.null]) : .null))
  }

  @Test func aForwardedWriteOnAKeyThatStaysLockedHasAKnownOutcome() throws {
    let store = try TransactionLab(groups: 3)
    let keys = try keys(store, [1, 2], each: 1)
    try store.client(at: 1).begin("MSET \(keys[0]) 1 \(keys[1]) 1") { _ in }
    try store.step { store.hasTransactions(2) }
    store.stop(1)
    for _ in 0..<8 {
      #expect(try store.client(at: 3).error(of: "INCR \(keys[1])").hasPrefix("TRYAGAIN"))
    }
  }

  @Test func aKeyThatStaysLockedDelaysNoOtherClientOfItsBatch() throws {
    let store = try TransactionLab(groups: 3)
    let (keys, first) = (try store.keys(of: 2), try store.keys(of: 1)[0])
    try store.client(at: 1).begin("MSET \(first) 1 \(keys[0]) 1") { _ in }
    try store.step { store.hasTransactions(2) }
    store.stop(1)
    try store.lab.run(milliseconds: 1_000)
    let (host, clients) = (
      try store.leader(3).host, try (0..<2).map { _ in try store.client(at: 3) }
    )
    for client in clients { _ = try client.ask("PING") }
    var replies: [RESPReply] = []
    store.lab.simulator.pause(host)
    for (client, key) in zip(clients, keys) {
      client.begin("INCR \(key)") { if case .reply(let reply) = $0 { replies.append(reply) } }
      try store.lab.run(milliseconds: 10)
    }
    store.lab.simulator.resume(host)
    try store.lab.run(milliseconds: 100)
    #expect(replies == [.integer(1)])
  }

  @Test func transactionsOfAPipelineShareAnEntryButNoRefusal() throws {
    let store = try TransactionLab(groups: 2)
    let (client, key) = (try store.client(at: 1), try store.keys(of: 2)[0])
    func run(_ lines: [String]) throws -> [RESPReply] {
      try store.pipeline(lines.flatMap { ["MULTI", $0, "EXEC"] }, by: client)
    }
    let before = try store.entries()
    let expected = (1...20).flatMap { [RESPReply.ok, .simple("QUEUED"), .array([.integer($0)])] }
    #expect(try run((1...20).map { _ in "INCR \(key)" }) == expected)
    #expect(try store.entries() - before <= 2)
    try store.measure(2, used: 95, of: 96)
    let replies = try run(["GET \(key)", "INCR \(key)", "DEL \(key)"])
    #expect(replies[2] == .array([.bulk("20")]) && replies[5].isError)
    #expect(replies[8] == .array([.integer(1)]))
  }

  @Test func messagesOfAPipelineShareARoundTrip() throws {
    let store = try TransactionLab(groups: 2)
    let (publisher, subscriber) = (try store.client(at: 1), try store.client(at: 2))
    _ = try subscriber.ask("SUBSCRIBE c1")
    var times = [store.lab.seconds]
    for count in [1, 100] {
      let replies = try store.pipeline((0..<count).map { "PUBLISH c\($0 % 2) x" }, by: publisher)
      #expect(replies == (0..<count).map { .integer(Int64($0 % 2)) })
      times.append(store.lab.seconds)
    }
    #expect(times[2] - times[1] < 3 * (times[1] - times[0]))
  }
}
