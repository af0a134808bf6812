import KVBasics
import KVKeyspace
import KVRESP
import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVStoreRequests

/// The progress of a command on all keys. If it concerns the whole cluster, it goes through the
/// shards in order, and asks for neighbouring shards of one group together. So a shard that moves
/// in the meantime is neither skipped nor read twice.
struct KeyspaceSweep: Sendable {
  /// All shards before this one are done.
  var next: Int
  /// The first shard that is not included.
  let end: Int
  /// The present request.
  var question: KeyspaceQuestion?
  var count = 0
  /// The keys that KEYS has found, as the client gets them, and their size in bytes.
  private var written: (pages: [[UInt8]], bytes: Int) = ([], 0)
  /// Where KEYS continues as a scan, because one answer of a group was too long; `nil`: none was.
  var cursor: UInt64?
  /// The answers of the groups to a command about scripts.
  var replies: [RESPReply] = []
  /// Whether a group may have changed something for the command.
  private(set) var hasEffect = false
  /// The groups that have answered a command which concerns groups, and not their shards.
  var answered: Set<GroupID> = []
  /// How the leader is asked. Those of released versions know neither databases nor, before that,
  /// cursors of other nodes.
  enum Form: Sendable {
    case newest, withoutDatabases, withoutCursors
  }

  var form = Form.newest
  /// Whether a flush may be one transaction. Groups below feature level 6 refuse that.
  var mayBeAtomic = true
  /// `nil`: the command changes no shared state, or each group executes it by itself.
  var sharedWrite: SharedWrite?
  /// The database that the client has selected.
  let database: Int

  init(_ command: KeyspaceCommand, database: Int, _ layout: ShardLayout) {
    self.database = database
    next = if case .scan(let options) = command { ScanCursors.shard(of: options.cursor) } else { 0 }
    end = layout.shardCount
  }

  /// Notes whether a group has done something. One that serves only some of the shards has flushed
  /// those.
  mutating func noteEffect(of command: KeyspaceCommand, _ result: StoreResult) {
    if case .scripts(.error) = result { return }
    if case .shared? = question?.topic { return }
    let hasKilled = command == .scripts(.kill) && result == .scripts(.integer(1))
    if command.isWrite || hasKilled { hasEffect = true }
  }

  /// Adds keys to the answer of KEYS.
  /// - Returns: `false` if it is too long now.
  mutating func add(_ keys: [[UInt8]]) -> Bool {
    var writer = ReplyWriter()
    for key in keys { writer.bulk(key) }
    count += keys.count
    written.pages.append(writer.bytes)
    written.bytes += writer.bytes.count
    return written.bytes <= Limits.commandBytesMax
  }

  /// The answer of KEYS when all shards are done, which is the same in both versions.
  var foundKeys: [UInt8] {
    var writer = ReplyWriter()
    writer.bytes.reserveCapacity(written.bytes + 32)
    writer.array(count: count)
    for page in written.pages { writer.bytes += page }
    return writer.bytes
  }

  /// The answer of other commands when all shards are done.
  func answer(to command: KeyspaceCommand) -> RESPReply {
    switch command {
    case .count: .integer(Int64(count))
    case .flush, .notify: .ok
    case .swap: replies.first ?? .null
    case .scan: .array([.bulk("0"), .array([])])
    case .matching, .anyKey, .countInSlot, .inSlot, .statistics: .null
    case .scripts(.load), .scripts(.text), .scripts(.all), .scripts(.loadLibrary),
      .scripts(.libraries), .scripts(.dumpLibraries),
      .scripts(.restoreLibraries):
      replies.first ?? .null
    case .scripts(.deleteLibrary): replies.contains(.ok) ? .ok : replies.first ?? .null
    case .functionCounts: Self.functionCounts(replies.first)
    case .scripts(.exists(let digests)): .array(digests.indices.map(isKnown))
    case .scripts(.flush): .ok
    case .scripts(.kill):
      replies.contains(.integer(1))
        ? .ok : .error("NOTBUSY No scripts in execution right now.")
    }
  }

