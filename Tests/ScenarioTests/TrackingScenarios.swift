import KVRESP
import Testing

@testable import KVSimulation

/// Clients with caches must hear of every change of what they have read.
struct TrackingScenarios {
  private let lab: TransactionLab
  private let near: [String]
  private let far: [String]

  init() throws {
    lab = try TransactionLab(groups: 2)
    (near, far) = (try lab.keys(of: 1), try lab.keys(of: 2))
  }

  private func cache(_ options: String = "") throws -> LabRedisClient {
    let client = try lab.client(at: 1)
    for line in ["HELLO 3", "CLIENT TRACKING on \(options)"] { _ = try client.ask(line) }
    return client
  }

  private func hears(_ cache: LabRedisClient, of key: String) throws -> Bool {
    try lab.lab.wait(upToMilliseconds: 1_000) {
      cache.messages.contains(.push([.bulk("invalidate"), .array([.bulk(key)])]))
    }
  }

  @Test func withNOLOOPTheWriteOfAnotherClientIsNotTakenForOnesOwn() throws {
    let (cache, writer) = (try cache("NOLOOP"), try lab.client(at: 1))
    for key in near {
      _ = try (writer.ask("SET \(key) old"), cache.ask("GET \(key)"))
      writer.begin("SET \(key) new") { _ in }
      #expect(try cache.ask("SET \(key) default NX") == .null && hears(cache, of: key))
    }
  }

  /// The script declares the keys that are `k`, and reads `a1`.
  @Test(arguments: [false, true], ["near", "far", "forwarded"])
  func keysThatAScriptReadsAreTracked(inTransaction: Bool, place: String) throws {
    let (cache, writer) = (try cache(), try lab.client(at: 1))
    let (declared, undeclared) = (
      place == "forwarded" ? far[0] : near[0], place == "near" ? near[1] : far[1]
    )
    _ = try writer.ask("MSET \(declared) 1 \(undeclared) 2")
    try lab.lab.run(milliseconds: 100)
    let line = "EVAL get,k1;get,a1 1 \(declared) \(undeclared)"
    #expect(
      try inTransaction
        ? cache.execute(line) == .array([.bulk("2")]) : cache.ask(line) == .bulk("2"))
    try lab.lab.run(milliseconds: 100)
    #expect(cache.messages == [])
    for key in [declared, undeclared] {
      #expect(try writer.ask("SET \(key) 3") == .ok && hears(cache, of: key))
    }
  }

  @Test func scriptsOfClientsWithAndWithoutCachesDoNotMix() throws {
    let clients = try (0..<6).map { $0 % 2 == 0 ? try cache() : try lab.client(at: 1) }
    _ = try clients[1].ask("SET \(far[1]) 2")
    try lab.lab.run(milliseconds: 100)
    for order in [clients, clients.reversed()] {
      var replies: [RESPReply] = []
      for client in order {
        client.begin("EVAL set,k1,x;get,a1 2 \(near[0]) \(far[0]) \(far[1])") {
          if case .reply(let reply) = $0 { replies.append(reply) }
        }
      }
      try lab.lab.require("the replies") { replies.count == clients.count }
      #expect(replies.allSatisfy { $0 == .bulk("2") })
    }
  }

  @Test func aKeyThatChangesWhileAScriptRunsIsInvalidated() throws {
    let (cache, writer) = (try cache(), try lab.client(at: 1))
    cache.begin("EVAL get,a1;work,2000 1 \(near[0]) \(near[1])") { _ in }
    try lab.lab.run(milliseconds: 100)
    _ = try writer.ask("SET \(near[2]) 1")
    try lab.lab.run(milliseconds: 1_500)
    #expect(try writer.ask("SET \(near[1]) 1") == .ok && hears(cache, of: near[1]))
  }

  @Test func aClientHearsOfChangesBeforeASlowAnswerAndAgainAfterIt() throws {
    let (cache, writer) = (try cache(), try lab.client(at: 1))
    _ = try cache.ask("GET \(near[1])")
    var isAnswered = false
    cache.begin("EVAL_RO work,6000 1 \(near[0])") { _ in isAnswered = true }
    try lab.lab.run(milliseconds: 1_000)
    #expect(try writer.ask("SET \(near[1]) 1") == .ok && hears(cache, of: near[1]) && !isAnswered)
    try lab.lab.run(milliseconds: 7_000)
    #expect(cache.messages.count == 2 && isAnswered)
  }

  @Test func aPipelineWithScriptsGetsItsOwnReplies() throws {
    let lines = [
      "SET \(near[0]) 1", "EVAL get,a1 1 \(near[1]) \(near[0])", "INCR \(far[0])",
      "EVAL get,a1 1 \(near[1]) \(far[0])", "GET \(near[0])",
    ]
    #expect(
      try lab.pipeline(lines, by: cache()) == [
        .ok, .bulk("1"), .integer(1), .bulk("1"), .bulk("1"),
      ])
  }
}
