import KVRedisCommands
import KVShardMap

/// Identifies one attempt of a transaction over several groups.
package struct TransactionID: Hashable, Comparable, Sendable {
  /// The group whose leader coordinates it.
  package let coordinator: GroupID
  /// Random.
  package let number: UInt64

  package init(coordinator: GroupID, number: UInt64) {
    self.coordinator = coordinator
    self.number = number
  }

  package static func < (one: Self, other: Self) -> Bool {
    (one.number, one.coordinator) < (other.number, other.coordinator)
  }
}

/// A transaction that wants locks.
package struct LockOwner: Equatable, Sendable {
  package let id: TransactionID
  /// Where its coordinator is, which no configuration may tell any more when that is needed.
  package let record: GroupRecord
  /// When its first attempt began, in milliseconds since 1970.
  package let began: UInt64
  /// Whether the lock only keeps the order of pipelines. They have no decision, so a group may
  /// unlock by itself.
  package let isPipeline: Bool
  /// Whether it is a script that cannot write, so that reads need not wait for its locks. Set from
  /// feature level 7 on.
  package var onlyReads: Bool = false

  package init(id: TransactionID, record: GroupRecord, began: UInt64, isPipeline: Bool = false) {
    self.id = id
    self.record = record
    self.began = began
    self.isPipeline = isPipeline
  }

  /// A transaction only waits for younger ones, so there are no deadlocks.
  package func isOlder(than other: LockOwner) -> Bool {
    began != other.began ? began < other.began : id < other.id
  }
}

/// What a committed transaction changes in one group.
package struct GroupWrites: Equatable, Sendable {
  package let group: GroupID
  package let record: GroupRecord
  /// The ``LockTable/Lock/serial`` of the lock under which the commands were tried.
  package let serial: UInt64
  package let commands: KeyedCommands

  package init(group: GroupID, record: GroupRecord, serial: UInt64, commands: KeyedCommands) {
    self.group = group
    self.record = record
    self.serial = serial
    self.commands = commands
  }
}
