import KVBasics
import KVRESP
import KVRedisCommands
import KVShardCommands
import KVShardMap

/// Runs of a pipeline that change between groups. Carried out group by group, each change would
/// wait for a commit or a read. As one transaction all groups get their shares together, and nobody
/// sees the commands in another order.
extension RedisPort {
  /// Fewer steps take less time one after the other.
  private static var stepsMin: Int { 3 }

  /// Selects the next commands as one transaction.
  /// - Returns: `false` if they must be carried out group by group.
  func chooseAtomicRun(_ pipeline: inout Pipeline) -> Bool {
    let replica = server.replica
    // Without room this node would refuse the commands for other groups, too.
    guard min(pipeline.openCount, pipeline.atomicCountMax) >= Self.stepsMin,
      !settings.bugs.contains(.pipelinesReordered), replica.level.allowsAtomicRuns,
      !lacksMemoryForAnswers, replica.room == .enough || replica.room == .awaited
    else { return false }
    var (steps, last, room) = (0, GroupID?.none, pipeline.atomicCountMax)
    pipeline.chooseRun(upTo: { _ in false }) { command in
      guard room > 0, isOrdinary(command) else { return false }
      // The pipelines of other clients in its batch would wait for that group, too.
      if !health.suspected.isEmpty, let group = configuration.onlyOwner(of: command.keys),
        health.suspected.contains(group)
      {
        return false
      }
      room -= 1
      guard steps < Self.stepsMin else { return true }
      let group = configuration.onlyOwner(of: command.keys)
      if group == nil || group != last { steps += 1 }
      last = group
      return true
    }
    return steps >= Self.stepsMin
  }

  /// A shard of the group that coordinates the run; `nil`: it goes to that of its first key.
  @inline(__always)
  func coordinator(for client: RedisClient) -> ShardID? {
    guard client.pipeline.isAtomicRun, client.pipeline.stage == .commands,
      server.replica.level.batchesPipelines, case let commands = client.pipeline.runCommands,
      configuration.canSplit(commands)
    else { return nil }
    return client.coordinator.choose(for: commands, configuration, health)
  }

  /// The time of a longer command is not spent on waiting for a commit.
  private static var commandBytesMax: Int { 256 << 10 }

  /// The others wait, need memory that only their own entry reserves, or bring elements that
  /// waiting clients must get before the next command.
  func isOrdinary(_ command: KeyedCommand) -> Bool {
    !command.runsScript && !command.isBlocking && !command.facts.flags.contains(.createsData)
      && command.arguments.argumentBytes <= Self.commandBytesMax && !mayServe(command)
  }

  /// Takes the outcomes of such a run, unless it was carried out.
  /// - Returns: whether its commands are submitted again in smaller runs.
  func divideAtomicRun(after outcomes: ArraySlice<CommandOutcome>, _ pipeline: inout Pipeline)
    -> Bool
  {
    pipeline.isAtomicRun = false
    guard !outcomes.contains(where: \.isReply) else { return false }
    // Only if the answers were too long, another transaction is likely to succeed.
    pipeline.atomicCountMax = outcomes.first == .later ? outcomes.count / 2 : 0
    return true
  }
}
