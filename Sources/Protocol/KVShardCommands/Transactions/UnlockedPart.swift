import KVRedisCommands
import KVShardMap

/// The coordinator's own part of a transaction, which it has tried without a lock. The commit
/// checks that the keys are still as the trial has found them, which saves an entry of the log.
package struct UnlockedPart: Equatable, Sendable {
  /// When the commands run, in milliseconds since 1970.
  package let time: UInt64
  /// One for each key.
  package let conditions: [KeyCondition]
  package let commands: KeyedCommands

  package init(time: UInt64, conditions: [KeyCondition], commands: KeyedCommands) {
    self.time = time
    self.conditions = conditions
    self.commands = commands
  }
}
