import KVBasics
import KVRESP
import Testing

@testable import KVSimulation

/// Clients wait for the keys of group 1 at all replicas of two groups.
struct WaiterOrderScenarios {
  private final class Served {
    var numbers: [Int] = []
    var replies: [Int: RESPReply] = [:]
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
  private func wait(at places: [Int], milliseconds: Int = 40, _ command: (Int) -> String) throws
    -> [LabRedisClient]
  {
    try places.enumerated().map { [served] number, place in
      let client = stage.lab.makeRedisClient()
      client.address = nodes[place].member.redis
      client.begin(command(number)) {
        guard case .reply(let reply) = $0, !reply.isError else { return }
        served.numbers.append(number)
        served.replies[number] = reply
      }
      try stage.lab.run(milliseconds: milliseconds)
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

  @Test(arguments: [[3, 0, 5, 4, 5, 3, 5], [3, 4, 5, 4, 3, 5], [4, 3, 5, 5, 0, 0]])
  func aPushOfSeveralServesTheFirstOnesInOrder(places: [Int]) throws {
    try wait(at: places) { _ in "BLPOP \(key) 0" }
    try push(1) { _ in "RPUSH \(key) 0 1 2 3 4" }
    #expect(served.numbers.sorted() == [0, 1, 2, 3, 4])
    for (number, reply) in served.replies {
      #expect(reply == .array([.bulk(key), .bulk("\(number)")]))
    }
  }

  @Test func aClientThatTakesSeveralLeavesThoseOfEarlierOnes() throws {
    let counts = [1, 2, 30, 1, 1]
    try wait(at: [3, 0, 5, 4, 5]) { "BLMPOP 0 1 \(key) LEFT COUNT \(counts[$0])" }
    try push(1) { _ in "RPUSH \(key) a b c d e" }
    let parts: [[String]] = [["a"], ["b", "c"], ["d", "e"]]
    #expect(served.numbers.count == 3)
    for (number, part) in parts.enumerated() {
      #expect(served.replies[number] == .array([.bulk(key), .array(part.map { .bulk($0) })]))
    }
  }

  @Test func aClientWhoseFirstKeyBelongsToAnotherTakesItsSecond() throws {
    let second = try stage.keys(of: 1)[1]
    try wait(at: [3, 5]) { $0 == 0 ? "BLPOP \(key) 0" : "BLPOP \(key) \(second) 0" }
    _ = try stage.client(at: 1).execute("RPUSH \(key) a", "RPUSH \(second) b")
    try stage.lab.run(milliseconds: 60)
    #expect(served.replies[0] == .array([.bulk(key), .bulk("a")]))
    #expect(served.replies[1] == .array([.bulk(second), .bulk("b")]))
  }

  /// Followers see all elements, and would wake each of their clients for them.
  @Test func manyClientsNeedFewAttempts() throws {
    let places = (0..<300).map { [3, 4, 5, 0][$0 % 4] }
    try wait(at: places, milliseconds: 5) { "BLPOP {\(key)}own\($0) \(key) 0" }
    try stage.lab.run(milliseconds: 100)
    let before = try stage.leader(1).node?.counters.requests ?? 0
    try push(1) { _ in "RPUSH \(key) " + (0..<200).map { "\($0)" }.joined(separator: " ") }
    try stage.lab.run(milliseconds: 100)
    #expect(served.numbers.sorted() == Array(0..<200))
    #expect(try stage.leader(1).node?.counters.requests ?? 0 < before + 1_000)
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

  /// The newcomer is at another group, a follower or the leader.
  @Test(arguments: [0, 4, 5], [false, true])
  func aShortTimeoutMissesNoElementThatNobodyTakes(place: Int, isTaken: Bool) throws {
    try wait(at: [3]) { _ in "BLPOP \(key) 0" }
    stage.lab.simulator.pause(nodes[3].host)
    try push(1) { "RPUSH \(key) \($0)" }
    let newcomer = stage.lab.makeRedisClient()
    newcomer.address = nodes[place].member.redis
    newcomer.begin("BLPOP \(key) 0.001") { [served] in
      if case .reply(let reply) = $0 { served.replies[1] = reply }
    }
    try stage.lab.run(milliseconds: 30)
    if isTaken { stage.lab.simulator.resume(nodes[3].host) }
    try stage.lab.run(milliseconds: 250)
    let element = RESPReply.array([.bulk(key), .bulk("0")])
    #expect(served.replies == (isTaken ? [0: element, 1: .nullArray] : [1: element]))
  }

  @Test func aClientThatWaitsForASilentGroupCostsOthersNoPlace() throws {
    let foreign = try stage.keys(of: 2)[0]
    try wait(at: [3, 3, 5, 4, 3]) { $0 == 0 ? "BLPOP \(foreign) \(key) 0" : "BLPOP \(key) 0" }
    for node in nodes.prefix(3) { stage.lab.simulator.pause(node.host) }
    try stage.lab.run(milliseconds: 300)
    for number in 0..<4 {
      try push(1) { _ in "RPUSH \(key) \(number)" }
      try stage.lab.run(milliseconds: 300)
    }
    #expect(served.numbers == [1, 2, 3, 4])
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
