import Basics
import RedisCommands
import ShardMap

/// The coordinator's own part of a transaction, which it has tried without a lock. The commit
/// checks that the keys are still as the trial has found them, which saves an entry of the log.
package struct UnlockedPart: Equatable, Sendable {
  /// When the commands run, in milliseconds since 1970.
  let time: UInt64
  /// One for each key.
  package let conditions: [KeyCondition]
  let commands: KeyedCommands

  package init(time: UInt64, conditions: [KeyCondition], commands: KeyedCommands) {
    self.time = time
    self.conditions = conditions
    self.commands = commands
  }
}

extension ShardGroupMachine {
  /// The same as ``tryOut(_:)`` for keys that are ``LockStanding/free``. The answer has the
  /// ``Prepared/DryRun/conditions`` under which it stays true.
  package func tryOutUnlocked(_ preparation: Preparation) -> Prepared {
    let keys = preparation.keys + preparation.writes.flatMap(\.keys)
    let time = preparation.terms?.time ?? clock
    var copy = self
    copy.listsEvents = false
    copy.lock(keys, for: preparation.owner, time: time)
    let answer = copy.tryOut(preparation)
    guard case .locked(var trial) = answer else { return answer }
    trial.conditions = copy.locks.locks[preparation.owner.id]?.keys.map { key in
      // If the lock has removed fields, the copy has a revision that another change may get.
      let shard: Int = layout.shard(of: key).index
      let exists: Bool = copy.shards[shard].keys.marks(of: key, now: time) != nil
      let revision: UInt64? = shards[shard].keys.marks(of: key, now: 0)?.modified
      return KeyCondition(key: key, revision: exists ? revision : nil)
    }
    return .locked(trial)
  }

  /// Locks the keys, and commits if they are unchanged. Otherwise the outcome is `notReady`.
  mutating func commit(
    _ id: TransactionID, _ part: UnlockedPart, _ others: [GroupWrites],
    _ note: LockStep.SessionNote?
  ) -> Output {
    // Nobody asks about a lock that ends with its entry.
    let record = GroupRecord(identity: identity, membershipIndex: 0, replicas: [])
    let owner = LockOwner(id: id, record: record, began: 0)
    lock(part.conditions.map(\.key), for: owner, time: part.time)
    guard let serial = locks.locks[id]?.serial,
      holds(part.conditions, now: part.time) || bugs.contains(.commitsUnchecked)
    else { return .committed(.notReady, unlocked: resolve(id, serial: 0, [])) }
    let own = GroupWrites(group: group, record: record, serial: serial, commands: part.commands)
    return commit(id, others + [own], note)
  }
}
