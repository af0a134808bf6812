import Basics
import RedisCommands
import ShardMap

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

  package init(id: TransactionID, record: GroupRecord, began: UInt64) {
    self.id = id
    self.record = record
    self.began = began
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

/// The replicated state of transactions over several groups: the keys that they have locked here,
/// and the decisions of this group. Neither moves with a shard.
package struct LockTable: Sendable {
  /// All keys that one transaction has locked here.
  package struct Lock: Sendable {
    package let owner: LockOwner
    /// Higher for each later lock of this group.
    package let serial: UInt64
    /// When the first keys were locked, by the replicated clock. The commands run at this time.
    package let time: UInt64
    package fileprivate(set) var keys: [[UInt8]] = []
  }

  package private(set) var locks: [TransactionID: Lock] = [:]
  /// For each transaction that this group has committed, the writes of the groups that have not
  /// confirmed them yet.
  package private(set) var decisions: [TransactionID: [GroupWrites]] = [:]
  /// The serial number of the latest lock.
  package private(set) var serial: UInt64 = 0
  /// Whether no key is locked. Every request checks this.
  package private(set) var isEmpty = true
  private var holders: [[UInt8]: TransactionID] = [:]
  /// How many keys of a shard are locked; no entry: none.
  private var counts: [Int: Int] = [:]

  package var keyCount: Int { holders.count }

  /// Whether this group has never taken part in a transaction.
  var isBlank: Bool { serial == 0 && decisions.isEmpty }

  func holder(of key: [UInt8]) -> Lock? { holders[key].flatMap { locks[$0] } }
  func isLocked(_ key: [UInt8]) -> Bool { holders[key] != nil }
  func hasLocks(in shard: Int) -> Bool { !isEmpty && counts[shard] != nil }
  func hasLocks(in shards: Range<Int>) -> Bool { counts.keys.contains { shards.contains($0) } }

  /// Locks a key that the owner may have already, and no other transaction has.
  mutating func add(_ key: [UInt8], in shard: Int, for owner: LockOwner, time: UInt64) {
    guard holders.updateValue(owner.id, forKey: key) != owner.id else { return }
    if locks[owner.id] == nil {
      serial += 1
      locks[owner.id] = Lock(owner: owner, serial: serial, time: time)
    }
    locks[owner.id]?.keys.append(key)
    counts[shard, default: 0] += 1
    isEmpty = false
  }

  mutating func remove(_ id: TransactionID, _ layout: ShardLayout) -> Lock? {
    guard let lock = locks.removeValue(forKey: id) else { return nil }
    for key in lock.keys {
      holders[key] = nil
      let shard = layout.shard(of: key).index
      counts[shard] = counts[shard].flatMap { $0 > 1 ? $0 - 1 : nil }
    }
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
    writer.varint(locks.count)
    for lock in locks.values.sorted(by: { $0.serial < $1.serial }) {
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
    return writer.bytes
  }

  init(encoded bytes: [UInt8], _ layout: ShardLayout) throws(ByteError) {
    var reader = ByteReader(bytes)
    for _ in 0..<(try reader.count("number of locks", limit: reader.remaining)) {
      let owner = try reader.lockOwner()
      serial = max(1, try reader.lowerHalf("serial number")) - 1
      let time = try reader.lowerHalf("time of a lock")
      for key in try reader.arguments() {
        add(key, in: layout.shard(of: key).index, for: owner, time: time)
      }
    }
    serial = try reader.lowerHalf("serial number")
    for _ in 0..<(try reader.count("number of decisions", limit: reader.remaining)) {
      decide(try reader.transactionID(), try reader.groupWrites(.newest))
    }
    try reader.finish("locks")
  }
}
