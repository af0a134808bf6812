import KVPorts
import KVRedisCommands
import KVShardCommands
import KVStoreRequests

/// The result of ``RedisPort/Action/batch(_:_:)``.
package struct BatchResult: Sendable {
  let requester: Requester
  /// `later`: the command was not carried out. `notReady`: a key has changed while it was read.
  package var outcomes: [CommandOutcome]
  /// Whether some have errors because their group has not answered.
  package var hasTimedOut = false

  /// The result if none of so many commands is carried out.
  package init(_ requester: Requester, count: Int) {
    self.requester = requester
    outcomes = Array(repeating: .later, count: count)
  }
}

/// Runs that are forwarded together with those of other clients.
extension RedisPort {
  /// Longer runs for one group gain nothing from a shared request.
  private static var batchedBytesMax: Int { 32 << 10 }
  /// How often the reads of a pipeline find their keys changed before they lock them.
  private static var changedReadsMax: Int { 3 }

  private var allowsBatches: Bool {
    server.replica.level.batchesPipelines && !lacksMemoryForAnswers && !server.hasUnownedShards
  }

  /// Selects the next commands for all their groups at once, in the order `key`.
  /// - Returns: `false` if they must be carried out group by group.
  func chooseSplitRun(_ pipeline: inout Pipeline) -> Bool {
    guard allowsBatches, pipeline.openCount > 1 else { return false }
    var room = pipeline.atomicCountMax
    pipeline.chooseRun(upTo: { _ in false }) { command in
      room -= 1
      return room >= 0 && isOrdinary(command) && configuration.hasOneOwner(command)
    }
    let owners = pipeline.run.lazy.map { [commands = pipeline.commands, configuration] in
      configuration.owner(ofCommand: $0, in: commands)
    }
    return owners.contains { $0 != owners.first }
  }

  /// Whether the run can be in a batch, if this node cannot carry it out by itself.
  func mayBatch(_ client: RedisClient) -> Bool {
    if client.pipeline.isSplitRun { return true }
    guard allowsBatches, client.session.isTouching, !client.pipeline.runsAlone,
      client.pipeline.longRead == nil
    else { return false }
    let commands = client.pipeline.runCommands
    let fits =
      commands.isAtomic
      ? !commands.isWrite && client.pipeline.changedReads < Self.changedReadsMax
      : !commands.isBlocking && !commands.createsData
        && commands.argumentBytes <= Self.batchedBytesMax
    return fits && configuration.canSplit(commands)
  }

  package mutating func finished(_ result: BatchResult) {
    guard let client = takeWaiting(result.requester) else { return }
    if result.hasTimedOut { client.setbacks.hasTimedOut = true }
    client.pipeline.phase = .new
    client.pipeline.take(batched: result.outcomes)
    leave(consume client)
  }

  /// Refuses the next commands for groups that have failed, so that a client waits only once.
  /// - Returns: whether there were any.
  mutating func refuseForFailedGroups(_ client: RedisClient) -> Bool {
    guard client.setbacks.hasTimedOut else { return false }
    let error = CommandError.unavailable("the group with these keys does not answer")
    func hasFailed(_ key: [UInt8]) -> Bool {
      health.failed.contains(configuration.owner(of: layout.shard(of: key)))
    }
    guard client.pipeline.stage == .tail else {
      return client.pipeline.refuse(with: error) { $0.keys.contains(where: hasFailed) }
    }
    guard client.pipeline.keys.contains(where: hasFailed) else { return false }
    fail(client, error)
    return true
  }
}

extension Pipeline {
  fileprivate mutating func take(batched outcomes: [CommandOutcome]) {
    defer { (isAtomicRun, isSplitRun) = (false, false) }
    for (done, outcome) in outcomes.enumerated() {
      switch outcome {
      case .reply(let reply):
        setReply(reply, at: run[done])
        waitsSince = nil
      // Later reads must not be older than one that is repeated.
      case .notReady: return changedReads += 1
      case .later, .wrongGroup:
        runsAlone = true
        if isAtomicRun { return atomicCountMax = max(done, outcomes.count / 2) }
        // Otherwise the long replies of other groups would pile up behind this command.
        if isSplitRun { atomicCountMax = outcomes.count / 2 }
      }
    }
  }
}
