import KVKeyspace
import KVRedisCommands

/// Fields of hashes that expire, and shards in which nothing does.
extension ShardGroupMachine {
  /// Removes expired fields of unlocked hashes, as long as there is room for that work.
  mutating func expireFields(in shard: Int, room: inout Int) {
    guard room > 0, !shards[shard].keys.isExpirySuspended else { return }
    var due: [[UInt8]] = []
    shards[shard].keys.fields.forEach { deadline, key in
      guard deadline < clock else { return false }
      if locks.isEmpty || !locks.isLocked(key) { due.append(key) }
      return due.count < room
    }
    for key in due where room > 0 {
      let work = expireFields(of: key, in: shard, now: clock, max: room)
      (room, expiryWork) = (room - work, expiryWork + 16 + 3 * work)
    }
  }

  /// See ``Keyspace/removeExpiredFields(of:now:max:)``.
  mutating func expireFields(of key: [UInt8], in shard: Int, now: UInt64, max: Int) -> Int {
    let (count, fields) = shards[shard].keys.removeExpiredFields(of: key, now: now, max: max)
    keyCounts.expiredFields += Int64(fields)
    guard listsEvents else { return count }
    events.append(KeyEvent(.hash, "hexpired", key))
    if shards[shard].keys.marks(of: key, now: 0) == nil {
      events.append(KeyEvent(.general, "del", key))
    }
    return count
  }

  /// Whether a live copy has suspended the expiry in a shard that this group serves.
  package var suspendsExpiry: Bool {
    maySuspendExpiry && served(in: nil).contains { shards[$0].keys.isExpirySuspended }
  }

  /// The time that writes at `time` compare the deadlines in a shard with.
  @inline(__always)
  func expiryTime(in shard: Int, at time: UInt64) -> UInt64 {
    shards[shard].keys.isExpirySuspended ? 0 : time
  }

  /// - Returns: whether this group serves all of these shards.
  mutating func suspendExpiry(of range: Range<Int>, _ isOn: Bool) -> Bool {
    for shard in served(in: range) { shards[shard].keys.isExpirySuspended = isOn }
    findDeadlines()
    return areServed(range)
  }
}
