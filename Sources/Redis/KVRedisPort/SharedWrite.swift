import KVRESP
import KVRedisCommands
import KVShardCommands
import KVStoreRequests

/// The progress of a command that changes the state that all groups share. The owner of shard 0
/// executes it, which orders concurrent commands, and the other groups merge the result.
///
/// Rounds count shards and not groups: a shard takes the state along when it moves, so no group is
/// missed that gets one in the meantime.
struct SharedWrite: Sendable {
  private enum Step: Sendable {
    /// Finds the highest version of all groups, whose clocks may differ.
    case survey
    /// Tells it to the owner of shard 0.
    case raise
    case execute
    /// Reads what the command has changed.
    case collect
    indirect case spread(SharedUpdate)
  }

  private let command: KeyspaceQuestion.Topic
  private let shardCount: Int
  private var step: Step = .survey
  /// The shards whose owners have not replied in this round.
  private var remaining: Set<Int>
  /// The latest times that the survey has found, the first at shard 0.
  private var times: [UInt64] = []
  private var reply: RESPReply = .ok

  /// `nil`: the command is of another kind. SCRIPT LOAD needs no order, and goes to each group.
  init?(_ command: KeyspaceCommand, shardCount: Int) {
    switch command {
    case .scripts(.load): return nil
    case .scripts(let change) where change.isWrite: self.command = .scripts(change)
    case .notify(let letters): self.command = .notify(letters.text)
    default: return nil
    }
    self.shardCount = shardCount
    remaining = Set(0..<shardCount)
  }

  /// The keyspace notifications, if they have changed.
  var notifications: SharedUpdate.Notifications? {
    if case .spread(let update) = step { update.notifications } else { nil }
  }

  /// The next request. It can be sent again after a refusal.
  var request: KeyspaceQuestion {
    let latest = times.max() ?? 0
    let topic: KeyspaceQuestion.Topic =
      switch step {
      case .survey: .shared(.changes(after: .max))
      case .raise: .shared(.merge(SharedUpdate(latest: latest)))
      case .execute: command
      case .collect: .shared(.changes(after: latest))
      case .spread(let update): .shared(.merge(update))
      }
    let shard = remaining.min() ?? 0
    return KeyspaceQuestion(topic: topic, shards: shard..<shard + 1)
  }

  /// Takes the result of ``request``.
  /// - Returns: the reply for the client; `nil`: another request follows.
  mutating func take(_ result: StoreResult) -> RESPReply? {
    switch (step, result) {
    case (_, .scripts(let error)) where error.isError: return error
    case (.survey, .shared(let group)):
      times.append(group.update.latest)
      remaining.subtract(group.served)
      if remaining.isEmpty { step = times.first == times.max() ? .execute : .raise }
    case (.raise, .shared): step = .execute
    case (.execute, .ok): step = .collect
    case (.execute, .scripts(let result)): (step, reply) = (.collect, result)
    case (.collect, .shared(let group)):
      step = .spread(group.update)
      remaining = Set(0..<shardCount)
      return take(result)
    case (.spread, .shared(let group)):
      remaining.subtract(group.served)
      if remaining.isEmpty { return reply }
    default: return .error("ERR another server sent an answer that does not match the request")
    }
    return nil
  }
}

extension KeyspaceCommand {
  /// Whether the command changes scripts, libraries or keyspace notifications.
  var changesSharedState: Bool {
    switch self {
    case .scripts, .notify: isWrite
    default: false
    }
  }
}
