import KVRedisCommands
import KVStoreRequests

/// Commands on all keys.
extension RedisPort {
  var sweepPlanner: SweepPlanner {
    SweepPlanner(
      topology: topology, routing: settings.routing, level: server.replica.level,
      knowsLevel: server.knowsLevel, scanLooksMax: settings.scanLooksMax)
  }

  /// Prepares the next question of the client's command.
  @inline(never)
  func planSweep(of command: KeyspaceCommand, for client: RedisClient) {
    let planner = sweepPlanner
    var sweep = client.pipeline.sweep ?? planner.begin(command, database: client.pipeline.database)
    sweep.question = planner.question(for: command, &sweep, cursors)
    // A node that knows no owners yet must not take their shards for done.
    if sweep.question == nil, server.lacksMap || !server.knowsLevel || awaitsOwners(command) {
      return
    }
    client.pipeline.sweep = sweep
  }

  /// Whether the command must wait like one on a key, because other groups may have joined and got
  /// keys since this node's configuration.
  func awaitsOwners(_ command: KeyspaceCommand) -> Bool {
    switch command {
    case .matching, .scan, .count, .anyKey, .flush, .swap:
      settings.routing == .proxy && server.hasUnownedShards
    default: false
    }
  }

  /// Takes a result, and answers the client when no more requests are needed.
  mutating func continueSweep(
    with result: StoreResult, of command: KeyspaceCommand, for client: RedisClient
  ) {
    guard var sweep = client.pipeline.sweep.take() else { return }
    var planner = sweepPlanner
    let answer = planner.take(result, into: &sweep, of: command, &cursors)
    if let new = planner.notifications { learn(new.letters, version: new.version) }
    client.pipeline.sweep = sweep
    if let answer {
      clients.finishTail(answer, of: client)
    } else if sweep.next >= sweep.end {
      finishSweep(sweep, of: command, for: client)
    }
  }

  /// Answers the client when all shards are done.
  mutating func finishSweep(
    _ sweep: KeyspaceSweep, of command: KeyspaceCommand, for client: RedisClient
  ) {
    guard case .matching = command else {
      return clients.finishTail(sweep.answer(to: command), of: client)
    }
    clients.finishTail(client.pipeline.nextVersion == nil ? [] : sweep.foundKeys, of: client)
  }

  /// Goes on without a group that has not answered.
  /// - Returns: `false` if the command needs it.
  func skipGroup(for client: RedisClient) -> Bool {
    guard let sweep = sweepPlanner.skippingGroup(client.pipeline) else { return false }
    (client.pipeline.sweep, client.pipeline.phase) = (sweep, .new)
    return true
  }
}
