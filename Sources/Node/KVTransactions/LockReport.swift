import KVBasics
import KVJSON
import KVMetrics
import KVShardCommands
import KVShardMap
import ShardKV

/// The locks of a group at one moment, for operators.
package struct LockReport: Sendable {
  /// A failover takes less, in milliseconds.
  private static let noticeAge: UInt64 = 2_000

  private let table: LockTable
  /// In milliseconds since 1970.
  private let time: UInt64

  package init(_ machine: ShardGroupMachine, now: Moment) {
    table = machine.locks
    time = max(now.wall, machine.clock)
  }

  /// For how many milliseconds a key has been locked; 0: it is not.
  package func age(of key: [UInt8]) -> UInt64 {
    table.holder(of: key).map(age) ?? 0
  }

  private func age(of lock: LockTable.Lock) -> UInt64 { max(time, lock.lockedAt) - lock.lockedAt }

  private var oldest: LockTable.Lock? { table.locks.values.min { $0.serial < $1.serial } }

  var reading: TransactionReading {
    var reading = TransactionReading()
    reading.lockedKeys = table.keyCount
    reading.oldestLockSeconds = Double(oldest.map(age) ?? 0) / 1_000
    reading.decisions = table.decisions.count
    return reading
  }

  func notice(_ delays: [TransactionID: Participant.Delay]) -> String? {
    guard let lock = oldest, age(of: lock) >= Self.noticeAge else { return nil }
    let reason = Self.reason(delays[lock.owner.id], coordinator: lock.owner.id.coordinator)
    return "\(Self.subject(of: lock)) for \(age(of: lock) / 1_000) s, and their clients wait. "
      + (lock.isCommitted ? "It is deleting them." : reason)
  }

  private static func subject(of lock: LockTable.Lock) -> String {
    guard let key = lock.keys.first else {
      return lock.scope?.database.map { "FLUSHDB has locked the keys of database \($0)" }
        ?? "FLUSHALL has locked all keys"
    }
    let others = lock.keys.count > 1 ? " and \(lock.keys.count - 1) more" : ""
    return "A transaction has locked the key \(shown(key))\(others)"
  }

  private static func reason(_ delay: Participant.Delay?, coordinator group: GroupID) -> String {
    let coordinator = "Its coordinator, group \(group),"
    let undelivered =
      "this group has not received or stored its writes: check the connections from that group to "
      + "this one, and the disks here."
    return switch delay {
    case .coordinatorIsSilent?:
      "\(coordinator) does not answer, and no other group can end it: bring that group back, or "
        + "give it up if its data is lost."
    case .coordinatorSays(.open)?:
      "\(coordinator) still works on it: it runs a long script, or waits for another group."
    case .coordinatorSays(.committed)?: "\(coordinator) has committed it, but \(undelivered)"
    case .coordinatorSays(.notOver)?:
      "\(coordinator) answers. It still works on it, or \(undelivered)"
    case .coordinatorSays(.over)?, nil: "\(coordinator) is being asked about it."
    }
  }
}
