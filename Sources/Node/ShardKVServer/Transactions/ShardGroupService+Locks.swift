import Basics
import Fronts
import Metrics
import RedisFront
import ShardKV
import ShardMap
import StoreRequests
import Wire

/// What a confirmed read waits for. A transaction that has locked a key may be committed already.
package enum LockWait: Sendable {
  case keys([[UInt8]])
  /// A read of whole shards waits only for the locks that existed when it was confirmed, which have
  /// serial numbers up to this one.
  case shards(Range<Int>, upTo: UInt64)
}

/// How locks affect other clients, and what operators learn about them.
extension ShardGroupService {
  @inline(__always)
  package var hasLocks: Bool { !machine.locks.isEmpty }

  package mutating func lockWait(of requester: Requester, _ body: Request.Body?) -> LockWait? {
    if settings.bugs.contains(.readsIgnoreLocks) { return nil }
    let wait: LockWait
    switch body {
    case .get(let key)?, .getAnywhere(let key)?: wait = .keys([key])
    case .redis(let shard, let bytes)?:
      guard let request = decode(bytes) else { return nil }
      wait = lockWait(of: request, at: shard)
    case nil:
      guard let reader = redis.takeReader(requester) else { return nil }
      wait =
        switch reader.question {
        case .store(let request): lockWait(of: request, at: ShardID(0))
        case .commands: .keys(reader.question.keys)
        case .slots: .shards(0..<identity.layout.shardCount, upTo: machine.locks.serial)
        }
      redis.putBack(reader)
    default: return nil
    }
    return isLocked(wait) ? wait : nil
  }

  private func lockWait(of request: StoreRequest, at shard: ShardID) -> LockWait {
    switch request {
    case .keyspace(let question) where question.topic.readsKeys:
      .shards(question.shards, upTo: machine.locks.serial)
    case .backup: .shards(shard.index..<shard.index + 1, upTo: machine.locks.serial)
    default: .keys(request.keys)
    }
  }

  package func isLocked(_ wait: LockWait) -> Bool {
    switch wait {
    case .keys(let keys): machine.isLocked(keys)
    case .shards(let shards, let serial): machine.hasLocks(in: shards, upTo: serial)
    }
  }

  /// Whether this is a write of one group that would find a key locked.
  mutating func writesLockedKey(_ body: Request.Body) -> Bool {
    guard hasLocks, !settings.bugs.contains(.writesIgnoreLocks) else { return false }
    if case .write(_, let key, _) = body { return machine.isLocked([key]) }
    guard let request = decode(body), request.isWrite else { return false }
    return machine.isLocked(request.keys) && !spansGroups(request)
  }

  package func lockAge(of key: [UInt8]) -> UInt64 {
    machine.locks.locks.values.first { $0.keys.contains(key) }.map(age) ?? 0
  }

  /// In milliseconds.
  private func age(of lock: LockTable.Lock) -> UInt64 {
    max(now.wall, machine.clock, lock.lockedAt) - lock.lockedAt
  }

  /// The oldest lock, and its age in milliseconds.
  private var oldestLock: (lock: LockTable.Lock, age: UInt64)? {
    machine.locks.locks.values.min { $0.serial < $1.serial }.map { ($0, age(of: $0)) }
  }

  /// For the status, if a lock is older than a failover takes.
  var lockNotice: String? {
    // Only a leader measures its traffic; the age at others may differ by a moment.
    guard traffic != nil, let (lock, age) = oldestLock, age >= 2_000, let key = lock.keys.first
    else { return nil }
    let others = lock.keys.count > 1 ? " and \(lock.keys.count - 1) more" : ""
    return "A transaction has locked the key \(shown(key))\(others) for "
      + "\(age / 1_000) s, and their clients wait. \(reason(for: lock))"
  }

  private func reason(for lock: LockTable.Lock) -> String {
    let coordinator = "Its coordinator, group \(lock.owner.id.coordinator),"
    let undelivered =
      "this group has not received or stored its writes: check the connections from that group to "
      + "this one, and the disks here."
    return switch orders.transactions.participant.delays[lock.owner.id] {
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

  package var awaitsCommittedWrites: Bool { orders.transactions.participant.awaitsWrites }

  var transactionReading: TransactionReading {
    var reading = TransactionReading()
    (reading.committed, reading.conflicts, reading.failed) = orders.transactions.coordinator.counts
    reading.lockedKeys = machine.locks.keyCount
    reading.oldestLockSeconds = Double(oldestLock?.age ?? 0) / 1_000
    reading.decisions = machine.locks.decisions.count
    return reading
  }
}

extension KeyspaceQuestion.Topic {
  fileprivate var readsKeys: Bool {
    switch self {
    case .count, .matching, .scan, .scanFrom, .anyKey, .database, .restoreTicket: true
    case .flush, .raiseRevisions, .scripts, .notify, .supply: false
    }
  }
}
