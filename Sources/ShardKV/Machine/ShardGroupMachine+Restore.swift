import EtcdMessages
import RedisCommands
import Sessions
import ShardMap

/// A client restores a backup with entries that it numbers in a session of their shard. So each is
/// applied once, however often it is sent and wherever the shard moves.
extension ShardGroupMachine {
  /// `nil` if this group does not serve the shard. `nonce` is random.
  package func restoreTicket(for shard: ShardID, nonce: UInt64) -> RestoreTicket? {
    guard let session = issueSession(shard: shard, nonce: nonce) else { return nil }
    let keys = shards[shard.index].keys
    let count: Int = keys.map.count + Namespace.names(in: keys.runs).count
    return RestoreTicket(session: session, changes: keys.changes, keys: count)
  }

  mutating func restore(_ keys: RestoredKeys) -> RestoreAnswer {
    guard let shard = keys.shard(in: layout), canServe(shard) else { return .elsewhere }
    switch shards[shard.index].sessions.admit(keys.id, clock: clock) {
    case .expired: return .expired
    case .repeated(let code): return .done(RestoreCounts(code: code))
    case .new: break
    }
    var counts = RestoreCounts(stored: 0, expired: 0)
    let now: UInt64 = expiryTime(in: shard.index, at: clock)
    keys.entry.withUnsafeBytes { bytes in
      for item in keys.items {
        if item.kind == .namespace, let name = NamespaceName(key: bytes[item.key]) {
          let isStored: Bool = shards[shard.index].keys.restore(
            namespace: name, part: UnsafeRawBufferPointer(rebasing: bytes[item.value]),
            before: item.before, isReplacing: keys.last > 0, clock: clock, bugs: bugs)
          if isStored { counts.stored += 1 }
          continue
        }
        if let before = item.before {
          shards[shard.index].keys.restore(
            more: UnsafeRawBufferPointer(rebasing: bytes[item.value]),
            of: UnsafeRawBufferPointer(rebasing: bytes[item.key]), item.kind,
            version: item.version, before: before, now: now, rules: rules)
          continue
        }
        let restored = shards[shard.index].keys.restore(
          UnsafeRawBufferPointer(rebasing: bytes[item.key]),
          UnsafeRawBufferPointer(rebasing: bytes[item.value]), version: item.version,
          deadline: item.deadline, kind: item.kind, replacing: keys.last, now: now)
        switch restored {
        case .stored:
          counts.stored += 1
          if listsEvents { events.append(KeyEvent(.general, "restore", Array(bytes[item.key]))) }
        case .expired: counts.expired += 1
        case .kept: break
        }
      }
    }
    noteDeadline(shard.index)
    shards[shard.index].sessions.record(keys.id, answer: counts.code, clock: clock)
    return .done(counts)
  }
}
