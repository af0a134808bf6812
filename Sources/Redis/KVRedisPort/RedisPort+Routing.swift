import KVBasics
import KVPorts
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVShardMap

/// Routing: who carries out the next stage of a pipeline, or what it must wait for.
extension RedisPort {
  enum Submission {
    case action(PortAction)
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
    if server.lacksMap
      || !server.knowsLevel
        && client.pipeline.dependsOnLevel(above: replica.level, settings.routing)
    {
      return stall(client)
    }
    if client.state.isFinished, !admitAfterClose(client) { return .answered }
    if client.pipeline.stage == .tail {
      switch client.pipeline.tail {
      case .keyspace(let command, _)?
      where client.pipeline.sweep?.question == nil && !command.isOnSlot:
        // The shard has no owner.
        if awaitsOwners(command) { return stall(client) }
        let sweep =
          client.pipeline.sweep
          ?? KeyspaceSweep(command, database: client.pipeline.database, topology.layout)
        finishSweep(sweep, of: command, for: client)
        return .answered
      case .undivided(let command, let style)?:
        client.pipeline.clear()
        client.pipeline.begin(makePipelineNumber())
        divider.add(command, style, false, to: &client.pipeline)
        client.pipeline.stage = .commands
        return .answered
      case .watch(let keys)?
      where settings.routing == .proxy && !divider.spansShards
        && topology.layout.shard(ofAll: keys) == nil:
        return failed(client, .crossShard)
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
    if !replica.level.allowsLargeValues, refuse(client, for: .limits) { return .answered }
    if replica.level < .newest, refuse(client, for: .level(replica.level)) { return .answered }
    guard replica.isLeader else {
      if replica.isCaughtUp, answersHere(client) {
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
      return failed(client, PortError.overloaded)
    }
    return action(client, requester)
  }

  private var replica: ReplicaState { server.replica }

  private mutating func failed(_ client: RedisClient, _ error: CommandError) -> Submission {
    fail(client, error)
    return .answered
  }

  private func answersHere(_ client: RedisClient) -> Bool {
    settings.routing == .redirect
      && client.pipeline.takesStaleAnswer(isReadOnly: client.session.isReadOnly)
  }

  /// An action for this replica, which is the leader.
  private mutating func action(_ client: RedisClient, _ requester: Requester) -> Submission {
    guard client.pipeline.isWrite, let request = client.request else {
      return .action(.read(requester))
    }
    // Some steps of a `SharedWrite` only read.
    if client.pipeline.stage == .tail, !request.isWrite { return .action(.read(requester)) }
    guard client.pipeline.fits(at: replica.level) else { return failed(client, PortError.tooLong) }
    return .action(.write(requester, request))
  }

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
      return failed(
        client, CommandError("ERR this server cannot forward this command to other servers"))
    }
    if topology.configuration.owner(of: shard) == .none { return stall(client) }
    guard client.pipeline.fits(at: .newest) else { return failed(client, PortError.tooLong) }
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

  /// Lets the pipeline wait until it can be submitted. The time is limited, except for an intended
  /// pause; after that the client gets an error.
  @discardableResult
  mutating func stall(_ client: RedisClient, withoutTimeout: Bool = false) -> Submission {
    if continueWaiting(client) { return .waits }
    var since = now.monotonic
    if !withoutTimeout, let before = client.pipeline.startOfWait(now: since) {
      since = max(before, slowLocksAt)
    }
    let timeout = settings.timeoutMilliseconds * nanosecondsPerMillisecond
    guard now.monotonic < since + timeout else {
      let isUnknowing = !replica.isLeader && !replica.isCaughtUp
      if isUnknowing, answersHere(client) {
        fail(client, PortError.loading)
      } else if replica.leader != nil,
        topology.configuration.owner(of: ShardID(0)) == .none
      {
        fail(client, PortError.noGroup)
      } else {
        fail(client, replica.leader == nil ? PortError.noLeader : PortError.notReady)
      }
      return .answered
    }
    (client.pipeline.waitsSince, client.pipeline.stalledAt) = (since, now.monotonic)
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
        let other = keys.isEmpty ? PortError.readOnly : PortError.notReady
        client.pipeline.setReply(.error(refusal(of: keys.slots, or: other).text), at: place)
      }
      client.pipeline.phase = .new
    case (.tail, .watch), (.tail, .commit):
      let keys = client.pipeline.keys
      fail(
        client,
        refusal(of: KeySlots(of: keys), or: keys.isEmpty ? PortError.readOnly : PortError.noLeader))
    case (.tail, .keyspace(let command, _)):
      fail(client, command.isWrite ? PortError.readOnly : PortError.loading)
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
      return failed(client, ReplicaWait.refusedOnReplica)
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
    guard let client = clients.takeWaiting(requester) else { return }
    guard case .replicas(let count)? = client.pipeline.tail else {
      return clients.putBack(client)
    }
    if replicas >= count.wait.count || isFinal || now.monotonic >= count.until
      || replica.isDraining
    {
      clients.finishTail(count.wait.reply(.integer(Int64(replicas))), of: client)
    } else {
      client.pipeline.phase = .stalled
      stalled.append(client.connection)
    }
    leave(client)
  }
}
