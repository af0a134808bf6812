import Basics
import RedisCommands
import ShardMap

/// What FLUSHALL or FLUSHDB deletes in one group.
package struct FlushScope: Hashable, Sendable {
  /// `nil`: all databases.
  package let database: Int?
  /// A shard that arrives later is not among these: its last owner has flushed it, and it may have
  /// newer keys.
  package let shards: [ShardID]

  package init(database: Int?, shards: [ShardID]) {
    self.database = database
    self.shards = shards
  }

  func concerns(_ key: [UInt8]) -> Bool {
    database.map { $0 == DatabaseNames.split(key).database } ?? true
  }
}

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
    _ = locks.remove(lock.owner.id, layout)
    for shard in held { noteDeadline(shard) }
  }

  /// - Returns: how many keys are left.
  private mutating func deleteKeys(of database: Int?, in held: [Int]) -> Int {
    if let database { return flush(database, held, max: Self.deletedMax) }
    flush(shards: held)
    return 0
  }
}

extension ByteWriter {
  package mutating func flushScope(_ scope: FlushScope) {
    varint(scope.database.map { $0 + 1 } ?? 0)
    varint(scope.shards.count)
    for shard in scope.shards { shardID(shard) }
  }
}

extension ByteReader {
  package mutating func flushScope() throws(ByteError) -> FlushScope {
    let database = try count("database", limit: DatabaseNames.count)
    var shards: [ShardID] = []
    for _ in 0..<(try count("number of shards", limit: ShardLayout.shardCountMax)) {
      shards.append(try shardID("shard"))
    }
    return FlushScope(database: database == 0 ? nil : database - 1, shards: shards)
  }
}
