import KVBasics
import KVLinks
import KVPorts
import KVRedisCommands

import KVShardCommands
import KVShardMap
import Testing

@testable import KVRedisPort
@testable import KVRedisSessions

/// This node belongs to group 1, which has the keys `b` and `c`. Group 2 has `a` and `d`.
struct RunPlanTests {
  /// What differs from the leader of a healthy cluster at the newest level, with a new pipeline.
  enum Condition: Sendable {
    case redirect, follower, orderKey, oneGroup, levelFive, noMemory, noRoom, noTouch
    case suspectedGroup, waitingClient, luckyPops, leftOpen, changedThrice, tooLongFour
    case reader, declined
  }

  struct Row: Sendable, CustomTestStringConvertible {
    let requests: String
    let conditions: Set<Condition>
    let plan: String

    init(_ requests: String, _ conditions: Set<Condition> = [], is plan: String) {
      (self.requests, self.conditions, self.plan) = (requests, conditions, plan)
    }

    var testDescription: String { "\(requests) \(conditions)" }
  }

  /// A plan is written as its number of commands, its scope, its route and its group.
  static let table = [
    // One group.
    Row("SET b 1; GET c", is: "2 oneGroup local 1"),
    Row("SET b 1; GET c", [.follower], is: "2 oneGroup batched 1"),
    Row("SET a 1; GET d", is: "2 oneGroup batched 2"),
    Row("SET a 1; GET b; GET a", [.oneGroup], is: "3 oneGroup local 1"),
    Row("SET b 1; GET c", [.redirect, .follower], is: "2 oneGroup local -"),
    Row("GET a", [.levelFive], is: "1 oneGroup forwarded 2"),
    Row("GET a", [.noMemory], is: "1 oneGroup forwarded 2"),
    Row("GET a", [.noTouch], is: "1 oneGroup forwarded 2"),
    Row("GET a", [.leftOpen], is: "1 oneGroup forwarded 2"),
    Row("SET a \(String(repeating: "v", count: 40_000))", is: "1 oneGroup forwarded 2"),
    Row("EVAL script 0", [.follower], is: "1 oneGroup forwarded 1"),
    // A follower that is up to date reads its own group's keys.
    Row("GET b; MGET b c", [.reader], is: "2 oneGroup follower 1"),
    Row("GET a; GET b", [.reader, .oneGroup], is: "2 oneGroup follower 1"),
    Row("GET b", [.reader, .declined], is: "1 oneGroup batched 1"),
    Row("GET b; SET c 1", [.reader], is: "2 oneGroup batched 1"),
    Row("GET a", [.reader], is: "1 oneGroup batched 2"),
    Row("MGET b a", [.reader], is: "1 oneGroup forwarded 1"),
    Row("EVAL_RO script 1 b", [.reader], is: "1 oneGroup forwarded 1"),
    // A command over several groups goes to the group of its first key.
    Row("MSET b 1 a 2; GET b", is: "1 oneGroup local 1"),
    Row("MSET a 1 b 2", is: "1 oneGroup forwarded 2"),
    // Pipelines over several groups.
    Row("SET b 1; SET a 2", is: "1 oneGroup local 1"),
    Row("SET a 1; SET b 2; SET d 3", is: "3 atomic local 1"),
    Row("SET a 1; SET b 2; SET d 3", [.follower], is: "3 atomic forwarded 1"),
    Row("GET a; GET b; GET d", is: "3 atomic batched 1"),
    Row("GET a; GET b; GET d", [.changedThrice], is: "3 atomic local 1"),
    Row("GET a; GET b; GET d; GET c; GET a", [.tooLongFour], is: "4 atomic batched 1"),
    Row("SET b 1; SET a 2; SET c 3; EVAL script 1 a", is: "3 atomic local 1"),
    Row("SET b 1; SET a 2; SET c 3", [.noRoom], is: "1 oneGroup local 1"),
    Row("SET b 1; SET a 2; SET c 3", [.leftOpen], is: "1 oneGroup local 1"),
    Row("SET b 1; SET a 2; SET c 3", [.suspectedGroup], is: "1 oneGroup local 1"),
    Row("SET b 1; SET a 2", [.orderKey], is: "2 split batched 1"),
    Row("SET b 1; SET c 2", [.orderKey], is: "2 oneGroup local 1"),
    // Blocking commands.
    Row("GET b; BLPOP b 0", is: "1 oneGroup local 1"),
    Row("BLPOP a 0", is: "1 oneGroup forwarded 2"),
    Row("BLPOP a b 0", is: "1 oneGroup local 1"),
    Row("BLPOP b a 0", [.luckyPops], is: "1 firstQueue local 1"),
    Row("BLPOP a b 0", [.luckyPops], is: "1 firstQueue forwarded 2"),
    Row("LPUSH b 1; LPOP b", is: "2 oneGroup local 1"),
    Row("LPUSH b 1; LPOP b", [.waitingClient], is: "1 oneGroup local 1"),
    Row("LPUSH b 1; LPOP b", [.waitingClient, .oneGroup], is: "1 oneGroup local 1"),
  ]

