import KVBasics
import KVKeyspace
import KVRESP
import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVStoreRequests

/// Decides which group a ``KeyspaceSweep`` asks next, and what the answers mean for it.
struct SweepPlanner: Sendable {
  let topology: Topology
  let routing: RedisSettings.Routing
  let level: FeatureLevel
  /// See ``SessionServer/knowsLevel``.
  let knowsLevel: Bool
  let scanLooksMax: Int
  /// The keyspace notifications that a result has put in force. This replica may not have applied
  /// them yet.
  var notifications: (letters: KeyNotifications, version: SharedVersion?)?

  /// The state before the first request of a command.
  func begin(_ command: KeyspaceCommand, database: Int) -> KeyspaceSweep {
    var sweep = KeyspaceSweep(command, database: database, topology.layout)
    guard routing == .proxy else { return sweep }
    sweep.sharedWrite = SharedWrite(command, shardCount: topology.layout.shardCount)
    if command.needsAnyGroup, topology.hasOwner(besides: topology.health.failed) {
      sweep.answered = topology.health.failed
    }
    return sweep
  }

  /// The command's state if the group that it asks now is left out; `nil`: it needs that group.
  func skippingGroup(_ pipeline: Pipeline) -> KeyspaceSweep? {
    guard routing == .proxy, case .keyspace(let command, _)? = pipeline.tail,
      command.needsAnyGroup, var sweep = pipeline.sweep, let asked = sweep.question.take()
    else { return nil }
    sweep.answered.insert(topology.configuration.owner(of: ShardID(asked.shards.lowerBound)))
    return !sweep.replies.isEmpty || topology.hasOwner(besides: sweep.answered) ? sweep : nil
  }

  /// The next request, for the group that owns the shard `sweep.next`; `nil` at the end.
  func question(for command: KeyspaceCommand, _ sweep: inout KeyspaceSweep, _ cursors: ScanCursors)
    -> KeyspaceQuestion?
  {
    if knowsLevel, !level.versionsSharedState { sweep.sharedWrite = nil }
    if let write = sweep.sharedWrite { return write.request }
    if routing == .redirect, command.changesSharedState,
      !topology.configuration.shards.contains(where: { $0.owner == topology.ownGroup })
    {
      // Clients also send these to masters without slots, which have no shard to wait for.
      return topic(of: command, sweep, cursors).map {
        .init(topic: $0, shards: sweep.end..<sweep.end)
      }
    }
    var end = sweep.end
    if routing == .proxy || command.needsWholeShards {
      func owner(_ shard: Int) -> GroupID { topology.configuration.owner(of: ShardID(shard)) }
      func isConcerned(_ shard: Int) -> Bool {
        guard routing == .proxy else { return owner(shard) == topology.ownGroup }
        return owner(shard) != .none && !sweep.answered.contains(owner(shard))
      }
      while sweep.next < sweep.end, !isConcerned(sweep.next) { sweep.next += 1 }
      end = sweep.next
      while end < sweep.end, owner(end) == owner(sweep.next) { end += 1 }
    }
    guard sweep.next < end, let topic = topic(of: command, sweep, cursors) else { return nil }
    if case .flushEverywhere = topic { end = sweep.end }
    return KeyspaceQuestion(topic: topic, shards: sweep.next..<end)
  }

  private func topic(of command: KeyspaceCommand, _ sweep: KeyspaceSweep, _ cursors: ScanCursors)
    -> KeyspaceQuestion.Topic?
  {
    switch command {
    case .matching(let pattern):
      if let cursor = sweep.cursor {
        topic(of: ScanOptions(cursor: cursor, pattern: pattern, count: .max), sweep, cursors)
      } else {
        asksOfDatabase(sweep) ? .database(sweep.database, .matching(pattern)) : .matching(pattern)
      }
    case .scan(let options): topic(of: options, sweep, cursors)
    case .count: asksOfDatabase(sweep) ? .database(sweep.database, .count) : .count
    case .anyKey: asksOfDatabase(sweep) ? .database(sweep.database, .anyKey) : .anyKey
    case .flush(let isAll)
    where sweep.mayBeAtomic && routing == .proxy
      && level.allowsAtomicFlushes:
      .flushEverywhere(database: isAll ? nil : sweep.database)
    case .flush(let isAll):
      !isAll && asksOfDatabase(sweep) ? .database(sweep.database, .flush) : .flush
    case .swap(let one, let other): .database(one, .swap(with: other))
    case .scripts(let command): .scripts(command)
    case .functionCounts: .scripts(.libraries(matching: nil, withCode: false))
    case .notify(let letters): .notify(letters.text)
    case .countInSlot, .inSlot, .statistics: nil
    }
  }

  /// Only database 0 can have keys below level 4.
  private func asksOfDatabase(_ sweep: KeyspaceSweep) -> Bool {
    sweep.database != 0 || sweep.form == .newest && level.allowsDatabases
  }

  /// Takes the result of a sweep's question.
  /// - Returns: the answer, if it is known before all shards are done.
  mutating func take(
    _ result: StoreResult, into sweep: inout KeyspaceSweep, of command: KeyspaceCommand,
    _ cursors: inout ScanCursors
  ) -> RESPReply? {
    guard case .matching = command else { return fold(result, into: &sweep, of: command, &cursors) }
    return foldKeys(result, into: &sweep, &cursors)
  }

