import KVRedisCommands
import KVShardMap

/// Blocked clients that wait for the same thing in other groups, whose leaders must be asked.
package struct ForeignWait: Sendable {
  /// What they wait for. Workers on the same queues share their questions, so idle ones cost
  /// nothing each.
  package enum Subject: Hashable, Sendable {
    case queues(CommandDescription.Group, keys: Set<[UInt8]>)
    /// Each reader of streams has its own positions. This is its place among all that wait.
    case streams(order: UInt64)

    init(_ command: KeyedCommand, order: UInt64) {
      let kind = command.description.group
      self =
        kind == .stream ? .streams(order: order) : .queues(kind, keys: Set(command.awaitedKeys))
    }
  }

  package let subject: Subject
  /// The command of one of them.
  package let command: KeyedCommand
  /// One for each group that must be asked.
  package let shards: [ShardID]
}
