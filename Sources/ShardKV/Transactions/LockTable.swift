import KVBasics
import KVKeyspace
import KVShardCommands
import KVShardMap

/// The replicated state of transactions over several groups: the keys that they have locked here,
/// and the decisions of this group. Neither moves with a shard.
package struct LockTable: Sendable {
  /// All keys that one transaction has locked here.
  package struct Lock: Sendable {
    package let owner: LockOwner
    /// Higher for each later lock of this group.
    package let serial: UInt64
    /// The time at which the commands run. All times are milliseconds of the replicated clock.
    package let time: UInt64
    /// When the first keys were locked.
    package fileprivate(set) var lockedAt: UInt64
    /// Keys that had expired by this time were removed before they were locked.
    fileprivate(set) var checkedAt: UInt64
    /// The rules that the commands follow, also if the group is upgraded before they are resolved.
    fileprivate(set) var rules: FeatureLevel
    package fileprivate(set) var keys: [[UInt8]] = []
    /// What a flush has locked instead of ``keys``.
    package fileprivate(set) var scope: FlushScope?
    /// Whether it is that of a flush which has begun to delete its keys.
    package fileprivate(set) var isCommitted = false

    fileprivate var shardsOfKeys = ShardSet()

    package var shards: [ShardID] { scope?.shards ?? shardsOfKeys.members }
    fileprivate var pausesExpiry: Bool { scope != nil || !rules.expiresBesideLocks }
  }

  package private(set) var locks: [TransactionID: Lock] = [:]
  /// For each transaction that this group has committed, the writes of the groups that have not
  /// confirmed them yet.
  package private(set) var decisions: [TransactionID: [GroupWrites]] = [:]
  /// The serial number of the latest lock.
  package private(set) var serial: UInt64 = 0
  /// Whether no key is locked. Every request checks this.
  package private(set) var isEmpty = true
  private var holders: [HashedKey: TransactionID] = [:]
  /// There is one at a time.
  private var flushID: TransactionID?
  /// How many locks have keys of a shard; no entry: none.
  private var counts: [Int: Int] = [:]
  /// The same for locks of levels at which no key of such a shard expires.
  private var pausingCounts: [Int: Int] = [:]

  package var keyCount: Int { holders.count }

  /// Whether this group has never taken part in a transaction.
  var isBlank: Bool { serial == 0 && decisions.isEmpty }

  package var hasPipelines: Bool { locks.values.contains(where: \.owner.isPipeline) }

  /// The lock of a flush.
  package var flush: Lock? { flushID.flatMap { locks[$0] } }

  package func holder(of key: [UInt8]) -> Lock? { holderID(of: key).flatMap { locks[$0] } }

  package func holderID(of key: [UInt8]) -> TransactionID? {
    holders[HashedKey(key)] ?? (flush?.scope?.concerns(key) == true ? flushID : nil)
  }

  func isLocked(_ key: [UInt8]) -> Bool { holderID(of: key) != nil }
  /// Whether any key that is locked by its name, and not by a flush, is such a one.
  func hasKey(where isWanted: ([UInt8]) -> Bool) -> Bool {
    holders.keys.contains { isWanted($0.bytes) }
  }
  func hasLocks(in shard: Int) -> Bool { !isEmpty && counts[shard] != nil }
  func hasLocks(in shards: Range<Int>) -> Bool { counts.keys.contains { shards.contains($0) } }

  func pausesExpiry(in shard: Int) -> Bool { pausingCounts[shard] != nil }

  /// Locks keys that the owner may have already, and no other transaction has.
  /// - Parameters:
  ///   - time: the time of the commands, unless the owner has a lock already.
  ///   - clock: the replicated clock.
  mutating func add(
    _ keys: [[UInt8]], for owner: LockOwner, time: UInt64, clock: UInt64, rules: FeatureLevel,
    _ layout: ShardLayout
  ) {
    if locks[owner.id] == nil { serial += 1 }
    var lock =
      locks.removeValue(forKey: owner.id)
      ?? Lock(
        owner: owner, serial: serial, time: time, lockedAt: clock, checkedAt: time, rules: rules)
    if lock.rules.hasTransactionTime { lock.checkedAt = max(clock, lock.time) }
    add(keys, to: &lock, layout)
  }

  private mutating func add(_ keys: [[UInt8]], to lock: inout Lock, _ layout: ShardLayout) {
    let id = lock.owner.id
    holders.reserveCapacity(holders.count + keys.count)
    for key in keys where holders.updateValue(id, forKey: HashedKey(key)) != id {
      lock.keys.append(key)
      guard case let shard = layout.shard(of: key), lock.shardsOfKeys.insert(shard) else {
        continue
      }
      counts[shard.index, default: 0] += 1
      if lock.pausesExpiry { pausingCounts[shard.index, default: 0] += 1 }
    }
    locks[lock.owner.id] = lock
    isEmpty = false
  }

  /// Locks whole shards for a flush. No key of them expires meanwhile, because each would have to
  /// be checked.
  mutating func add(_ scope: FlushScope, for owner: LockOwner, clock: UInt64, rules: FeatureLevel) {
    serial += 1
    add(
      Lock(
        owner: owner, serial: serial, time: clock, lockedAt: clock, checkedAt: clock, rules: rules,
        scope: scope))
  }

  private mutating func add(_ flush: Lock) {
    for shard in flush.scope?.shards ?? [] {
      counts[shard.index, default: 0] += 1
      pausingCounts[shard.index, default: 0] += 1
    }
    (locks[flush.owner.id], flushID, isEmpty) = (flush, flush.owner.id, false)
  }

  /// Keeps the lock of a flush until all its keys are deleted.
  mutating func commit(_ id: TransactionID) { locks[id]?.isCommitted = true }

  mutating func remove(_ id: TransactionID) -> Lock? {
    guard let lock = locks.removeValue(forKey: id) else { return nil }
    func lowered(_ count: Int?) -> Int? { count.flatMap { $0 > 1 ? $0 - 1 : nil } }
    if locks.isEmpty { holders = [:] }
    for key in locks.isEmpty ? [] : lock.keys { holders[HashedKey(key)] = nil }
    for shard in lock.shards {
      counts[shard.index] = lowered(counts[shard.index])
      if lock.pausesExpiry { pausingCounts[shard.index] = lowered(pausingCounts[shard.index]) }
    }
    if flushID == id { flushID = nil }
    isEmpty = locks.isEmpty
    return lock
  }

  mutating func decide(_ id: TransactionID, _ writes: [GroupWrites]) {
    decisions[id] = writes.isEmpty ? nil : writes
  }

  mutating func forget(_ id: TransactionID, of group: GroupID) {
    decide(id, decisions[id]?.filter { $0.group != group } ?? [])
  }
}

