import KVBasics
import KVClerk
import KVRESP
import KVRedisCommands
import KVShardMap
import KVSimulation
import KVStoreRequests
import KVTransfers

/// A cluster of a random shape, whose nodes are paused and killed while its shards move.
final class TransferWorld {
  let lab: LabCluster
  var random: SeededGenerator
  var totals = SwarmTotals()
  /// What a client writes again and again while faults are on.
  var write: (() -> [String])?

  let client: LabClient
  private let groups: [GroupID]
  /// Changes whenever faults begin or end, so that older timers do nothing.
  private var epoch = 0
  private var isWriting = false

  init(seed: UInt64, bugs: PlantedBugs, tracer: ((String) -> Void)?) throws {
    var random = SeededGenerator(seed: seed)
    guard let layout = ShardLayout(mapping: .slots, shardCount: random.next(in: 1...12)) else {
      throw LabFailure("no layout")
    }
    var settings = LabCluster.Settings(layout: layout)
    groups = (1...random.next(in: 1...3)).map { GroupID(UInt32($0)) }
    settings.groups = groups.map { ($0, random.chance(0.5) ? 1 : 3) }
    (settings.controllers, settings.bugs, settings.seed) = (1, bugs, random.next())
    (settings.maxLogBytes, settings.retainedEntries) = (random.next(in: 20_000...200_000), 200)
    settings.backupPieceBytes = random.next(in: 200...4_000)
    self.random = random
    lab = LabCluster(settings)
    lab.simulator.tracer = tracer
    client = lab.makeClient()
    try lab.join(groups)
    _ = try lab.settledConfiguration()
  }

  var layout: ShardLayout { lab.settings.layout }

  // Faults.

  func beginFaults() {
    epoch += 1
    repeating(every: 200...5_000) { $0.strike() }
    repeating(every: 5...200) { $0.writeOnce() }
  }

  /// Returns when all nodes run, and no shard moves.
  func endFaults() throws {
    epoch += 1
    for group in groups { revive(lab.servers(of: group)) }
    try lab.require("the last write") { !isWriting }
    try lab.run(milliseconds: 1_500)
    _ = try lab.settledConfiguration(within: 100)
  }

  /// Pauses or kills the leader of a group or all its nodes, or moves a shard.
  func strike() {
    let group = groups[random.next(in: groups.indices)]
    let all = lab.servers(of: group)
    let victims = random.chance(0.3) ? all : lab.cluster.leader(of: group).map { [$0] } ?? []
    switch random.next(in: 0..<3) {
    case 0:
      let shard = ShardID(random.next(in: 0..<layout.shardCount))
      totals[.moves] += 1
      return submit(.control(.move(shard, to: group))) {}
    case 1:
      totals[.stops] += 1
      for victim in victims { lab.simulator.pause(victim.host) }
    default:
      totals[.crashes] += 1
      for victim in victims where victim.host.isUp { lab.stop(victim) }
    }
    after(milliseconds: random.next(in: 100...6_000)) { $0.revive(victims) }
  }

  private func revive(_ servers: [SimulatedCluster.Replica]) {
    for server in servers {
      if server.host.isUp { lab.simulator.resume(server.host) } else { lab.start(server) }
    }
  }

  /// Lets the writer send its next command, unless it waits for an answer.
  func writeOnce() {
    guard !isWriting, let operation = write.flatMap({ try? operation($0()) }) else { return }
    isWriting = true
    totals[.operations] += 1
    submit(operation) { [unowned self] in isWriting = false }
  }

  private func submit(_ operation: ClerkOperation, then: @escaping () -> Void) {
    let timeout = 2_000 * nanosecondsPerMillisecond
    lab.cluster.submit(operation, by: client.client, timeout: timeout) { _ in then() }
  }

  private func repeating(every pause: ClosedRange<Int>, _ action: @escaping (TransferWorld) -> Void)
  {
    after(milliseconds: random.next(in: pause)) { [epoch] world in
      guard world.epoch == epoch else { return }
      action(world)
      world.repeating(every: pause, action)
    }
  }

  private func after(milliseconds: Int, _ action: @escaping (TransferWorld) -> Void) {
    lab.simulator.after(UInt64(milliseconds) * nanosecondsPerMillisecond) { [unowned self] in
      action(self)
    }
  }

  // Requests, for times without faults.

  /// FLUSHALL, or FLUSHDB.
  func flush(database: Int?) throws {
    lab.simulator.trace("flush of \(database.map { "database \($0)" } ?? "all")")
    totals[.flushes] += 1
    try insist(on: .keyspace(.flushEverywhere(database: database), of: ShardID(0))) {
      $0 == .ok ? () : nil
    }
  }

  @discardableResult
  func ask(_ words: [String]) throws -> RESPReply {
    try insist(on: operation(words)) { $0.replies.first }
  }

  /// Repeats a request until `read` accepts its result.
  func insist<Value>(on operation: ClerkOperation, _ read: (StoreResult) -> Value?) throws -> Value
  {
    var last = ""
    for _ in 0..<100 {
      let result = try client.outcome(of: operation).storeResult()
      if let value = (try? result.get()).flatMap(read) { return value }
      last = "\(result)"
      try lab.run(milliseconds: 100)
    }
    throw LabFailure("a request without faults gets \(last)")
  }

  private func operation(_ words: [String]) throws -> ClerkOperation {
    guard let command = KeyedCommand(words.map { Array($0.utf8) }), let key = command.keys.first
    else { throw LabFailure("\(words) is no command") }
    return .store(.commands(KeyedCommands([command])), at: layout.shard(of: key))
  }
}
