import KVBasics
import KVRESP
import Testing

@testable import KVSimulation

/// Clients wait for the keys of group 1 at all replicas of two groups.
struct WaiterOrderScenarios {
  private final class Served {
    var numbers: [Int] = []
  }

  private let stage: TransactionLab
  private let nodes: [SimulatedCluster.Replica]
  private let key: String
  private let served = Served()

  init() throws {
    stage = try TransactionLab(groups: 2, replicas: 3)
    let leader = try stage.leader(1)
    // The leader comes last, so that its clients would overtake all others.
    nodes =
      stage.groups.reversed().flatMap(stage.lab.servers(of:)).filter { $0.host !== leader.host }
      + [leader]
    key = try stage.keys(of: 1)[0]
  }

  /// Lets one client after the other wait at the nodes with these positions.
  @discardableResult
  private func wait(at places: [Int], _ command: (Int) -> String) throws -> [LabRedisClient] {
    try places.enumerated().map { [served] number, place in
      let client = stage.lab.makeRedisClient()
      client.address = nodes[place].member.redis
      client.begin(command(number)) {
        if case .reply(let reply) = $0, !reply.isError { served.numbers.append(number) }
      }
      try stage.lab.run(milliseconds: 40)
      return client
    }
  }

  private func push(_ times: Int, _ command: (Int) -> String) throws {
    for number in 0..<times {
      _ = try stage.client(at: 1).ask(command(number))
      try stage.lab.run(milliseconds: 60)
    }
  }

  @Test(arguments: ["list", "move", "sorted set", "stream", "two groups"])
  func clientsAreServedInTheOrderOfTheirArrival(kind: String) throws {
    let (target, foreign) = (try stage.keys(of: 1)[1], try stage.keys(of: 2)[0])
    if kind == "stream" { _ = try stage.client(at: 1).ask("XGROUP CREATE \(key) g $ MKSTREAM") }
    let places = [0, 3, 5, 4, 1, 5, 3, 0, 2]
    try wait(at: places) {
      switch kind {
      case "list": "BLPOP \(key) 0"
      case "move": "BLMOVE \(key) \(target) LEFT LEFT 0"
      case "sorted set": "BZPOPMIN \(key) 0"
      case "stream": "XREADGROUP GROUP g c\($0) COUNT 1 BLOCK 0 STREAMS \(key) >"
      default: "BLPOP \(foreign) \(key) 0"
      }
    }
    try push(places.count) {
      switch kind {
      case "sorted set": "ZADD \(key) 1 \($0)"
      case "stream": "XADD \(key) * job \($0)"
      default: "RPUSH \(key) \($0)"
      }
    }
    #expect(served.numbers == Array(places.indices))
  }

  @Test func aPushOfSeveralServesTheFirstOnes() throws {
    try wait(at: [3, 0, 5, 4, 5, 5]) { _ in "BLPOP \(key) 0" }
    try push(1) { _ in "RPUSH \(key) 1 2 3" }
    #expect(served.numbers.sorted() == [0, 1, 2])
  }

  @Test func aClientThatHasLeftDelaysNobody() throws {
    let clients = try wait(at: [3, 0, 5]) { _ in "BLPOP \(key) 0" }
    for client in clients.prefix(2) { client.leave() }
    try stage.lab.run(milliseconds: 20)
    try push(1) { "RPUSH \(key) \($0)" }
    #expect(served.numbers == [2])
  }

  @Test func aNodeThatHangsDelaysOneJobAndTakesNone() throws {
    try wait(at: [3, 3, 3, 5, 5]) { _ in "BLPOP \(key) 0" }
    stage.lab.simulator.pause(nodes[3].host)
    try push(1) { "RPUSH \(key) \($0)" }
    #expect(served.numbers.isEmpty)
    try stage.lab.run(milliseconds: 250)
    try push(1) { "RPUSH \(key) \($0)" }
    #expect(served.numbers == [3, 4])
  }

  @Test(arguments: [false, true]) func theOrderOutlivesTheLeader(movesShard: Bool) throws {
    let places = [0, 3, 1, 4, 2, 3]
    try wait(at: places) { _ in "BLPOP \(key) 0" }
    if movesShard {
      try stage.lab.move(try stage.shards(of: 1)[0], to: stage.groups[1])
    } else {
      stage.lab.stop(nodes[5])
    }
    try stage.lab.run(milliseconds: 6_000)
    try push(places.count) { "RPUSH \(key) \($0)" }
    #expect(served.numbers == Array(places.indices))
  }
}