// The form in snapshots and digests. Equal tables have equal bytes.
extension LockTable {
  func encoded() -> [UInt8] {
    var writer = ByteWriter()
    let sorted = locks.values.sorted { $0.serial < $1.serial }
    writer.varint(sorted.count)
    for lock in sorted {
      writer.lockOwner(lock.owner)
      writer.varint(lock.serial)
      writer.varint(lock.time)
      writer.arguments(lock.keys)
    }
    writer.varint(serial)
    writer.varint(decisions.count)
    for (id, writes) in decisions.sorted(by: { $0.key < $1.key }) {
      writer.transactionID(id)
      writer.groupWrites(writes)
    }
    // Programs of lower levels read nothing here, and must get the same digest.
    for lock in sorted.contains(where: \.rules.hasTransactionTime) ? sorted : [] {
      writer.u8(lock.rules.rawValue)
      writer.varint(lock.lockedAt)
      writer.varint(lock.checkedAt)
    }
    if let flush, let scope = flush.scope {
      writer.flushScope(scope)
      writer.u8(flush.isCommitted ? 1 : 0)
    }
    return writer.bytes
  }

  init(encoded bytes: [UInt8], _ layout: ShardLayout) throws(ByteError) {
    var reader = ByteReader(bytes)
    var found: [(lock: Lock, keys: [[UInt8]])] = []
    for _ in 0..<(try reader.count("number of locks", limit: reader.remaining)) {
      let (owner, serial) = (try reader.lockOwner(), max(1, try reader.lowerHalf("serial number")))
      let time = try reader.lowerHalf("time of a lock")
      let lock = Lock(
        owner: owner, serial: serial, time: time, lockedAt: time, checkedAt: time,
        rules: .crossGroupTransactions)
      found.append((lock, try reader.arguments()))
    }
    serial = try reader.lowerHalf("serial number")
    for _ in 0..<(try reader.count("number of decisions", limit: reader.remaining)) {
      decide(try reader.transactionID(), try reader.groupWrites(.newest))
    }
    let hasDetails = reader.remaining > 0
    // Only the lock of a flush has no keys.
    var flush: Lock?
    for (var lock, keys) in found {
      if hasDetails {
        lock.rules = FeatureLevel(rawValue: try reader.u8("rules of a lock"))
        lock.lockedAt = try reader.lowerHalf("time of a lock")
        lock.checkedAt = try reader.lowerHalf("time of a lock")
      }
      guard locks[lock.owner.id] == nil, !keys.contains(where: isLocked) else {
        throw .malformed(field: "lock", offset: reader.offset)
      }
      if keys.isEmpty { flush = lock } else { add(keys, to: &lock, layout) }
    }
    if var flush, reader.remaining > 0 {
      let scope = try reader.flushScope()
      (flush.scope, flush.isCommitted) = (scope, try reader.u8("state of a flush") == 1)
      guard locks[flush.owner.id] == nil, scope.shards.allSatisfy({ $0.index < layout.shardCount })
      else { throw .malformed(field: "lock", offset: reader.offset) }
      add(flush)
    }
    try reader.finish("locks")
  }
}
