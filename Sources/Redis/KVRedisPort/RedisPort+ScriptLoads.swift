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
    guard settings.routing == .proxy, case .keyspace(let command, _)? = client.pipeline.tail,
      command.needsAnyGroup, var sweep = client.pipeline.sweep, let asked = sweep.question.take()
    else { return false }
    sweep.answered.insert(configuration.owner(of: ShardID(asked.shards.lowerBound)))
    guard !sweep.replies.isEmpty || hasOwner(besides: sweep.answered) else { return false }
    (client.pipeline.sweep, client.pipeline.phase) = (sweep, .new)
    return true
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
