import KVBasics
import KVPorts
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVShardMap

/// Routing: who carries out the next stage of a pipeline, or what it must wait for.
extension RedisPort {
  enum Submission {
    case action(Action)
    /// Done without the replica or another group; there may be more to do.
    case answered
    case waits
  }

  mutating func submit(_ client: RedisClient) -> Submission {
    if !client.interruptions.isEmpty, refusesRequests(of: client) { return .answered }
    let requester = client.requester
    switch client.pipeline.stage == .tail ? client.pipeline.tail : nil {
    case .describe?: return .action(nextForDetails(of: client, requester))
    case .held(let request)?: return resume(request, of: client)
    default: break
    }
    if !topology.health.failed.isEmpty, refuseForFailedGroups(client) { return .answered }
    let plan = plan(for: client)
    if client.scriptReads.areTracked { tracking.askForKeys(of: client, at: replica.level) }
    if server.lacksMap || !server.knowsLevel && dependsOnLevel(client.pipeline) {
      return stall(client)
    }
    if client.state.isFinished, !admitAfterClose(client) { return .answered }
    if client.pipeline.stage == .tail {
      switch client.pipeline.tail {
      case .keyspace(let command, _)?
      where client.pipeline.sweep?.question == nil && !command.isOnSlot:
        // The shard has no owner.
        let sweep =
          client.pipeline.sweep
          ?? KeyspaceSweep(command, database: client.pipeline.database, topology.layout)
        finishSweep(sweep, of: command, for: client)
        return .answered
      case .undivided(let command, let style)?:
        client.pipeline.clear()
        client.pipeline.begin(makePipelineNumber())
        add(command, style, false, to: &client.pipeline)
        client.pipeline.stage = .commands
        return .answered
      case .watch(let keys)?
      where settings.routing == .proxy && !spansShards && topology.layout.shard(ofAll: keys) == nil:
        fail(client, .crossShard)
        return .answered
      case .transfer(let options)?: return .action(.transfer(requester, options))
      case .replicas(let count)?: return submit(count, of: client, requester)
      default: break
      }
    }
    if pause.holds(client, clients) { return stall(client, withoutTimeout: true) }
    if client.pipeline.stage == .tail, case .messages(let command, _)? = client.pipeline.tail {
      return submit(command, of: client, requester)
    }
    if settings.routing == .proxy, let submission = follow(plan, for: client) { return submission }
    if !replica.level.allowsLargeValues, refuseForSize(client) { return .answered }
    if replica.level < .newest, refuseForLevel(client, above: replica.level) { return .answered }
    guard replica.isLeader else {
      if replica.isCaughtUp, answersHere(client.pipeline, client.session) {
        return .action(.readApplied(requester))
      }
      if replica.leader == nil { return stall(client) }
      redirect(client)
      return .answered
    }
    if replica.holdsRequests || replica.isDraining { return stall(client) }
    if let submission = checkCapacity(client) { return submission }
    guard !replica.isOverloaded else {
      if continueWaiting(client) { return .waits }
      fail(client, Self.overloaded)
      return .answered
    }
    return action(client, requester)
  }

  private var replica: ReplicaState { server.replica }

  /// Whether a feature level that is too low would change how the next request is carried out.
  private func dependsOnLevel(_ pipeline: Pipeline) -> Bool {
    switch (pipeline.stage, pipeline.tail) {
    case (.tail, .undivided): true
    case (.tail, .watch) where settings.routing == .proxy,
      (.tail, .keyspace) where settings.routing == .proxy:
      true
    default: pipeline.request.map { $0.level > replica.level || $0.needsHigherLimits } ?? false
    }
  }

  /// An action for this replica, which is the leader.
  private mutating func action(_ client: RedisClient, _ requester: Requester) -> Submission {
    guard client.pipeline.isWrite, let request = client.request else {
      return .action(.read(requester))
    }
    // Some steps of a `SharedWrite` only read.
    if client.pipeline.stage == .tail, !request.isWrite { return .action(.read(requester)) }
    if !fits(client, at: replica.level) { return .answered }
    return .action(.write(requester, request))
  }

