import KVRedisCommands
import KVShardMap

/// How many keys of a shard are in each database and slot, so that no request has to count them.
package struct KeyCounters: Sendable {
  /// The numbers for one database.
  package struct Database: Equatable, Sendable {
    package var keys = 0
    package var withDeadline = 0
    /// The hashes that have fields with deadlines.
    package var withFieldDeadlines = 0

    package init(keys: Int = 0, withDeadline: Int = 0, withFieldDeadlines: Int = 0) {
      (self.keys, self.withDeadline) = (keys, withDeadline)
      self.withFieldDeadlines = withFieldDeadlines
    }

    package mutating func add(_ other: Database, times: Int = 1) {
      keys += times * other.keys
      withDeadline += times * other.withDeadline
      withFieldDeadlines += times * other.withFieldDeadlines
    }
  }

  /// By the number of the database, except that the first element counts all names in
  /// ``DatabaseNames/others``. Most shards have no such name, and then this is empty.
  fileprivate var databases: [Database] = []
  /// The counts from slot ``firstSlot`` on. A shard uses a short range of slots.
  private var slots: [Int32] = []
  private var firstSlot = 0
  /// The range grows by multiples of so many slots.
  private static let slotStep = 64

  /// The number of keys in a slot.
  package func count(inSlot slot: Int) -> Int {
    slots.indices.contains(slot - firstSlot) ? Int(slots[slot - firstSlot]) : 0
  }

  /// Counts a key that was added, or with -1 one that was removed.
  @inline(never)
  mutating func add(_ count: Int, keysLike key: UnsafeRawBufferPointer) {
    add(Database(keys: count), of: key)
    let slot = ShardLayout.slot(of: key)
    if !slots.indices.contains(slot - firstSlot) { include(slot) }
    slots[slot - firstSlot] += Int32(count)
  }

  /// Adds to the numbers of the key's database.
  @inline(__always)
  mutating func add(_ more: Database, of key: UnsafeRawBufferPointer) {
    guard key.first == 0, let number = DatabasePrefix.database(amongOthers: key) else { return }
    if databases.isEmpty { databases = Array(repeating: Database(), count: DatabaseNames.count) }
    databases[0].add(more)
    if number > 0 { databases[number].add(more) }
  }

  private mutating func include(_ slot: Int) {
    let start = slot / Self.slotStep * Self.slotStep
    if slots.isEmpty { firstSlot = start }
    if start < firstSlot {
      slots.insert(contentsOf: repeatElement(0, count: firstSlot - start), at: 0)
      firstSlot = start
    } else {
      slots += repeatElement(0, count: start + Self.slotStep - firstSlot - slots.count)
    }
  }
}

extension Keyspace {
  /// The numbers of a database, including expired keys that were not removed yet.
  package func counts(of database: Int) -> KeyCounters.Database {
    let counted = counters.databases.isEmpty ? KeyCounters.Database() : counters.databases[database]
    guard database == 0 else { return counted }
    var all = KeyCounters.Database(
      keys: map.count, withDeadline: deadlineCount, withFieldDeadlines: fields.count)
    all.add(counted, times: -1)
    return all
  }
}
