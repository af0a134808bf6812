import KVBasics
import KVRESP
import Testing

@testable import KVSimulation

/// Redis clients at the followers of a group of three.
struct FollowerReadScenarios {
  private let stage: TransactionLab
  private let follower: SimulatedCluster.Replica
  private let atLeader: LabRedisClient
  private let atFollower: LabRedisClient

  init() throws { try self.init(level: .newest) }

  private init(level: FeatureLevel) throws {
    stage = try TransactionLab(groups: 1, replicas: 3, level: level)
    let leader = try stage.leader(1)
    follower = try #require(
      stage.lab.servers(of: stage.groups[0]).first { $0.host !== leader.host })
    (atLeader, atFollower) = (try stage.client(at: 1), stage.lab.makeRedisClient())
    atFollower.address = follower.member.redis
  }

  private var reads: UInt64 { follower.node?.counters.followerReads ?? 0 }

  private func statistic(_ name: String) throws -> String? {
    let text = String(decoding: try atFollower.ask("INFO stats").bulkBytes ?? [], as: UTF8.self)
    return text.split(separator: "\r\n").first { $0.hasPrefix(name + ":") }.map(String.init)
  }

  @Test func aFollowerSeesEachAcknowledgedWriteAndCountsItsReads() throws {
    let before = reads
    for number in 0..<20 {
      _ = try atLeader.ask("SET key \(number)")
      #expect(try atFollower.ask("GET key") == .bulk("\(number)"))
    }
    #expect(try atFollower.ask("GET missing") == .null)
    #expect(try atFollower.ask("WATCH key") == .ok)
    #expect(try atFollower.execute("GET key") == .array([.bulk("19")]))
    #expect(reads == before + 23)
    _ = try atLeader.ask("SET brief 1 PX 10")
    try stage.lab.run(milliseconds: 100)
    #expect(try statistic("keyspace_hits") == "keyspace_hits:21")
    #expect(try statistic("keyspace_misses") == "keyspace_misses:1")
    #expect(try statistic("expired_keys") == "expired_keys:1")
  }

  @Test func aGroupThatIsNotUpgradedForwardsReads() throws {
    let older = try Self(level: .seven)
    #expect(try older.atFollower.ask("GET key") == .null)
    #expect(older.reads == 0)
  }

  @Test func theReadsOfFollowersArePartOfTheLoad() throws {
    for _ in 0..<40 {
      _ = try stage.pipeline(Array(repeating: "GET hot", count: 200), by: atFollower)
      try stage.lab.run(milliseconds: 100)
    }
    let question = try stage.lab.makeClient().outcome(
      of: .status(address: try stage.leader(1).member.peer))
    guard case .reply(.status(let status)) = question else { throw LabFailure("\(question)") }
    #expect(status.loads.contains { $0.reads > 100 })
    #expect(status.hotKeys.map(\.key) == [Array("hot".utf8)])
  }

  @Test func aWorkerAtAFollowerWaitsForNoTick() throws {
    var slowest = 0.0
    for number in 0..<10 {
      var isServed = false
      atFollower.begin("BRPOP queue 0") { _ in isServed = true }
      try stage.lab.run(milliseconds: 31 + number)
      let (start, before) = (stage.lab.seconds, try stage.entries())
      _ = try atLeader.ask("SET other 1")
      let commit = stage.lab.seconds - start
      atLeader.begin("LPUSH queue job") { _ in }
      try stage.step { isServed }
      slowest = max(slowest, (stage.lab.seconds - start - commit) / commit)
      #expect(try stage.entries() == before + 3)
    }
    #expect(slowest < 5)
  }

  @Test func writesAndMessagesOfAPipelineShareAnEntry() throws {
    let subscriber = try stage.client(at: 1)
    _ = try subscriber.ask("SUBSCRIBE news")
    let before = try stage.entries()
    let pairs = (1...20).flatMap { ["INCR count", "PUBLISH news \($0)"] }
    let replies = try stage.pipeline(pairs + ["GET count"], by: atFollower)
    #expect(replies == (1...20).flatMap { [.integer($0), .integer(1)] } + [.bulk("20")])
    #expect(try stage.entries() == before + 1)
    try stage.lab.run(milliseconds: 20)
    #expect(
      subscriber.messages
        == (1...20).map { .array([.bulk("message"), .bulk("news"), .bulk("\($0)")]) })
  }

  @Test func aMessageDoesNotOvertakeThatOfAScript() throws {
    let subscriber = stage.lab.makeRedisClient()
    subscriber.address = follower.member.redis
    _ = try subscriber.ask("SUBSCRIBE news")
    let lines = (1...30).flatMap {
      ["EVAL incr,n;publish,news,\(2 * $0 - 1) 1 n", "PUBLISH news \(2 * $0)"]
    }
    _ = try stage.pipeline(lines, by: atFollower)
    try stage.lab.run(milliseconds: 20)
    #expect(
      subscriber.messages
        == (1...60).map { .array([.bulk("message"), .bulk("news"), .bulk("\($0)")]) })
  }

  @Test func aPushDoesNotOvertakeAMessage() throws {
    let before = try stage.entries()
    let lines = ["SET a 1", "PUBLISH news 1", "LPUSH queue 1", "PUBLISH news 2", "INCR queue"]
    let replies = try stage.pipeline(lines + ["PUBLISH news"], by: atFollower)
    #expect(replies.prefix(4) == [.ok, .integer(0), .integer(1), .integer(0)])
    #expect(replies.dropFirst(4).map(\.isError) == [true, true])
    #expect(try stage.entries() == before + 3)
  }
}
