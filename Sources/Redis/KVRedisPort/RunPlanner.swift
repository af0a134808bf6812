import KVBasics
import KVRedisCommands
import KVShardCommands
import KVShardMap

/// Decides which commands of a pipeline are carried out next, and how they reach their groups. Its
/// properties are the state of the node that matters for this.
struct RunPlanner: Sendable {
  /// What matters of the client besides its pipeline.
  struct Client: Sendable {
    /// Whether its commands count as uses of their keys, as locks always do.
    var isTouching = true
    /// Whether it has closed its side of the connection.
    var isFinished = false
    var pops = PopShortcut()
    var coordinator = CoordinatorChoice()
  }

  /// Whose group runs a script or a transaction without keys: always the same one for a database,
  /// so that what works does not depend on the node that a client has chosen.
  static func shard(ofKeyless command: KeyedCommand?, _ layout: ShardLayout) -> ShardID {
    let database = command.map { $0.runsScript ? ScriptCommand.database(of: $0.arguments) : 0 }
    return layout.shard(ofDatabase: database ?? 0) ?? ShardID(0)
  }

  /// Fewer changes of groups take less time one after the other than as an atomic run.
  private static var stepsMin: Int { 3 }
  /// Longer runs for one group gain nothing from a shared request.
  private static var batchedBytesMax: Int { 32 << 10 }
  /// How often the reads of a pipeline find their keys changed before they lock them.
  private static var changedReadsMax: Int { 3 }

  var routing: RedisSettings.Routing
  var order: RedisSettings.PipelineOrder
  var level: FeatureLevel
  var isLeader: Bool
  /// See ``ReplicaState/readsAsFollower``.
  var readsAsFollower = false
  /// Whether the node's own group accepts writes. If not, the node would refuse the commands of an
  /// atomic run that are for other groups, too.
  var hasRoom = true
  var lacksMemoryForAnswers = false
  var hasUnownedShards = false
  /// A planted bug.
  var reordersPipelines = false

  /// Plans the next stage of a pipeline. This changes only its ``Pipeline/run`` and
  /// ``Pipeline/scope``, so that the positions need no new storage.
  @inline(__always)
  func plan(
    _ pipeline: inout Pipeline, of client: Client, _ topology: Topology, _ blocked: BlockedClients
  ) -> RunPlan {
    pipeline.scope = .oneGroup
    if pipeline.stage == .commands {
      if routing == .proxy, !topology.ownsAll {
        pipeline.scope = selectRun(&pipeline, of: client, topology, blocked)
      } else if blocked.isEmpty {
        pipeline.chooseRun(upTo: nil)
      } else {
        pipeline.chooseRun(upTo: { blocked.mayBeServed(by: $0) })
      }
    }
    var plan = RunPlan(scope: pipeline.scope, route: .local, coordinator: client.coordinator)
    if routing == .proxy { route(&plan, &pipeline, isTouching: client.isTouching, topology) }
    return plan
  }

  // The commands.

  @inline(never)
  private func selectRun(
    _ pipeline: inout Pipeline, of client: Client, _ topology: Topology, _ blocked: BlockedClients
  ) -> RunPlan.Scope {
    guard let first = pipeline.firstOpen else {
      pipeline.chooseRun(upTo: nil)
      return .oneGroup
    }
    if client.isTouching, !pipeline.history.runsAlone {
      if order == .all, selectAtomicRun(&pipeline, topology, blocked) { return .atomic }
      if order == .key, selectSplitRun(&pipeline, topology, blocked) { return .split }
    }
    selectRun(&pipeline, forGroupOf: first, topology, blocked)
    let takesShortcut =
      pipeline.takesElements && !client.isFinished
      && client.pops.isPromising(isSupplied: pipeline.blocked?.isSupplied ?? false)
      && first.popsFirstQueue && !topology.configuration.hasOneOwner(first)
    return takesShortcut ? .firstQueue : .oneGroup
  }

  /// - Returns: `false` if the commands must be carried out group by group.
  private func selectAtomicRun(
    _ pipeline: inout Pipeline, _ topology: Topology, _ blocked: BlockedClients
  ) -> Bool {
    guard min(pipeline.openCount, pipeline.history.countMax) >= Self.stepsMin, !reordersPipelines,
      level.allowsAtomicRuns, !lacksMemoryForAnswers, hasRoom
    else { return false }
    var (steps, last, countLeft) = (0, GroupID?.none, pipeline.history.countMax)
    pipeline.chooseRun(upTo: { _ in false }) { command in
      guard countLeft > 0, command.mayShareTransaction(beside: blocked) else { return false }
      // The pipelines of other clients in its batch would wait for that group, too.
      if !topology.health.suspected.isEmpty,
        let group = topology.configuration.onlyOwner(of: command.keys),
        topology.health.suspected.contains(group)
      {
        return false
      }
      countLeft -= 1
      guard steps < Self.stepsMin else { return true }
      let group = topology.configuration.onlyOwner(of: command.keys)
      if group == nil || group != last { steps += 1 }
      last = group
      return true
    }
    return steps >= Self.stepsMin
  }

  /// - Returns: `false` if the commands must be carried out group by group.
  private func selectSplitRun(
    _ pipeline: inout Pipeline, _ topology: Topology, _ blocked: BlockedClients
  ) -> Bool {
    guard allowsBatches, pipeline.openCount > 1 else { return false }
    var countLeft = pipeline.history.countMax
    pipeline.chooseRun(upTo: { _ in false }) { command in
      countLeft -= 1
      return countLeft >= 0 && command.mayShareTransaction(beside: blocked)
        && topology.configuration.hasOneOwner(command)
    }
    let owners = pipeline.run.lazy.map {
      [commands = pipeline.commands, configuration = topology.configuration] in
      configuration.owner(ofCommand: $0, in: commands)
    }
    return owners.contains { $0 != owners.first }
  }