  /// - Parameter libraries: the answer to FUNCTION LIST.
  private static func functionCounts(_ libraries: RESPReply?) -> RESPReply {
    var (count, functions) = (0, 0)
    if case .array(let all)? = libraries {
      count = all.count
      for case .map(let fields) in all {
        for field in fields where field.key == .bulk("functions") {
          if case .array(let list) = field.value { functions += list.count }
        }
      }
    }
    let engine = RESPReply.map([
      .init(.bulk("libraries_count"), .integer(Int64(count))),
      .init(.bulk("functions_count"), .integer(Int64(functions))),
    ])
    return .map([
      .init(.bulk("running_script"), .null),
      .init(.bulk("engines"), .map([.init(.bulk("LUA"), engine)])),
    ])
  }

  /// A script that one group knows works in all of them: the others ask for it.
  private func isKnown(_ place: Int) -> RESPReply {
    let isKnown = replies.contains { reply in
      guard case .array(let elements) = reply, elements.indices.contains(place) else {
        return false
      }
      return elements[place] == .integer(1)
    }
    return .integer(isKnown ? 1 : 0)
  }
}

extension KeyspaceCommand {
  /// Whether a group carries this out only if it serves all shards that it is asked about.
  var needsWholeShards: Bool { self == .flush(isAll: false) }
}

extension RedisPort {
  /// The state before the first request of a command.
  func beginSweep(_ command: KeyspaceCommand, database: Int) -> KeyspaceSweep {
    var sweep = KeyspaceSweep(command, database: database, layout)
    if settings.routing == .proxy {
      sweep.sharedWrite = SharedWrite(command, shardCount: layout.shardCount)
      sweep.answered = skippedGroups(for: command)
    }
    return sweep
  }

  /// The next request, for the group that owns the shard `sweep.next`; `nil` at the end.
  func question(for command: KeyspaceCommand, _ sweep: inout KeyspaceSweep) -> KeyspaceQuestion? {
    if server.knowsLevel, !server.replica.level.versionsSharedState { sweep.sharedWrite = nil }
    if let write = sweep.sharedWrite { return write.request }
    if settings.routing == .redirect, command.changesSharedState,
      !configuration.shards.contains(where: { $0.owner == ownGroup })
    {
      // Clients also send these to masters without slots, which have no shard to wait for.
      return topic(of: command, sweep).map { .init(topic: $0, shards: sweep.end..<sweep.end) }
    }
    var end = sweep.end
    if settings.routing == .proxy || command.needsWholeShards {
      func owner(_ shard: Int) -> GroupID { configuration.owner(of: ShardID(shard)) }
      func isConcerned(_ shard: Int) -> Bool {
        guard settings.routing == .proxy else { return owner(shard) == ownGroup }
        return owner(shard) != .none && !sweep.answered.contains(owner(shard))
      }
      while sweep.next < sweep.end, !isConcerned(sweep.next) { sweep.next += 1 }
      end = sweep.next
      while end < sweep.end, owner(end) == owner(sweep.next) { end += 1 }
    }
    guard sweep.next < end, let topic = topic(of: command, sweep) else { return nil }
    if case .flushEverywhere = topic { end = sweep.end }
    return KeyspaceQuestion(topic: topic, shards: sweep.next..<end)
  }

