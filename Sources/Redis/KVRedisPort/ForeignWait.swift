import KVRedisCommands
import KVShardMap

/// Blocked clients that wait for the same thing in other groups, whose leaders must be asked.
package struct ForeignWait: Sendable {
  /// What they wait for. Workers on the same queues share their questions, so idle ones cost
  /// nothing each.
  package enum Subject: Hashable, Sendable {
    case queues(CommandDescription.Group, keys: Set<[UInt8]>)
    case streams([[UInt8]: StreamDemand])

    package init(_ command: KeyedCommand) {
      let kind = command.description.group
      self =
        kind == .stream
        ? .streams(StreamDemand.all(of: command)) : .queues(kind, keys: Set(command.awaitedKeys))
    }

    /// Whether each client gets all that there is, as with XREAD.
    var isForAll: Bool {
      if case .streams(let demands) = self { demands.first?.value.group == nil } else { false }
    }
  }

  /// The outcome of a question to one group.
  package struct Answer: Sendable {
    package let subject: Subject
    let group: GroupID
    /// For how many clients the group has something, of which released programs name at most one;
    /// `nil`: it has not said.
    package var supply: Int?
    /// Whether no leader of the group has answered in time.
    package var isMissing = false

    package init(subject: Subject, group: GroupID) {
      self.subject = subject
      self.group = group
    }
  }

  package let subject: Subject
  /// The command of one of them.
  package let command: KeyedCommand
  /// One for each group that must be asked.
  package let shards: [ShardID]
}
