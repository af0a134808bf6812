import KVRedisCommands
import KVShardMap

/// Committed writes that their group may not have carried out yet.
package struct PendingWrites: Equatable, Sendable {
  package let id: TransactionID
  package let group: GroupID
  /// See ``GroupWrites/serial``.
  package let serial: UInt64
  package let commands: KeyedCommands

  package init(_ id: TransactionID, group: GroupID, serial: UInt64, commands: KeyedCommands) {
    self.id = id
    self.group = group
    self.serial = serial
    // A backup has no use for the time of scripts, and older programs cannot read it.
    var commands = commands
    commands.scriptTime = 0
    self.commands = commands
  }
}