  private func topic(of command: KeyspaceCommand, _ sweep: KeyspaceSweep)
    -> KeyspaceQuestion.Topic?
  {
    switch command {
    case .matching(let pattern):
      if let cursor = sweep.cursor {
        topic(of: ScanOptions(cursor: cursor, pattern: pattern, count: .max), sweep)
      } else {
        asksOfDatabase(sweep) ? .database(sweep.database, .matching(pattern)) : .matching(pattern)
      }
    case .scan(let options): topic(of: options, sweep)
    case .count: asksOfDatabase(sweep) ? .database(sweep.database, .count) : .count
    case .anyKey: asksOfDatabase(sweep) ? .database(sweep.database, .anyKey) : .anyKey
    case .flush(let isAll)
    where sweep.mayBeAtomic && settings.routing == .proxy
      && server.replica.level.allowsAtomicFlushes:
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
    sweep.database != 0 || sweep.form == .newest && server.replica.level.allowsDatabases
  }

  /// Takes a result, and answers the client when no more requests are needed.
  mutating func continueSweep(
    with result: StoreResult, of command: KeyspaceCommand, for client: RedisClient
  ) {
    guard var sweep = client.pipeline.sweep.take() else { return }
    let answer =
      if case .matching = command {
        foldKeys(result, into: &sweep)
      } else {
        fold(result, into: &sweep, of: command)
      }
    client.pipeline.sweep = sweep
    if let answer {
      finishTail(answer, of: client)
    } else if sweep.next >= sweep.end {
      finishSweep(sweep, of: command, for: client)
    }
  }

  /// Answers the client when all shards are done.
  mutating func finishSweep(
    _ sweep: KeyspaceSweep, of command: KeyspaceCommand, for client: RedisClient
  ) {
    guard case .matching = command else { return finishTail(sweep.answer(to: command), of: client) }
    finishTail(client.pipeline.nextVersion == nil ? [] : sweep.foundKeys, of: client)
  }

  /// Takes a result for KEYS.
  /// - Returns: an error that ends the command.
  private mutating func foldKeys(
    _ result: StoreResult, into sweep: inout KeyspaceSweep
  ) -> RESPReply? {
    guard let asked = sweep.question.take() else { return .null }
    let (keys, next): ([[UInt8]], UInt64?)
    switch result {
    case .keys(nil): (keys, next) = ([], ScanCursors.beginning(of: asked.shards.lowerBound))
    case .keys(let found?): (keys, next) = (found, nil)
    case .scannedFrom(let found, let cursor): (keys, next) = (found, cursor)
    case .scanned(let found, let place): (keys, next) = (found, place.map { cursor(behind: $0) })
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
    _ result: StoreResult, into sweep: inout KeyspaceSweep, of command: KeyspaceCommand
  ) -> RESPReply? {
    guard let asked = sweep.question else { return .null }
    sweep.question = nil
    if sweep.sharedWrite != nil {
      let reply = sweep.sharedWrite?.take(result)
      // This replica may not have applied them yet.
      if let new = sweep.sharedWrite?.notifications, let letters = KeyNotifications(new.letters) {
        learn(letters, version: new.version)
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
      return scanned(keys, next.map { cursor(behind: $0) }, sweep, command)
    case .cursorLost: return .error("ERR \(ScanCursors.lost)")
    case .scripts(let reply):
      // Only some groups may have the library, for example after a deletion that has failed.
      if reply.isError, reply != .error(CommandError.noSuchLibrary.text) { return reply }
      sweep.replies.append(reply)
      // FUNCTION LOAD would fail at a group that is asked again for its later shards.
      sweep.answered.insert(configuration.owner(of: ShardID(asked.shards.lowerBound)))
    case .commands, .multiExec, .nativeTransaction, .versions, .values, .ok, .elsewhere,
      .backup, .unchanged, .restore, .longAnswer, .prepared, .outcome, .observed, .changes, .census,
      .shared:
      break
    }
    // This replica may not have applied it yet.
    if sweep.next >= sweep.end, case .notify(let letters) = command { learn(letters) }
    return nil
  }

  // SCAN. The node that serves a shard creates the cursors that continue there and understands
  // them; a proxy passes them on.

  /// The request for the group that has the next shard.
  private func topic(of options: ScanOptions, _ sweep: KeyspaceSweep) -> KeyspaceQuestion.Topic {
    let looks = Int(min(options.count, Int64(settings.scanLooksMax)))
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
  private mutating func cursor(behind place: ScanPlace) -> UInt64 {
    guard let after = place.after else { return ScanCursors.beginning(of: place.shard) }
    let cursor = cursors.cursor(shard: place.shard, key: after)
    cursors.remember(after + [0], of: cursor)
    return cursor
  }

  /// The leader does not understand the question.
  /// - Returns: whether the next request will have the form of a released version.
  func asksAsReleased(_ client: RedisClient) -> Bool {
    if case .shared? = client.pipeline.sweep?.question?.topic {
      guard client.pipeline.sweep?.hasEffect == false else { return false }
      client.pipeline.sweep?.question = nil
      client.pipeline.sweep?.sharedWrite = nil
      client.pipeline.phase = .new
      return true
    }
    if case .flushEverywhere? = client.pipeline.sweep?.question?.topic {
      client.pipeline.sweep?.question = nil
      client.pipeline.sweep?.mayBeAtomic = false
      client.pipeline.phase = .new
      return true
    }
    let form: KeyspaceSweep.Form
    switch client.pipeline.sweep?.question?.topic {
    case .scanFrom?: form = .withoutCursors
    case .database(0, let question)? where question != .flush: form = .withoutDatabases
    default: return false
    }
    // Otherwise the leader refuses something that has no other form.
    guard client.pipeline.sweep?.form != form else { return false }
    client.pipeline.sweep?.question = nil
    client.pipeline.sweep?.form = form
    client.pipeline.phase = .new
    return true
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