  /// Checks that the arguments fit into a frame together with the watched keys and the prefixes of
  /// databases, which the limits for requests do not count. Otherwise the client gets an error.
  private mutating func fits(_ client: RedisClient, at level: FeatureLevel) -> Bool {
    guard client.pipeline.stage == .tail || client.pipeline.bytes > Self.checkedBytesMin else {
      return true
    }
    let bytes =
      switch client.pipeline.request {
      case .commands(let commands)?: commands.argumentBytes
      case .multiExec(let transaction)?: transaction.size.bytes
      case .versions(let keys)?: keys.reduce(0) { $0 + $1.count }
      default: 0
      }
    if bytes <= Limits.commandBytesMax(at: level) + Self.extraBytesMax { return true }
    fail(client, Self.tooLong)
    return false
  }

  private static let checkedBytesMin = 1 << 20
  private static let extraBytesMax = 8 << 20

  @inline(__always)
  private func plan(for client: RedisClient) -> RunPlan {
    if client.pipeline.stage == .tail, case .keyspace(let command, _)? = client.pipeline.tail {
      planSweep(of: command, for: client)
    }
    let planner = RunPlanner(
      routing: settings.routing, order: settings.pipelineOrder, level: replica.level,
      isLeader: replica.isLeader, readsAsFollower: replica.readsAsFollower,
      hasRoom: replica.room == .enough || replica.room == .awaited,
      lacksMemoryForAnswers: clients.lacksMemoryForAnswers,
      hasUnownedShards: server.hasUnownedShards,
      reordersPipelines: settings.bugs.contains(.pipelinesReordered))
    let traits = RunPlanner.Client(
      isTouching: client.session.isTouching, isFinished: client.state.isFinished,
      pops: client.pops, coordinator: client.coordinator)
    return planner.plan(&client.pipeline, of: traits, topology, blocking.waiting)
  }

  /// `nil`: this node carries the request out, or coordinates it.
  private mutating func follow(_ plan: RunPlan, for client: RedisClient) -> Submission? {
    (client.coordinator, client.pipeline.history.runsAlone) = (plan.coordinator, false)
    client.pipeline.history.isAtFollower = plan.route == .follower
    if plan.route != .local, client.isBlocked,
      blocking.postponesAttempt(
        of: client, at: plan.shard, knowsLeader: replica.leader != nil, topology)
    {
      return stall(client)
    }
    if client.pipeline.history.awaitsAnswerRoom, lacksAnswerRoom(for: client) {
      return stall(client, withoutTimeout: true)
    }
    switch plan.route {
    case .local: return nil
    case .follower: return .action(.readAsFollower(client.requester))
    case .batched: return .action(.batch(client.requester, client.pipeline.runCommands))
    case .forwarded: return forward(client, to: plan.shard)
    }
  }

  /// Sends the request to the group that has the keys.
  private mutating func forward(_ client: RedisClient, to shard: ShardID?) -> Submission {
    guard var request = client.request, let shard else {
      fail(client, CommandError("ERR this server cannot forward this command to other servers"))
      return .answered
    }
    if topology.configuration.owner(of: shard) == .none { return stall(client) }
    if !fits(client, at: .newest) { return .answered }
    if let waiter = client.reportedWait, case .commands(var commands) = request,
      blocking.groupsWithOrder.contains(topology.configuration.owner(of: shard))
    {
      commands.waiter = waiter
      request = .commands(commands)
    }
    // Values that are copied between groups are combined in the thread for scripts.
    let copies = request.keyedCommands.map {
      $0.createsData && !topology.configuration.canSplit($0)
    }
    return .action(
      .ask(
        client.requester, shard, request: request.encoded(), isWrite: request.isWrite,
        isLong: request.needsScriptEngine && sweepPlanner.skippingGroup(client.pipeline) == nil
          || copies == true))
  }

  /// Whether a replica that is not the leader may answer from its applied state.
  private func answersHere(_ pipeline: Pipeline, _ session: RedisSession) -> Bool {
    if settings.routing == .proxy { return false }
    switch (pipeline.stage, pipeline.tail) {
    case (.commands, _): return pipeline.mayBeStale
    case (.tail, .commit(let transaction)): return session.isReadOnly && !transaction.isWrite
    case (.tail, .keyspace(let command, _)): return !command.isWrite
    case (.tail, .watch), (.tail, .replicas), (.tail, .messages), (.tail, .describe),
      (.tail, .transfer), (.tail, .undivided), (.tail, .held), (.tail, nil),
      (.idle, _):
      return false
    }
  }

