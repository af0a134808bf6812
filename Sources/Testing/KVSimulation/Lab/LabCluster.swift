import KVBasics
import KVClerk
import KVNode
import KVRedisPort
import KVServices
import KVShardMap

/// The reason why a scenario failed.
package struct LabFailure: Error, CustomStringConvertible {
  package var description: String
  package init(_ description: String) { self.description = description }
}

/// A cluster for scenarios that are written step by step: each call runs the virtual time until it
/// is complete.
package final class LabCluster {
  package struct Settings: Sendable {
    /// The id and the number of replicas of each group.
    package var groups: [(id: GroupID, replicas: Int)] = [(GroupID(1), 3)]
    package var controllers = 3
    package var layout: ShardLayout
    /// The log size at which a snapshot is taken, in bytes; `nil`: never.
    package var maxLogBytes: Int?
    /// The number of entries that are kept before a snapshot. While a follower receives an older
    /// snapshot, sixteen times as many are kept, which must be enough for the writes in the
    /// meantime.
    package var retainedEntries = 8
    package var isUnreliable = false
    /// Whether the replicas of different groups have the same hosts in their addresses.
    package var sharesHosts = false
    /// See ``NodeSettings/diskReserveBytes``.
    package var diskReserveBytes: UInt64?
    /// See ``NodeSettings/backupPieceBytes``.
    package var backupPieceBytes: Int?
    /// See ``NodeSettings/comparisonBytes``.
    package var comparisonBytes: Int?
    /// Whether replicas compare their states.
    package var comparesStates = true
    /// How the Redis ports of the groups' replicas route requests; `nil`: the replicas have no such
    /// ports.
    package var redis: RedisSettings.Routing?
    /// The feature level of all programs until ``LabCluster/upgrade(_:to:)``.
    package var pipelineOrder = RedisSettings.PipelineOrder.all
    package var programLevel = FeatureLevel.newest
    /// Whether groups that continue from copies serve clients without asking, as with `run
    /// --accept-copy`.
    package var acceptsCopies = false
    /// Whether replicas use every term, also after a start: see ``RaftSettings/termsSkippedMax``.
    package var skipsNoTerms = false
    /// Faults that the scenario must find.
    package var bugs: PlantedBugs = []
    package var seed: UInt64 = 1

    package init(layout: ShardLayout) { self.layout = layout }
  }

  package let cluster: SimulatedCluster
  package let settings: Settings
  /// The operations of all clients, for the checker.
  package var history = History()
  var generator: SeededGenerator
  private var administrator: SimulatedCluster.Client?

  /// The longest duration of any call, in virtual seconds.
  package static let callSeconds = 120.0

  package init(_ settings: Settings) {
    self.settings = settings
    generator = SeededGenerator(seed: settings.seed)
    var node = NodeSettings()
    node.bugs = settings.bugs
    node.acceptsCopies = settings.acceptsCopies
    if settings.skipsNoTerms { node.raft.termsSkippedMax = 0 }
    node.journal.segmentBytes = 64 << 10
    node.snapshotBytes = settings.maxLogBytes.map { UInt64($0) } ?? UInt64.max / 4
    node.snapshotFactor = 0
    node.diskReserveBytes = settings.diskReserveBytes
    node.backupPieceBytes = settings.backupPieceBytes ?? node.backupPieceBytes
    node.comparisonBytes = settings.comparisonBytes ?? node.comparisonBytes
    if !settings.comparesStates { node.comparisonMilliseconds = 0 }
    node.raft.retainedEntries = settings.retainedEntries
    // The labs expect that a follower that was away needs a snapshot.
    node.raft.absenceTicksMax = 0
    if let routing = settings.redis { node.redis.routing = routing }
    node.redis.pipelineOrder = settings.pipelineOrder
    cluster = SimulatedCluster(
      plan: ClusterPlan(
        layout: settings.layout, controllers: settings.controllers, groups: settings.groups,
        servesRedis: settings.redis != nil, sharesHosts: settings.sharesHosts),
      settings: node, seed: generator.next())
    for replica in cluster.replicas {
      cluster.programLevels[replica.host.index] = settings.programLevel
    }
    cluster.startAll()
    setReliable(!settings.isUnreliable)
  }

  package var simulator: Simulator { cluster.simulator }

  /// The virtual time in seconds since the beginning.
  package var seconds: Double { Double(simulator.now) / 1e9 }

  /// Makes the network reliable, or unreliable as in the labs: messages are delayed by up to 26 ms,
  /// and a tenth of them is lost.
  package func setReliable(_ isReliable: Bool) {
    var conditions = NetworkConditions()
    if !isReliable {
      conditions.latency = 0...26_000_000
      conditions.loss = 0.1
    }
    simulator.changeNetwork { $0.conditions = conditions }
  }

  /// A random number in `range`, from the scenario's seed.
  package func random(_ range: ClosedRange<Int>) -> Int { generator.next(in: range) }

  /// A random text of this number of letters.
  package func randomText(_ count: Int) -> String {
    String(decoding: (0..<count).map { _ in UInt8(97 + random(0...25)) }, as: UTF8.self)
  }

  package func run(milliseconds: Int) throws {
    simulator.run(until: simulator.now + UInt64(milliseconds) * nanosecondsPerMillisecond)
    try check()
  }

  /// Runs the virtual time until `isDone` is true. Returns false if this takes longer than the
  /// limit.
  package func wait(
    upToMilliseconds limit: Int, until isDone: () -> Bool
  ) throws -> Bool {
    let deadline = simulator.now + UInt64(limit) * nanosecondsPerMillisecond
    while !isDone() {
      guard simulator.now < deadline else { return false }
      simulator.run(until: min(deadline, simulator.now + 200_000))
      try check()
    }
    return true
  }

  /// Runs the virtual time until `isDone` is true. Throws if this takes longer than the limit.
  package func require(
    _ what: String, within seconds: Double = LabCluster.callSeconds, until isDone: () -> Bool
  ) throws {
    guard try wait(upToMilliseconds: Int(seconds * 1_000), until: isDone) else {
      throw LabFailure("\(what): not within \(seconds) s")
    }
  }

  /// Throws if a check of the simulation failed.
  package func check() throws {
    if let failure = simulator.failure { throw failure }
  }

  /// Throws unless every history is linearizable.
  package func checkHistory() throws {
    if let failure = history.check() { throw LabFailure(failure.description) }
  }

  package func makeClient() -> LabClient { LabClient(self, cluster.addClient()) }

  /// Makes a Redis client that knows the ports of all groups.
  package func makeRedisClient() -> LabRedisClient { LabRedisClient(self) }

  // Servers.

  package func servers(of group: GroupID) -> [SimulatedCluster.Replica] {
    cluster.replicas(of: group)
  }

  /// Ends the process. Its synced data is kept.
  package func stop(_ server: SimulatedCluster.Replica) {
    simulator.crash(server.host, losesUnsynced: true, silently: false)
  }

  /// Asks the process to end, as SIGTERM does.
  package func terminate(_ server: SimulatedCluster.Replica) { simulator.terminate(server.host) }

  package func start(_ server: SimulatedCluster.Replica) { simulator.start(server.host) }

  /// Stops a server and starts another version of the program on its folder: the newest one, or the
  /// one of `level`.
  package func upgrade(
    _ server: SimulatedCluster.Replica, to level: FeatureLevel = .newest
  ) {
    stop(server)
    cluster.programLevels[server.host.index] = level
    start(server)
  }

  package func stop(_ group: GroupID) {
    for server in servers(of: group) { stop(server) }
  }

  package func start(_ group: GroupID) {
    for server in servers(of: group) { start(server) }
  }

  /// Separates the servers of a group into sides that cannot reach each other. Other hosts can
  /// still reach all of them.
  package func partition(_ group: GroupID, _ sides: [[Int]]) {
    let servers = self.servers(of: group).map(\.host.index)
    heal(group)
    simulator.changeNetwork { network in
      for (number, side) in sides.enumerated() {
        for from in side {
          for to in sides[..<number].joined() {
            network.cut(from: servers[from], to: servers[to])
            network.cut(from: servers[to], to: servers[from])
          }
        }
      }
    }
  }

  /// Opens only the paths between servers of a group that `isOpen` allows, each direction on its
  /// own. Connections remain, and what is sent on a closed path is lost.
  package func link(_ group: GroupID, where isOpen: (_ from: Int, _ to: Int) -> Bool) {
    let servers = self.servers(of: group).map(\.host.index)
    heal(group)
    simulator.changeNetwork { network in
      for from in servers.indices {
        for to in servers.indices where from != to && !isOpen(from, to) {
          network.cut(from: servers[from], to: servers[to])
        }
      }
    }
  }

  /// Connects all servers of a group again.
  package func heal(_ group: GroupID) {
    let servers = self.servers(of: group).map(\.host.index)
    simulator.changeNetwork { network in
      for from in servers {
        for to in servers where network.isCut(from: from, to: to) {
          network.heal(from: from, to: to, now: simulator.now)
        }
      }
    }
  }

  /// The position of the leader among its group's servers. Waits until there is one.
  package func leader(of group: GroupID) throws -> Int {
    var found: Int?
    try require("a leader of group \(group)", within: 10) {
      let leader = cluster.leader(of: group)?.host.index
      found = servers(of: group).firstIndex { $0.host.index == leader }
      return found != nil
    }
    return found ?? 0
  }

  // Logs.

  /// The largest size of the log after the newest snapshot, among the running servers of the group.
  package func logBytes(of group: GroupID) -> Int {
    servers(of: group).compactMap { $0.node.map { Int(clamping: $0.logBytes) } }.max() ?? 0
  }

  /// The largest size of a snapshot among the running servers of the group.
  package func snapshotBytes(of group: GroupID) -> Int {
    servers(of: group).compactMap { $0.node.map { Int(clamping: $0.snapshotBytes) } }.max() ?? 0
  }

  /// Throws if a log is larger than eight times the size at which a snapshot is taken, or if there
  /// is a snapshot although none may be taken.
  package func checkLogs() throws {
    for group in settings.groups {
      let (log, snapshot) = (logBytes(of: group.id), snapshotBytes(of: group.id))
      if let limit = settings.maxLogBytes, log > 8 * limit {
        throw LabFailure("group \(group.id) has a log of \(log) bytes, more than 8 × \(limit)")
      }
      if settings.maxLogBytes == nil, snapshot > 0 {
        throw LabFailure(
          "group \(group.id) took a snapshot of \(snapshot) bytes, although snapshots are switched "
            + "off")
      }
    }
  }

  // The controller.

  package func join(_ groups: [GroupID]) throws {
    let requests = cluster.plan.groups.filter { groups.contains($0.id) }.map {
      JoinRequest(group: $0.id, seeds: $0.members.map(\.peer))
    }
    try control(.join(requests))
  }

  package func leave(_ groups: [GroupID]) throws { try control(.leave(groups, force: true)) }

  package func move(_ shard: ShardID, to group: GroupID) throws {
    try control(.move(shard, to: group))
  }

  /// Repeats a command until it succeeds: a group can join only after its leader has registered it.
  package func control(_ command: ControlCommand) throws {
    let client = administratorClient()
    let deadline = seconds + Self.callSeconds
    while true {
      switch try client.outcome(of: .control(command)) {
      case .reply(.done): return
      case .reply(.refused(.invalid(let reason))):
        try patience(until: deadline, "\(command): \(reason)")
      case .failed(let error) where error.code == .invalid:
        try patience(until: deadline, "\(command): \(error)")
      case let outcome: throw LabFailure("\(command): \(outcome)")
      }
    }
  }

  private func patience(until deadline: Double, _ reason: String) throws {
    guard seconds < deadline else { throw LabFailure(reason) }
    try run(milliseconds: 100)
  }

  package func query(_ number: ConfigNumber? = nil) throws -> Configuration {
    let outcome = try administratorClient().outcome(of: .query(number))
    guard case .reply(.configuration(let configuration, _, _)) = outcome else {
      throw LabFailure("query: \(outcome)")
    }
    return configuration
  }

  /// The newest configuration. Waits until no shard is moving to another group.
  package func settledConfiguration(within seconds: Double = 20) throws -> Configuration {
    let deadline = self.seconds + seconds
    while true {
      let newest = try query()
      if newest.isSettled { return newest }
      guard self.seconds < deadline else {
        throw LabFailure(
          "shards are still moving after \(seconds) s: \(newest.goal)\n\(cluster.summary)")
      }
      try run(milliseconds: 20)
    }
  }

  private func administratorClient() -> LabClient {
    let client = administrator ?? cluster.addClient()
    administrator = client
    return LabClient(self, client)
  }
}