  private func selectRun(
    _ pipeline: inout Pipeline, forGroupOf first: KeyedCommand, _ topology: Topology,
    _ blocked: BlockedClients
  ) {
    func owner(_ command: KeyedCommand) -> GroupID {
      topology.configuration.owner(
        of: command.keys.isEmpty
          ? Self.shard(ofKeyless: command, topology.layout)
          : topology.layout.shard(ofKey: 0, in: command.keys))
    }
    func spansGroups(_ command: KeyedCommand) -> Bool {
      command.facts.keyPlaces.count > 1 && !topology.configuration.hasOneOwner(command)
    }
    let (group, isSpanning) = (owner(first), spansGroups(first))
    func belongs(_ command: KeyedCommand) -> Bool {
      owner(command) == group && spansGroups(command) == isSpanning
    }
    if reordersPipelines { return pipeline.chooseAll(belongs) }
    pipeline.chooseRun(upTo: { blocked.mayBeServed(by: $0) }, belongs)
  }

  // Their route.

  private var allowsBatches: Bool {
    level.batchesPipelines && !lacksMemoryForAnswers && !hasUnownedShards
  }

  private func route(
    _ plan: inout RunPlan, _ pipeline: inout Pipeline, isTouching: Bool, _ topology: Topology
  ) {
    if plan.scope == .atomic, level.batchesPipelines, case let commands = pipeline.runCommands,
      topology.configuration.canSplit(commands)
    {
      plan.shard = plan.coordinator.choose(for: commands, topology.configuration, topology.health)
    }
    if plan.shard == nil, !topology.hasOneOwner, pipeline.stage == .commands, pipeline.runsScript,
      let first = pipeline.firstOpen, first.runsScript, first.facts.keyPlaces.count > 1
    {
      plan.shard = plan.coordinator.choose(forScriptWith: first.keys, topology.layout)
    }
    if plan.shard == nil { plan.shard = Self.shard(of: &pipeline, topology.layout) }
    if let shard = plan.shard,
      !isLeader || topology.configuration.owner(of: shard) != topology.ownGroup
    {
      plan.route = .forwarded
    }
    if readsAsFollower, plan.route == .forwarded, plan.scope == .oneGroup,
      Self.readsOwnKeys(&pipeline, at: plan.shard, topology)
    {
      plan.route = .follower
      return
    }
    guard pipeline.stage == .commands else { return }
    if plan.scope == .split
      || (plan.route == .forwarded || plan.scope == .atomic) && isTouching
        && fitsBatch(&pipeline, topology)
    {
      plan.route = .batched
    }
  }

  /// Whether the next stage only reads keys of this node's group, and names them.
  private static func readsOwnKeys(
    _ pipeline: inout Pipeline, at shard: ShardID?, _ topology: Topology
  )
    -> Bool
  {
    guard !pipeline.isWrite, !pipeline.runsScript, !pipeline.history.needsLeader,
      pipeline.sweep == nil
    else { return false }
    if topology.ownsAll { return true }
    guard shard.map(topology.configuration.owner(of:)) == topology.ownGroup else { return false }
    return pipeline.stage == .commands
      ? topology.configuration.canSplit(pipeline.runCommands)
      : pipeline.keys.allSatisfy { topology.owner(ofKey: $0) == topology.ownGroup }
  }

  /// The shard that determines the group for the pipeline; `nil`: this node's own group.
  private static func shard(of pipeline: inout Pipeline, _ layout: ShardLayout) -> ShardID? {
    if let question = pipeline.sweep?.question { return ShardID(question.shards.lowerBound) }
    if pipeline.stage == .commands, let place = pipeline.run.first,
      case let first = pipeline.commands[place], !first.keys.isEmpty
    {
      if first.facts.keyPlaces.count == 1 { return layout.shard(of: first.keys) }
      // Workers name the same queues in any order, and must meet at one coordinator.
      let usesAll = first.choosesQueue && pipeline.scope != .firstQueue
      let places = first.keys.indices.prefix(usesAll ? .max : 1)
      return places.lazy.map { layout.shard(ofKey: $0, in: first.keys) }.min()
    }
    if let key = pipeline.keys.first { return layout.shard(of: key) }
    guard pipeline.runsScript || pipeline.isKeylessTransaction else { return nil }
    if pipeline.stage == .tail, case .commit(let transaction)? = pipeline.tail {
      return shard(ofKeyless: transaction.commands.first, layout)
    }
    return shard(ofKeyless: pipeline.firstOpen, layout)
  }

  private func fitsBatch(_ pipeline: inout Pipeline, _ topology: Topology) -> Bool {
    guard allowsBatches, !pipeline.history.runsAlone, pipeline.history.longRead == nil else {
      return false
    }
    let commands = pipeline.runCommands
    let fits =
      commands.isAtomic
      ? !commands.isWrite && pipeline.history.changedReads < Self.changedReadsMax
      : !commands.isBlocking && !commands.createsData
        && commands.argumentBytes <= Self.batchedBytesMax
    return fits && topology.configuration.canSplit(commands)
  }
}

extension KeyedCommand {
  /// The time of a longer command is not spent on waiting for a commit.
  private static var sharedBytesMax: Int { 256 << 10 }

  /// Whether it can be joined with others of its client. The rest wait, need memory that only their
  /// own entry reserves, or bring elements that waiting clients must get before the next command.
  func mayShareTransaction(beside blocked: BlockedClients) -> Bool {
    !runsScript && !isBlocking && !facts.flags.contains(.createsData)
      && arguments.argumentBytes <= Self.sharedBytesMax && !blocked.mayBeServed(by: self)
  }
}
