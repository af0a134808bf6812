import KVShardCommands
import KVShardMap

/// A flush as a transaction. Its lock covers all keys of its database, also missing ones.
extension ShardGroupMachine {
  /// A flush waits for all other transactions, and they never wait for it.
  func standing(of scope: FlushScope, for owner: LockOwner) -> LockStanding {
    if locks.locks[owner.id] != nil { return .held }
    if let rival = locks.flush, !owner.isOlder(than: rival.owner) { return .refused }
    guard scope.shards.allSatisfy({ canServe($0) || awaitsData($0) }) else { return .refused }
    return locks.isEmpty && scope.shards.allSatisfy(canServe) ? .free : .awaited
  }

  mutating func lock(_ scope: FlushScope, for owner: LockOwner) {
    guard standing(of: scope, for: owner) == .free else { return }
    locks.add(scope, for: owner, clock: clock, rules: rules)
    for shard in scope.shards { noteDeadline(shard.index) }
  }

  /// Deletes as many keys as one entry may if the flush is committed, and unlocks after the last.
  mutating func resolveFlush(_ lock: LockTable.Lock, _ scope: FlushScope, serial: UInt64) {
    let held = scope.shards.map(\.index).filter(hasData)
    if lock.isCommitted || lock.serial == serial {
      guard deleteKeys(of: scope.database, in: held) == 0 else {
        return locks.commit(lock.owner.id)
      }
    }
    _ = locks.remove(lock.owner.id)
    for shard in held { noteDeadline(shard) }
  }

  /// - Returns: how many keys are left.
  private mutating func deleteKeys(of database: Int?, in held: [Int]) -> Int {
    if let database { return flush(database, held, budget: Self.deletionBudget) }
    flush(shards: held)
    return 0
  }
}