  /// Takes a result for KEYS.
  /// - Returns: an error that ends the command.
  private func foldKeys(
    _ result: StoreResult, into sweep: inout KeyspaceSweep, _ cursors: inout ScanCursors
  ) -> RESPReply? {
    guard let asked = sweep.question.take() else { return .null }
    let (keys, next): ([[UInt8]], UInt64?)
    switch result {
    case .keys(nil): (keys, next) = ([], ScanCursors.beginning(of: asked.shards.lowerBound))
    case .keys(let found?): (keys, next) = (found, nil)
    case .scannedFrom(let found, let cursor): (keys, next) = (found, cursor)
    case .scanned(let found, let place):
      (keys, next) = (found, place.map { Self.cursor(behind: $0, &cursors) })
    case .cursorLost: return .error("TRYAGAIN the keys have changed their leader during the search")
    default: (keys, next) = ([], nil)
    }
    if let next { sweep.cursor = next }
    sweep.next = next.map { ScanCursors.shard(of: $0) } ?? asked.shards.upperBound
    if sweep.add(keys) { return nil }
    return .error("ERR the names of all keys exceed \(Limits.commandBytesMax) bytes: use SCAN")
  }

  /// Takes a result for another command.
  /// - Returns: the answer, if it is known before all shards are done.
  private mutating func fold(
    _ result: StoreResult, into sweep: inout KeyspaceSweep, of command: KeyspaceCommand,
    _ cursors: inout ScanCursors
  ) -> RESPReply? {
    guard let asked = sweep.question else { return .null }
    sweep.question = nil
    if sweep.sharedWrite != nil {
      let reply = sweep.sharedWrite?.take(result)
      if let new = sweep.sharedWrite?.notifications, let letters = KeyNotifications(new.letters) {
        notifications = (letters, new.version)
      }
      return reply
    }
    sweep.next = asked.shards.upperBound
    if case .flush = command, case .count(let left) = result, left > 0 {
      sweep.next = asked.shards.lowerBound
      return nil
    }
    switch result {
    case .count(let count): sweep.count += count
    case .keys(let keys): if let key = keys?.first { return .bulk(key) }
    case .scannedFrom(let keys, let next): return scanned(keys, next, sweep, command)
    case .scanned(let keys, let next):
      return scanned(keys, next.map { Self.cursor(behind: $0, &cursors) }, sweep, command)
    case .cursorLost: return .error("ERR \(ScanCursors.lost)")
    case .scripts(let reply):
      // Only some groups may have the library, for example after a deletion that has failed.
      if reply.isError, reply != .error(CommandError.noSuchLibrary.text) { return reply }
      sweep.replies.append(reply)
      // FUNCTION LOAD would fail at a group that is asked again for its later shards.
      sweep.answered.insert(topology.configuration.owner(of: ShardID(asked.shards.lowerBound)))
    case .commands, .multiExec, .nativeTransaction, .versions, .values, .ok, .elsewhere,
      .backup, .unchanged, .restore, .longAnswer, .prepared, .outcome, .observed, .changes, .census,
      .shared:
      break
    }
    if sweep.next >= sweep.end, case .notify(let letters) = command {
      notifications = (letters, nil)
    }
    return nil
  }

  // SCAN. The node that serves a shard creates the cursors that continue there and understands
  // them; a proxy passes them on.

  /// The request for the group that has the next shard.
  private func topic(of options: ScanOptions, _ sweep: KeyspaceSweep, _ cursors: ScanCursors)
    -> KeyspaceQuestion.Topic
  {
    let looks = Int(min(options.count, Int64(scanLooksMax)))
    // Shards without an owner were skipped.
    let cursor =
      ScanCursors.shard(of: options.cursor) == sweep.next
      ? options.cursor : ScanCursors.beginning(of: sweep.next)
    if asksOfDatabase(sweep) {
      return .database(
        sweep.database,
        .scan(
          cursor: cursor, looks: looks, pattern: options.pattern,
          kind: options.type.map { Array($0.utf8) }))
    }
    guard sweep.form == .withoutCursors else {
      return .scanFrom(cursor: cursor, looks: looks, pattern: options.pattern)
    }
    return .scan(
      after: cursors.key(of: cursor).flatMap(ScanCursors.below), looks: looks,
      pattern: options.pattern)
  }

  /// The cursor that continues after a place from a leader of the released version. Only this node
  /// knows such a cursor.
  private static func cursor(behind place: ScanPlace, _ cursors: inout ScanCursors) -> UInt64 {
    guard let after = place.after else { return ScanCursors.beginning(of: place.shard) }
    let cursor = cursors.cursor(shard: place.shard, key: after)
    cursors.remember(after + [0], of: cursor)
    return cursor
  }

  /// One group has answered. At its end the next call continues with the next group.
  private func scanned(
    _ found: [[UInt8]], _ next: UInt64?, _ sweep: KeyspaceSweep, _ command: KeyspaceCommand
  ) -> RESPReply {
    let cursor = next ?? (sweep.next < sweep.end ? ScanCursors.beginning(of: sweep.next) : 0)
    var isShown = true
    // A leader without databases has only strings.
    if case .scan(let options) = command, !asksOfDatabase(sweep) {
      isShown = options.type.map { $0 == "string" } ?? true
    }
    return .array([.bulk("\(cursor)"), .array(isShown ? found.map { .bulk($0) } : [])])
  }
}