  /// Lets the pipeline wait until it can be submitted. The time is limited, except for an intended
  /// pause; after that the client gets an error.
  @discardableResult
  mutating func stall(_ client: RedisClient, withoutTimeout: Bool = false) -> Submission {
    if continueWaiting(client) { return .waits }
    var since = now.monotonic
    if !withoutTimeout, let before = client.pipeline.waitsSince { since = max(before, slowLocksAt) }
    let timeout = settings.timeoutMilliseconds * nanosecondsPerMillisecond
    guard now.monotonic < since + timeout else {
      let isUnknowing = !replica.isLeader && !replica.isCaughtUp
      if isUnknowing, answersHere(client.pipeline, client.session) {
        fail(client, Self.loading)
      } else if replica.leader != nil,
        topology.configuration.owner(of: ShardID(0)) == .none
      {
        fail(client, Self.noGroup)
      } else {
        fail(client, replica.leader == nil ? Self.noLeader : Self.notReady)
      }
      return .answered
    }
    client.pipeline.waitsSince = since
    client.pipeline.phase = .stalled
    stalled.append(client.connection)
    return .waits
  }

  /// Lets a blocked client wait on, whose attempt was certainly not carried out.
  /// - Returns: whether it waits.
  mutating func continueWaiting(_ client: RedisClient) -> Bool {
    blocking.continueWaiting(client, pause, topology, &clients)
  }

  /// Redirects the client, because another replica is the leader.
  mutating func redirect(_ client: RedisClient) {
    switch (client.pipeline.stage, client.pipeline.tail) {
    case (.commands, _):
      // When the requests arrived this server still was the leader, so this is rare.
      for place in client.pipeline.run {
        let keys = client.pipeline.commands[place].keys
        let other = keys.isEmpty ? Self.readOnly : Self.notReady
        client.pipeline.setReply(.error(refusal(of: keys.slots, or: other).text), at: place)
      }
      client.pipeline.phase = .new
    case (.tail, .watch), (.tail, .commit):
      let keys = client.pipeline.keys
      fail(
        client, refusal(of: KeySlots(of: keys), or: keys.isEmpty ? Self.readOnly : Self.noLeader))
    case (.tail, .keyspace(let command, _)):
      fail(client, command.isWrite ? Self.readOnly : Self.loading)
    case (.tail, .replicas), (.tail, .messages), (.tail, .describe), (.tail, .transfer),
      (.tail, .undivided), (.tail, .held), (.tail, nil), (.idle, _):
      break
    }
  }

  /// The error that names the node with these keys; `other` if this is the node after all.
  func refusal(of keys: KeySlots, or other: CommandError) -> CommandError {
    server.map.refusal(of: keys, mayBeStale: false) ?? other
  }

  // WAIT. Every answered write is already on the disks of a majority.

  private mutating func submit(
    _ count: ReplicaCount, of client: RedisClient, _ requester: Requester
  ) -> Submission {
    guard replica.isLeader || settings.routing == .proxy else {
      fail(client, ReplicaWait.refusedOnReplica)
      return .answered
    }
    var count = count
    let index = count.index ?? replica.applied
    count.index = index
    client.pipeline.tail = .replicas(count)
    return .action(.countReplicas(requester, upTo: index))
  }

  /// Answers a client that waits for replicas, or checks again with the next tick.
  /// - Parameters:
  ///   - replicas: how many replicas besides the leader have everything up to the entry on their
  ///     disks.
  ///   - isFinal: whether this number will not rise any more.
  package mutating func counted(_ requester: Requester, replicas: Int, isFinal: Bool) {
    guard let client = takeWaiting(requester) else { return }
    guard case .replicas(let count)? = client.pipeline.tail else {
      return clients.putBack(client)
    }
    if replicas >= count.wait.count || isFinal || now.monotonic >= count.until
      || replica.isDraining
    {
      finishTail(count.wait.reply(.integer(Int64(replicas))), of: client)
    } else {
      client.pipeline.phase = .stalled
      stalled.append(client.connection)
    }
    leave(client)
  }
}

extension KeyspaceCommand {
  /// Whether the command concerns the keys of one slot, or counts by slot, on this node itself.
  var isOnSlot: Bool {
    switch self {
    case .countInSlot, .inSlot, .statistics: true
    case .matching, .scan, .count, .anyKey, .flush, .swap, .scripts, .functionCounts, .notify: false
    }
  }
}