  @Test(arguments: table) func theNextRunHasThisPlan(row: Row) throws {
    let has = row.conditions.contains
    var pipeline = Pipeline()
    for request in row.requests.split(separator: "; ") {
      pipeline.add(
        try command(request), ReplyStyle(version: .two, isMuted: false), mayBeStale: false)
    }
    (pipeline.stage, pipeline.history) = (.commands, history(row.conditions))
    var (client, blocked) = (RunPlanner.Client(isTouching: !has(.noTouch)), BlockedClients())
    let pop = try command("BLPOP b 0")
    for _ in 0..<(has(.luckyPops) ? 2 : 0) {
      _ = client.pops.take(.array([.bulk("b"), .bulk("1")]), to: pop, wasShortcut: false)
    }
    if has(.waitingClient) {
      let waiter = Requester(.redis, ConnectionID(PortKind(rawValue: 1), 1), request: 1)
      blocked.add(.init(waiter, pop, order: 1, until: .max, takesElements: true))
    }
    let planner = RunPlanner(
      routing: has(.redirect) ? .redirect : .proxy, order: has(.orderKey) ? .key : .all,
      level: has(.levelFive) ? .five : .newest, isLeader: !has(.follower) && !has(.reader),
      readsAsFollower: has(.reader), hasRoom: !has(.noRoom),
      lacksMemoryForAnswers: has(.noMemory))
    let topology = try topology(row.conditions)
    let plan = planner.plan(&pipeline, of: client, topology, blocked)
    let group = plan.shard.map { "\(topology.configuration.owner(of: $0))" } ?? "-"
    #expect("\(pipeline.run.count) \(plan.scope) \(plan.route) \(group)" == row.plan)
  }

  @Test func callsOfAScriptMeetAtTheKeyThatTheyShare() throws {
    var choice = CoordinatorChoice()
    let topology = try topology([])
    let groups = try ["b a", "c a", "d a", "b c"].map { keys in
      choice.choose(forScriptWith: try command("EVAL script 2 \(keys)").keys, topology.layout)
        .map { "\(topology.configuration.owner(of: $0))" }
    }
    #expect(groups == ["1", "2", "2", "1"])
  }

  @Test func aBatchCountsUpToTheFirstCommandThatMustKeepItsOrder() {
    let outcomes: [CommandOutcome] = [.reply(.ok), .later, .reply(.ok), .notReady, .reply(.ok)]
    var (atomic, split) = (RunHistory(), RunHistory())
    #expect(atomic.record(batched: outcomes, of: .atomic) == 1)
    #expect(atomic.runsAlone && atomic.countMax == 2 && atomic.changedReads == 0)
    #expect(split.record(batched: outcomes, of: .split) == 3)
    #expect(split.runsAlone && split.countMax == 2 && split.changedReads == 1)
  }

  private func command(_ text: Substring) throws -> KeyedCommand {
    try #require(KeyedCommand(text.split(separator: " ").map { Array($0.utf8) }))
  }

  private func history(_ conditions: Set<Condition>) -> RunHistory {
    var history = RunHistory()
    history.needsLeader = conditions.contains(.declined)
    if conditions.contains(.leftOpen) { _ = history.record(batched: [.later], of: .oneGroup) }
    if conditions.contains(.tooLongFour) {
      history.recordUndone(.init(repeating: .later, count: 8))
    }
    for _ in 0..<(conditions.contains(.changedThrice) ? 3 : 0) {
      _ = history.record(batched: [.notReady], of: .atomic)
    }
    return history
  }

  private func topology(_ conditions: Set<Condition>) throws -> Topology {
    let layout = try #require(ShardLayout(mapping: .slots, shardCount: 2))
    var configuration = Configuration(layout: layout)
    var groups: [ClusterMap.Group] = []
    for number in 1...2 {
      let identity = GroupIdentity(rawValue: UInt64(number))
      let group = GroupID(.init(number))
      configuration.groups[group] = GroupRecord(
        identity: identity, membershipIndex: 0, replicas: [])
      configuration.shards[number - 1].owner = conditions.contains(.oneGroup) ? GroupID(1) : group
      var node = ClusterMap.Node(id: "\(number)", host: "h", port: 1, peerPort: 2)
      node.health = number == 2 && conditions.contains(.suspectedGroup) ? .suspected : .online
      groups.append(.init(slots: [number...number], nodes: [node], leader: 0, epoch: 1))
    }
    var topology = Topology(group: GroupID(1), identity: GroupIdentity(rawValue: 1), layout: layout)
    topology.learn(configuration)
    topology.learn(ClusterMap(groups: groups, epoch: 1, own: "1"))
    return topology
  }
}
