import KVEtcdMessages
import KVKeyspace
import KVNamespaces
import KVRedisCommands
import KVSessions
import KVShardCommands
import KVShardMap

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

  /// What a served shard has counted for the restore with this id.
  package func restoreTally(_ id: UInt64, in shard: ShardID) -> RestoreTally {
    shards[shard.index].keys.restoreRecord(id)?.tally ?? RestoreTally()
  }

  mutating func restore(_ keys: RestoredKeys) -> RestoreAnswer {
    guard let shard = keys.shard(in: layout), canServe(shard) else { return .elsewhere }
    switch shards[shard.index].sessions.admit(keys.id, clock: clock) {
    case .expired: return .expired
    case .repeated(let code): return .done(RestoreCounts(code: code))
    case .new: break
    }
    let counts = keys.tracking.map { restore(keys, $0) } ?? restoreUntracked(keys, in: shard)
    noteDeadline(shard.index)
    shards[shard.index].sessions.record(keys.id, answer: counts.code, clock: clock)
    return .done(counts)
  }

  private mutating func restore(_ keys: RestoredKeys, _ tracking: RestoredKeys.Tracking)
    -> RestoreCounts
  {
    var counts = RestoreCounts(stored: 0, expired: 0)
    let (shard, row) = (tracking.shard.index, RestoreRecord.row(tracking.id))
    if keys.items.isEmpty, tracking.databases == 0 {
      shards[shard].keys.endRestores { found, _ in found == row }
      return counts
    }
    let known = shards[shard].keys.restoreRecord(tracking.id)
    let isOverwriting = tracking.databases & RestoreTally.overwritingFlag != 0
    // After a flush, the rest of an old snapshot must not get among the keys of a newer one.
    if isOverwriting, known == nil, !keys.items.isEmpty { return counts }
    var record = known ?? shards[shard].keys.beginRestore(isOverwriting: isOverwriting)
    keys.entry.withUnsafeBytes { bytes in
      for item in keys.items {
        let key = UnsafeRawBufferPointer(rebasing: bytes[item.key])
        var last = max(keys.last, record.since)
        if record.since > 0, let revision = shards[shard].keys.read(key, now: 0, \.marks.modified),
          shards[shard].keys.isUnwritten(revision, since: record.since)
        {
          last = max(last, revision)
        }
        let part = RestoredPart(
          item: item, key: key,
          value: UnsafeRawBufferPointer(rebasing: bytes[item.value]), last: last,
          now: expiryTime(in: shard, at: clock), clock: clock, rules: rules, bugs: bugs)
        guard let result = shards[shard].keys.restore(part, staged: &record.staged) else {
          continue
        }
        record.tally.keys &+= 1
        if result == .expired { counts.expired += 1 }
        guard result == .stored else { continue }
        counts.stored += 1
        if listsEvents, item.kind != .namespace {
          events.append(KeyEvent(.general, "restore", Array(part.key)))
        }
      }
    }
    record.usedAt = clock
    record.tally.databases |= tracking.databases
    shards[shard].keys.save(record, at: row)
    return counts
  }

  /// The entries of programs below feature level 7, which build collections under their own keys.
  private mutating func restoreUntracked(_ keys: RestoredKeys, in shard: ShardID) -> RestoreCounts {
    var counts = RestoreCounts(stored: 0, expired: 0)
    let now: UInt64 = expiryTime(in: shard.index, at: clock)
    keys.entry.withUnsafeBytes { bytes in
      for item in keys.items {
        if item.kind == .namespace, let name = NamespaceName(key: bytes[item.key]) {
          let isStored: Bool = shards[shard.index].keys.restore(
            namespace: name, part: UnsafeRawBufferPointer(rebasing: bytes[item.value]),
            before: item.before, isReplacing: keys.last > 0, clock: clock, rules: rules, bugs: bugs)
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
    return counts
  }
}
