import KVBasics
import KVShardMap
import ShardCtrler
import Testing

/// A controller at level two whose groups report as their leaders do, in simulated time.
struct LiveController {
  var controller: Controller
  private(set) var reports = GroupReports()
  private(set) var now: UInt64 = 1_000_000_000
  var term: UInt64 = 1

  /// These groups have joined, and are known to be at level two.
  init(shardCount: Int = 10, groups: ClosedRange<UInt32> = 1...3) throws {
    controller = try Controller(shardCount: shardCount)
    controller.context.level = .two
    turn()
    for group in groups {
      controller.register(group)
      report(group)
    }
    turn()
    controller.run(.join(groups.map { JoinRequest(group: GroupID($0), seeds: []) }))
  }

  var machine: ControllerMachine { controller.machine }
  var current: Configuration { machine.current }
  var targets: [Int: UInt32] {
    .init(
      uniqueKeysWithValues: current.goal.targets.map { ($0.key.index, $0.value.rawValue) })
  }

  mutating func report(
    _ group: UInt32, level: FeatureLevel = .two, ready: [ReadyShard] = [],
    finished: [FinishedMove] = [], loads: [ShardLoad]? = nil, identity: UInt64? = nil,
    follows: ConfigNumber? = nil
  ) {
    reports.note(
      GroupReport(
        group: GroupID(group),
        identity: identity.map { GroupIdentity(rawValue: $0) }
          ?? Controller.record(group).identity,
        level: level, ready: ready, finished: finished, loads: loads, follows: follows))
  }

  mutating func pass(milliseconds: UInt64) { now += milliseconds * 1_000_000 }

  /// What the leader proposes now, applied. Gives it.
  @discardableResult
  mutating func turn() -> [ControllerMachine.Command] {
    let commands = reports.turn(machine, level: controller.context.level, now: now, term: term)
    for command in commands { controller.apply(command) }
    controller.context = reports.context(controller.context.level)
    return commands
  }

  /// The taker of a shard has a copy of it.
  mutating func arrive(_ shard: Int) throws {
    let taker = try #require(targets[shard])
    report(taker, ready: [ReadyShard(shard: ShardID(shard), since: current.shards[shard].since)])
    turn()
  }

  /// All copies are made.
  mutating func arriveAll() throws {
    while let shard = targets.keys.min() { try arrive(shard) }
  }
}
