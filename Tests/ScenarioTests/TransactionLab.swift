import KVBasics
import KVNode
import KVPorts
import KVRESP
import KVRedisPort
import KVShardMap
import KVWire
import Testing

@testable import KVSimulation

/// Groups with Redis ports, each with two shards. The routing is `proxy` by default.
struct TransactionLab {
  let lab: LabCluster
  let groups: [GroupID]

  /// - Parameter replicas: in each group. With one, a group's steps happen in a known order.
  init(
    groups count: Int, replicas: Int = 1, level: FeatureLevel = .newest, redirects: Bool = false,
    order: RedisSettings.PipelineOrder = .all, comparesStates: Bool = true
  ) throws {
    let groups = (1...count).map { GroupID(UInt32($0)) }
    lab = try LabCluster.with(groups: groups, shards: 2 * count) {
      ($0.redis, $0.programLevel, $0.controllers) = (redirects ? .redirect : .proxy, level, 1)
      $0.groups = groups.map { ($0, replicas) }
      ($0.pipelineOrder, $0.comparesStates) = (order, comparesStates)
    }
    self.groups = groups
    try lab.awaitShards(of: groups)
    try lab.run(milliseconds: 2_000)
  }

  func shards(of group: Int) throws -> [ShardID] {
    let all = try lab.query().shards
    return all.indices.filter { all[$0].owner == groups[group - 1] }.map { ShardID($0) }
  }

  /// Names in the first shard of a group; groups count from 1.
  func keys(of group: Int, _ count: Int = 4) throws -> [String] {
    let (shard, layout) = (try shards(of: group)[0], lab.settings.layout)
    return Array(
      (0...).lazy.map { "k\($0)" }.filter { layout.shard(of: Array($0.utf8)) == shard }.prefix(
        count))
  }

  func leader(_ group: Int) throws -> SimulatedCluster.Replica {
    lab.servers(of: groups[group - 1])[try lab.leader(of: groups[group - 1])]
  }

  func client(at group: Int) throws -> LabRedisClient {
    let client = lab.makeRedisClient()
    client.address = try leader(group).member.redis
    return client
  }

  func hasTransactions(_ group: Int) -> Bool {
    lab.servers(of: groups[group - 1]).contains { $0.node?.hasTransactions == true }
  }

  /// The number of entries in the logs of all groups.
  func entries() throws -> UInt64 {
    try (1...groups.count).reduce(0) {
      $0 + (try leader($1).node?.observation.lastIndex.rawValue ?? 0)
    }
  }

  /// How many requests a group's leader has got from other nodes and native clients.
  func requests(at group: Int) throws -> UInt64 { try leader(group).node?.counters.requests ?? 0 }

  /// Sends requests together, and returns their replies.
  func pipeline(_ lines: [String], by client: LabRedisClient) throws -> [RESPReply] {
    var answers: [LabRedisClient.Answer]?
    client.begin(lines) { answers = $0 }
    try lab.require("the answers to a pipeline") { answers != nil }
    return answers?.compactMap { if case .reply(let reply) = $0 { reply } else { nil } } ?? []
  }

  func stop(_ group: Int) { lab.stop(groups[group - 1]) }
  func start(_ group: Int) { lab.start(groups[group - 1]) }

  /// Runs in steps that are shorter than a message takes.
  func step(until isDone: () -> Bool) throws {
    let end = lab.seconds + 5
    while !isDone(), lab.seconds < end { lab.simulator.run(until: lab.simulator.now + 10_000) }
    try #require(isDone())
  }

  /// Gives a group's leader a measurement of its memory, in MiB.
  /// - Parameters:
  ///   - free: the allocator's share.
  ///   - output: the share of unsent answers.
  func measure(_ group: Int, used: UInt64, of limit: UInt64, free: UInt64 = 0, output: Int = 0)
    throws
  {
    let host = try leader(group).host
    var space = MemorySpace(used: used << 20, limit: limit << 20, allocated: (used - free) << 20)
    space.output = output << 20
    host.inbox.append(.memorySpace(space))
    lab.simulator.wake(host)
    try lab.run(milliseconds: 500)
  }

  /// What the status of a group's leader says about locks.
  func lockNotice(_ group: Int) throws -> String {
    let outcome = try lab.makeClient().outcome(of: .status(address: try leader(group).member.peer))
    guard case .reply(.status(let status)) = outcome else { throw LabFailure("\(outcome)") }
    return status.notices.map(\.text).first { $0.contains("has locked") } ?? ""
  }
}

extension LabRedisClient {
  /// Sends a request once, and returns its error; empty: it has none.
  func error(of line: String) throws -> String {
    guard case .reply(let reply) = try send(line) else { throw LabFailure("\(line): no answer") }
    return if case .error(let text, _) = reply { String(decoding: text, as: UTF8.self) } else { "" }
  }

  /// The replies of a transaction.
  func execute(_ lines: String...) throws -> RESPReply {
    for line in ["MULTI"] + lines { _ = try ask(line) }
    guard case .reply(let reply) = try send("EXEC") else { throw LabFailure("EXEC: no answer") }
    return reply
  }
}
