import KVRedisCommands
import KVShardMap

/// SCRIPT LOAD and SCRIPT EXISTS need no particular group, because one that lacks a script asks the
/// others for it.
extension RedisPort {
  /// The groups that a command does not ask.
  func skippedGroups(for command: KeyspaceCommand) -> Set<GroupID> {
    command.needsAnyGroup && hasOwner(besides: health.failed) ? health.failed : []
  }

  /// Goes on without a group that has not answered.
  /// - Returns: `false` if the command needs it.
  func skipGroup(for client: RedisClient) -> Bool {
    guard let sweep = sweepWithoutGroup(client.pipeline) else { return false }
    (client.pipeline.sweep, client.pipeline.phase) = (sweep, .new)
    return true
  }

  /// The command's state if the group that it asks now is left out; `nil`: it needs that group.
  func sweepWithoutGroup(_ pipeline: Pipeline) -> KeyspaceSweep? {
    guard settings.routing == .proxy, case .keyspace(let command, _)? = pipeline.tail,
      command.needsAnyGroup, var sweep = pipeline.sweep, let asked = sweep.question.take()
    else { return nil }
    sweep.answered.insert(configuration.owner(of: ShardID(asked.shards.lowerBound)))
    return !sweep.replies.isEmpty || hasOwner(besides: sweep.answered) ? sweep : nil
  }

  private func hasOwner(besides groups: Set<GroupID>) -> Bool {
    configuration.shards.contains { $0.owner != .none && !groups.contains($0.owner) }
  }
}

extension KeyspaceCommand {
  fileprivate var needsAnyGroup: Bool {
    switch self {
    case .scripts(.load), .scripts(.exists): true
    default: false
    }
  }
}
