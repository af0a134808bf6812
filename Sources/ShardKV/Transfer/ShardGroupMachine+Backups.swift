import KVKeyspace
import KVRedisCommands
import KVSavedShards
import KVShardMap

extension ShardGroupMachine {
  /// The present state of a shard; `nil` if this group does not serve it.
  package func hold(_ shard: ShardID) -> HeldShard? {
    canServe(shard) ? HeldShard(shards[shard.index].keys, clock: clock) : nil
  }
}

extension ShardGroupMachine {
  /// Looks at up to 4,096 keys; `nil`: this group does not serve the shard.
  /// - Parameter now: milliseconds since 1970.
  package func unchangedKeys(_ request: UnchangedKeys.Request, in shard: ShardID, now: UInt64)
    -> UnchangedKeys?
  {
    guard canServe(shard) else { return nil }
    var found = UnchangedKeys(changes: shards[shard.index].keys.changes)
    var looksLeft = 4_096
    // What expires soon may already have expired by the clock of the leader that was read.
    let soon = now + 10_000
    _ = visit(shard.index, database: request.isOfDatabaseZero ? 0 : nil, after: request.after) {
      element in
      if request.through?.lexicographicallyPrecedes(element.key) == true { return false }
      guard element.key.starts(with: request.prefix) else {
        return element.key.lexicographicallyPrecedes(request.prefix)
      }
      let (marks, value) = (element.marks, element.value)
      if marks.modified <= request.since, marks.isAlive(at: soon),
        marks.kind != .hash || CollectionValue.firstDeadline(ofHash: value) >= soon,
        !element.key.elementsEqual(DatabaseNames.liveCopy)
      {
        let length = marks.kind == .string ? value.count : CollectionValue.count(value)
        found.hashes.append(UnchangedKeys.hash(element.key, marks.kind, length: length))
      }
      looksLeft -= 1
      if looksLeft == 0 { found.next = Array(element.key) }
      return looksLeft > 0
    }
    return found
  }
}
