import KVBasics
import KVRESP
import KVShardMap

/// Commands on keys that are carried out in one step, in order. Each sees the effects of the
/// earlier ones. Nothing happens if a condition does not hold: for EXEC, if a watched key has
/// changed.
package struct Transaction: Equatable, Sendable {
  package let conditions: [KeyCondition]
  package let commands: KeyedCommands

  package init(conditions: [KeyCondition] = [], commands: some Sequence<KeyedCommand>) {
    self.conditions = conditions
    self.commands = KeyedCommands(commands)
  }

  package init(conditions: [KeyCondition] = [], commands: KeyedCommands) {
    self.conditions = conditions
    self.commands = commands
  }

  /// The size of its arguments and conditions.
  package var size: RequestSize {
    var size = RequestSize(conditions)
    for command in commands { command.addSize(to: &size) }
    return size
  }

  /// Why it is refused if it comes from a native or HTTP client; `nil`: it is not.
  package func problemOfNativeClient(_ limits: SizeLimits) -> String? {
    guard commands.contains(where: \.hasUnresolvedDatabase) else { return size.problem(limits) }
    return "MOVE, and COPY with DB, need a Redis client: name a key of another database by its "
      + "stored name, such as \\0db3\\0name"
  }

  /// All keys, including those of conditions, possibly with duplicates.
  package var keys: [[UInt8]] { conditions.map(\.key) + commands.flatMap(\.keys) }

  /// The feature level that a group needs to carry it out.
  package var level: FeatureLevel { max(conditions.level, commands.level) }

  /// Whether the transaction writes, so that it must go through the log.
  package var isWrite: Bool { commands.isWrite }

  /// Whether one of the commands may make the data grow. A transaction is carried out as a whole or
  /// not at all.
  package var growsData: Bool { commands.growsData }

  package enum Result: Hashable, Sendable {
    /// The answers of the commands, in order.
    case applied([RESPReply])
    /// A watched key has changed, so nothing was done.
    case changed
    /// The transaction was not carried out, or its outcome is unknown; the text says which.
    case failed(CommandError)
  }
}
