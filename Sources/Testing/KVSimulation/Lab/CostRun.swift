import KVRESP
import KVRedisPort
import KVShardMap

/// A fixed load on one group of three replicas, for counting their work for each operation. It
/// depends only on a fixed seed, so two runs of the same program are identical.
package enum CostRun {
  package enum Load: String, CaseIterable, Sendable {
    case get
    case put
    case redisGet = "redis-get"
    case redisSet = "redis-set"
    /// Each client sends sixteen requests together.
    case redisGets = "redis-gets"
    case redisSets = "redis-sets"
    /// As above, but each request sets a bit of a value of 1 MiB.
    case redisSetBits = "redis-setbits"
    /// As above, but each request increments a counter.
    case redisCounts = "redis-incrs"
    /// As above, but each request writes an element of a collection.
    case redisFields = "redis-hsets"
    case redisPushes = "redis-lpushes"
    case redisMembers = "redis-sadds"
    case redisScores = "redis-zadds"
    /// As above, but each request takes the last element of a long list.
    case redisPops = "redis-rpops"
    /// A turn of a busy leader without any input, which is what each turn costs at least.
    case emptyTurn = "empty-turn"
  }

  private static let group = GroupID(1)
  private static let clients = 16
  private static let pipeline = 16
  private static let keys = 1_000
  private static let value = String(repeating: "v", count: 256)
  /// The number of hashes, lists, sets and sorted sets.
  private static let collections = 100
  /// The different elements, which are short texts.
  private static let elements = 32
  private static let listLength = 2_000
  private static let longValues = 8
  private static let lastBit = (8 << 20) - 1

  /// Starts the group and gives every key a value.
  /// - Returns: a function that runs a load with a number of operations in total.
  package static func prepare() throws -> (Load, Int) throws -> Void {
    guard let layout = ShardLayout(mapping: .slots, shardCount: 64) else {
      throw LabFailure("there is no layout of 64 shards")
    }
    var settings = LabCluster.Settings(layout: layout)
    settings.redis = .redirect
    let lab = LabCluster(settings)
    try lab.join([group])
    try lab.require("all shards to be served") {
      lab.servers(of: group).allSatisfy { server in
        server.node?.shardReports().count { $0.status == .settled } == layout.shardCount
      }
    }
    let leader = try lab.leader(of: group)
    let filler = lab.makeRedisClient()
    filler.address = filler.addresses[leader]
    for first in stride(from: 0, to: keys, by: 100) {
      try ask(filler, (first..<first + 100).map { "SET key:\($0) \(value)" }, in: lab)
    }
    return {
      try run($0, $1, lab, leader, filler)
      // Followers apply the last entries after the next heartbeat, which would otherwise count in
      // some runs only.
      try lab.run(milliseconds: 200)
    }
  }

  private static func run(
    _ load: Load, _ operations: Int, _ lab: LabCluster, _ leader: Int, _ filler: LabRedisClient
  ) throws {
    switch load {
    case .get: try callNatively(lab, .get, operations)
    case .put: try callNatively(lab, .put(Array(value.utf8)), operations)
    case .redisGet: try callRedis(lab, leader, "GET", together: 1, operations)
    case .redisSet: try callRedis(lab, leader, "SET", together: 1, operations)
    case .redisGets: try callRedis(lab, leader, "GET", together: pipeline, operations)
    case .redisSets: try callRedis(lab, leader, "SET", together: pipeline, operations)
    case .redisSetBits:
      try ask(filler, (0..<longValues).map { "SETBIT long:\($0) \(lastBit) 1" }, in: lab)
      try callRedis(lab, leader, "SETBIT", together: pipeline, operations)
    case .redisCounts: try callRedis(lab, leader, "INCR", together: pipeline, operations)
    case .redisFields: try callRedis(lab, leader, "HSET", together: pipeline, operations)
    case .redisPushes: try callRedis(lab, leader, "LPUSH", together: pipeline, operations)
    case .redisMembers: try callRedis(lab, leader, "SADD", together: pipeline, operations)
    case .redisScores: try callRedis(lab, leader, "ZADD", together: pipeline, operations)
    case .redisPops:
      let elements = (0..<listLength).map { "element:\($0 % Self.elements)" }.joined(separator: " ")
      try ask(filler, ["RPUSH list \(elements)"], in: lab)
      try callRedis(lab, leader, "RPOP", together: pipeline, operations)
    case .emptyTurn:
      try callRedis(lab, leader, "GET", together: 1, 10 * clients)
      let host = lab.servers(of: group)[leader].host
      for _ in 0..<operations {
        _ = host.process?.turn(host.clock.moment(at: lab.simulator.now), [])
      }
    }
  }

  private static func callNatively(
    _ lab: LabCluster, _ input: RegisterOperation.Input, _ operations: Int
  ) throws {
    var left = operations
    let workers = (0..<clients).map { _ in lab.makeClient() }
    for worker in workers {
      worker.work {
        guard left > 0 else { return nil }
        left -= 1
        return .operation(input, key: "key:\(lab.random(0...keys - 1))", then: { _ in })
      }
    }
    try lab.require("all answers") { workers.allSatisfy { $0.openCount == 0 } }
  }

  private static func callRedis(
    _ lab: LabCluster, _ leader: Int, _ name: String, together: Int, _ operations: Int
  ) throws {
    var left = operations
    var isOpen = 0
    func next(_ client: LabRedisClient) {
      guard left > 0 else { return }
      left -= together
      isOpen += 1
      let lines = (0..<together).map { _ in line(name, lab) }
      client.begin(lines) { answers in
        isOpen -= 1
        if let wrong = answers.first(where: { !isFine($0) }) {
          lab.simulator.fail(.wrongResult, "\(name) was answered with \(wrong)")
        }
        next(client)
      }
    }
    for _ in 0..<clients {
      let client = lab.makeRedisClient()
      client.address = client.addresses[leader]
      next(client)
    }
    try lab.require("all answers") { isOpen == 0 }
  }

  private static func line(_ name: String, _ lab: LabCluster) -> String {
    func collection() -> String { "\(name):\(lab.random(0...collections - 1))" }
    func element() -> String { "element:\(lab.random(0...elements - 1))" }
    return switch name {
    case "SETBIT": "SETBIT long:\(lab.random(0...longValues - 1)) \(lab.random(0...lastBit)) 1"
    case "SET": "SET key:\(lab.random(0...keys - 1)) \(value)"
    case "INCR": "INCR count:\(lab.random(0...keys - 1))"
    case "HSET": "HSET \(collection()) \(element()) \(element())"
    case "LPUSH": "LPUSH \(collection()) \(element())"
    case "RPOP": "RPOP list"
    case "SADD": "SADD \(collection()) \(element())"
    case "ZADD": "ZADD \(collection()) \(lab.random(0...elements)) \(element())"
    default: "\(name) key:\(lab.random(0...keys - 1))"
    }
  }

  private static func ask(_ client: LabRedisClient, _ lines: [String], in lab: LabCluster) throws {
    var answers: [LabRedisClient.Answer]?
    client.begin(lines) { answers = $0 }
    try lab.require("answers to all requests") { answers != nil }
    if let wrong = answers?.first(where: { !isFine($0) }) {
      throw LabFailure("\(lines[0]) and others were answered with \(wrong)")
    }
  }

  private static func isFine(_ answer: LabRedisClient.Answer) -> Bool {
    switch answer {
    case .reply(.simple), .reply(.bulk), .reply(.integer): true
    default: false
    }
  }
}
