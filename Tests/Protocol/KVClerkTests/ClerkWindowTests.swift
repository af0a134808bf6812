import KVClerk
import KVWire
import Testing

/// How many bytes of requests a clerk has open on one connection.
struct ClerkWindowTests {
  private let value = String(repeating: "x", count: 800_000)

  @Test func smallRequestsPassThoseThatWaitForTheWindow() throws {
    let cluster = try FakeCluster(holding: "first")
    let leader = try cluster.node("g2:1")
    leader.requests = []
    leader.script = { _ in .late(.written(.written(version: 2)), by: 100 * millisecond) }
    let writes = (0..<7).map { _ in cluster.put("a", value) } + [cluster.put("a", "small")]
    cluster.run(for: 50 * millisecond)
    #expect(leader.writes.count == 4)
    cluster.runUntilFinished()
    #expect(leader.writes.count == 8 && writes.allSatisfy { cluster.reply($0) != nil })
  }

  @Test func aRequestThatWaitsToBeReadIsNotSentElsewhere() throws {
    let cluster = try FakeCluster(holding: "first")
    let leader = try cluster.node("g2:1")
    leader.requests = []
    leader.script = { _ in .late(.written(.written(version: 2)), by: 3_000 * millisecond) }
    let write = cluster.put("a", value)
    for _ in 0..<13 {
      cluster.run(for: 250 * millisecond)
      cluster.send(.queued, from: "g2:1")
    }
    #expect(cluster.reply(write) != nil && leader.writes.count == 1)
  }

  @Test(arguments: [false, true]) func waitingRequestsGoToTheNextLeader(isSilent: Bool) throws {
    let cluster = try FakeCluster(holding: "first")
    try cluster.node("g2:1").script = { _ in .silence }
    let writes = (0..<7).map { _ in cluster.put("a", value) }
    cluster.run(for: 50 * millisecond)
    try cluster.lead("g2:2")
    if !isSilent {
      try cluster.node("g2:1").mode = .refusing
      cluster.disconnect("g2:1")
    }
    cluster.runUntilFinished()
    #expect(writes.allSatisfy { cluster.reply($0) != nil })
  }
}
