import KVBasics
import KVDataCommands
import KVKeyspace
import KVRedisCommands
import KVShardCommands
import KVShardMap

/// Whether a transaction can lock some keys.
package enum LockStanding: Sendable {
  /// It has all of them.
  case held
  case free
  /// A younger transaction has one of them, or its shard has not arrived yet.
  case awaited
  case refused
}

extension ShardGroupMachine {
  package func standing(of preparation: Preparation) -> LockStanding {
    preparation.scope.map { standing(of: $0, for: preparation.owner) }
      ?? standing(of: preparation.keys, for: preparation.owner)
  }

  package func standing(of keys: [[UInt8]], for owner: LockOwner) -> LockStanding {
    if locks.locks[owner.id]?.keys == keys { return .held }
    var standing = LockStanding.held
    for key in keys {
      let id = locks.holderID(of: key)
      if id == owner.id { continue }
      let holder = id.flatMap { locks.locks[$0] }
      let shard = layout.shard(of: key)
      let isKept = bugs.contains(.lockedWhenFrozen) && shards[shard.index].status == .bePulling
      if let holder {
        guard holder.scope == nil, owner.isOlder(than: holder.owner) else { return .refused }
        standing = .awaited
      } else if canServe(shard) || isKept {
        if standing == .held { standing = .free }
      } else {
        guard awaitsData(shard) else { return .refused }
        standing = .awaited
      }
    }
    return standing
  }

  /// Carries out the commands on a copy of the state. The keys must be ``LockStanding/held``, so
  /// they do not change, and the commands will have the same effects when they are resolved.
  package func tryOut(_ preparation: Preparation) -> Prepared {
    guard let lock = locks.locks[preparation.owner.id],
      [preparation.writes, preparation.commands].allSatisfy({ areLocked($0, by: lock) })
    else { return .refused }
    let room = preparation.showsValues ? limits.replyBytesMax : -1
    var trial = Prepared.DryRun(
      serial: lock.serial, holds: holds(preparation.conditions, now: lock.time), replies: [],
      shown: preparation.shown.reduce(into: (found: [FoundKey](), room: room)) {
        $0.found.append(found($1, now: lock.time, room: &$0.room))
      }.found)
    if lock.rules.hasTransactionTime, lock.time == preparation.terms?.time {
      trial.validity = Prepared.Validity(from: lock.checkedAt, until: firstDeadline(of: lock))
    }
    if preparation.wantsScriptTime, lock.rules.ordersScriptTimes {
      trial.scriptTime = latestScriptTime
    }
    guard trial.holds, !preparation.commands.isEmpty else { return .locked(trial) }
    var copy = self
    copy.listsEvents = false
    var (count, left) = (
      WriteCounts(), min(limits.replyBytesMax, preparation.terms?.replyBytesMax ?? .max)
    )
    copy.perform(preparation.writes, under: lock, writes: &count) { _, _ in true }
    copy.perform(preparation.commands, under: lock, writes: &count) { _, reply in
      left -= ReplyBudget.bytes(of: reply)
      trial.replies.append(reply)
      return left >= 0
    }
    if left < 0 { return .tooLong }
    return trial.replies.count == preparation.commands.count ? .locked(trial) : .refused
  }

  private func firstDeadline(of lock: LockTable.Lock) -> UInt64 {
    if lock.shards.allSatisfy({ shards[$0.index].keys.firstExpiry == .max }) { return .max }
    return lock.keys.reduce(.max) { first, key in
      let shard: Int = layout.shard(of: key).index
      if shards[shard].keys.isExpirySuspended { return first }
      let deadline: UInt64 = shards[shard].keys.marks(of: key, now: 0)?.deadline ?? 0
      return min(
        first, deadline == 0 ? .max : deadline, shards[shard].keys.fields.deadline(of: key))
    }
  }

  private func areLocked(_ commands: KeyedCommands, by lock: LockTable.Lock) -> Bool {
    var (areLocked, next) = (!commands.runsScript, 0)
    commands.forEachKey { _, key in
      // In the first round the lock has them in the same order, which saves the lookups.
      if next < lock.keys.count, lock.keys[next].elementsEqual(key) {
        next += 1
      } else if locks.holderID(of: Array(key)) != lock.owner.id {
        areLocked = false
      }
    }
    return areLocked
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
