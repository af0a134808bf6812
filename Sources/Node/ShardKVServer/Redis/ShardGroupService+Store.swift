import RESP
import RedisCommands
import RedisFront
import ShardKV
import ShardMap
import StoreRequests
import Wire

/// Requests that nodes send for their Redis clients, and `shardkv-cli` in the same form.
extension ShardGroupService {
  /// Admits the request of a Redis client of another node, which considers this group the owner of
  /// `shard`.
  mutating func admit(_ bytes: [UInt8], at shard: ShardID) -> Admission {
    if level.allowsCrossGroupTransactions, TransactionMessage.begins(bytes) { return .taken }
    guard let request = decode(bytes) else { return .reply(Self.unreadable) }
    guard machine.canServe(shard) else {
      return .reply(machine.awaitsData(shard) ? .refused(.notReady) : wrongGroup(shard))
    }
    if case .transact(let transaction) = request,
      let outcome = machine.answerWithoutEntry(to: transaction)
    {
      // This answer contains the keys of all conditions.
      if case .answer(.refused) = outcome, spansGroups(request) { return .taken }
      return .reply(reply(outcome, at: shard))
    }
    if !level.allowsLargeValues,
      request.needsHigherLimits || bytes.count > FrameLimits.contentBytesMax(at: level) - (1 << 20)
    {
      return .reply(.refused(Self.needsHigherLimits))
    }
    if case .transact(let native) = request,
      let problem = native.transaction.size.problem(settings.redis.sizes)
    {
      return .reply(.refused(.invalid(Reason(problem))))
    }
    // The other node passes the redirection on to its client, as this node would.
    guard level == .newest || request.level <= level else {
      // Nodes of level 4 take a refusal of SWAPDB for a missing feature, and ask again forever.
      if case .keyspace(let question) = request, case .database(_, .swap) = question.topic {
        return .reply(.redis(StoreResult.scripts(.error(CommandError.needsUpgrade.text)).encoded()))
      }
      let text = String(decoding: CommandError.needsUpgrade.text, as: UTF8.self)
      return .reply(.refused(.invalid(Reason(text, .upgradeNeeded))))
    }
    if case .restore(let keys) = request, keys.shard(in: identity.layout) != shard {
      return .reply(.refused(.invalid("not all of these keys are in shard \(shard)")))
    }
    if spansGroups(request) { return .taken }
    if findsNothing(request) { return .read }
    if mustTry(request) || request.asksForSupply { return .taken }
    return request.isWrite ? .propose(request.entry(level), grows: request.growsData) : .read
  }

  /// Reads a request of another node; `nil`: it is invalid. The node asks several times about the
  /// same request, which may have some megabytes.
  mutating func decode(_ bytes: [UInt8]) -> StoreRequest? {
    if let latest = orders.decoded, latest.bytes == bytes { return latest.request }
    guard let request = try? StoreRequest(encoded: bytes) else { return nil }
    orders.decoded = (bytes, request)
    return request
  }

  mutating func decode(_ body: Request.Body) -> StoreRequest? {
    if case .redis(_, let bytes) = body { decode(bytes) } else { nil }
  }

  func reply(_ outcome: TransactOutcome, at shard: ShardID) -> Reply.Body {
    switch outcome {
    case .answer(let answer): .redis(StoreResult.transact(answer).encoded())
    case .expired: .refused(.sessionExpired)
    case .wrongGroup: wrongGroup(shard)
    case .notReady: .refused(.notReady)
    }
  }

  static let unreadable = Reply.Body.refused(
    .invalid(Reason("these bytes are not a valid request of a Redis client", .unreadable)))
}

extension StoreResult {
  /// Whether it only says that the answer would be too long.
  var isTooLong: Bool {
    switch self {
    case .keys(nil): true
    case .commands(let outcomes):
      if case .reply(let reply)? = outcomes.first { ReplyBudget.isExcess(reply) } else { false }
    default: false
    }
  }
}

/// Reads of Redis clients, answered from the applied state.
extension ShardGroupService {
  /// Answers a client of this node. Without a proxy, commands on all keys mean the shards of this
  /// node.
  mutating func answer(_ reader: consuming RedisFront.Reader, now: UInt64) {
    switch reader.question {
    case .commands(let commands, let version):
      if let answers = write(commands, version, now: now) {
        redis.answer(reader, written: answers)
      } else {
        answer(reader, .commands(commands), now)
      }
    case .store(let request): answer(reader, request, now)
    case .slots(let command): redis.answer(reader, answer(command, now: now))
    }
  }

  private mutating func answer(
    _ reader: consuming RedisFront.Reader, _ request: StoreRequest, _ now: UInt64
  ) {
    let version = reader.version
    let reading: Reading
    if case .keyspace(let question) = request {
      reading = read(question, inParts: version != nil, now: now)
    } else {
      reading = read(request, version == nil ? .whole : .parts, now: now)
    }
    switch reading {
    case .result(let result): redis.answer(reader, result)
    case .long(let answer):
      orders.longAnswers.begin(answer, for: reader.requester, version ?? .two)
      redis.putBack(reader)
    }
  }

  /// The answers as a client gets them; `nil`: ask for the ``result(of:now:bytesMax:)``.
  private mutating func write(
    _ commands: KeyedCommands, _ version: RESPVersion, now: UInt64
  ) -> [UInt8]? {
    var counts = KeyCounts()
    // Before the call, because the machine would be copied for the time in which they are found.
    let (room, spansShards) = (orders.answerRoom, level.allowsMultiShardCommands)
    let bytesMax =
      commands.count == 1 ? LongAnswers.shortBytesMax : MachineLimits.sharedReplyBytesMax
    let answers = machine.write(
      commands, version, room: room, bytesMax: bytesMax, now: now, spansShards: spansShards, &counts
    )
    guard let answers else { return nil }
    traffic?.countReads(commands, sizes: answers.sizes)
    if machine.recordsUse { noteUse(of: commands) }
    redis.count(counts)
    orders.noteAnswer(answers.bytes.count)
    return answers.bytes
  }

  /// The result of a request that only reads, at the time `now` of the replicated clock.
  /// - Parameter bytesMax: a limit for the answer that is lower than that of the state machine.
  mutating func result(of request: StoreRequest, now: UInt64, bytesMax: Int) -> StoreResult {
    switch request {
    case .commands(let commands):
      var counts = KeyCounts()
      var outcomes = machine.answer(
        commands, now: now, spansShards: level.allowsMultiShardCommands, bytesMax: bytesMax, &counts
      )
      // A blocking command that finds something after all has taken it from a copy of the state.
      if commands.isWrite, !Self.areEmpty(outcomes) {
        outcomes = outcomes.map { _ in .later }
      }
      traffic?.countReads(commands, outcomes)
      noteUse(of: commands)
      redis.count(counts)
      return .commands(outcomes)
    case .transaction(let transaction):
      var counts = KeyCounts()
      let outcome = machine.answer(
        transaction, now: now, spansShards: level.allowsMultiShardCommands, bytesMax: bytesMax,
        &counts)
      noteUse(of: transaction.commands)
      redis.count(counts)
      return .transaction(outcome)
    case .versions(let watched):
      return machine.versions(of: watched, now: now).map { .versions($0) } ?? .elsewhere
    case .keyspace(let question):
      guard machine.areServed(question.shards) else { return .elsewhere }
      return answer(question, now: now, bytesMax: bytesMax)
    case .values(let keys):
      return machine.values(of: keys, now: now, bytesMax: bytesMax).map { .values($0) }
        ?? .elsewhere
    // These are answered earlier.
    case .backup: return .backup(.lost)
    case .restore, .transact: return .elsewhere
    }
  }

  mutating func answer(_ question: KeyspaceQuestion, now: UInt64, bytesMax: Int) -> StoreResult {
    let shards = question.shards
    let bytesMax = min(bytesMax, settings.redis.keysBytesMax)
    switch question.topic {
    case .count: return .count(machine.keyCount(in: shards))
    case .matching(let pattern):
      return .keys(
        machine.keys(
          matching: GlobPattern(pattern), in: shards, now: now, bytesMax: bytesMax))
    case .scanFrom(let cursor, let looks, let pattern):
      guard let place = place(of: cursor) else { return .cursorLost }
      let (found, next) = scan(from: place, shards, looks, pattern, now: now)
      return .scannedFrom(
        found, next: next.flatMap { self.cursor(of: $0, before: shards.upperBound) })
    case .scan(let after, let looks, let pattern):
      let place = ShardGroupMachine.ScanPlace(shard: shards.lowerBound, after: after)
      let (found, next) = scan(from: place, shards, looks, pattern, now: now)
      return .scanned(found, next: next)
    case .anyKey:
      let key = machine.randomKey(in: shards, now: now, random: &random)
      return .keys(key.map { [$0] } ?? [])
    case .scripts(let command): return .scripts(answer(command))
    case .database(let number, let question):
      return answer(question, of: number, in: shards, now: now, bytesMax: bytesMax)
    // These are answered earlier.
    case .flush, .raiseRevisions, .notify, .supply: return .elsewhere
    case .restoreTicket:
      guard shards.count == 1 else { return .elsewhere }
      let ticket = machine.restoreTicket(for: ShardID(shards.lowerBound), nonce: random.next())
      return ticket.map { .restore(.ticket($0)) } ?? .elsewhere
    }
  }

  private mutating func answer(
    _ question: KeyspaceQuestion.DatabaseQuestion, of database: Int, in shards: Range<Int>,
    now: UInt64, bytesMax: Int
  ) -> StoreResult {
    switch question {
    case .count: return .count(machine.keyCount(database: database, in: shards))
    case .anyKey:
      let key = machine.randomKey(in: shards, database: database, now: now, random: &random)
      return .keys(key.map { [$0] } ?? [])
    case .matching(let pattern):
      return .keys(
        machine.keys(
          matching: GlobPattern(pattern), in: shards, database: database, now: now,
          bytesMax: bytesMax))
    case .scan(let cursor, let looks, let pattern, let kind):
      guard let place = place(of: cursor) else { return .cursorLost }
      let (found, next) = machine.scan(
        from: place, before: shards.upperBound, looks: looks,
        pattern: pattern.map { GlobPattern($0) }, database: database,
        kind: kind.map { String(decoding: $0, as: UTF8.self) }, now: now)
      return .scannedFrom(
        found, next: next.flatMap { self.cursor(of: $0, before: shards.upperBound) })
    case .flush, .swap: return .elsewhere
    }
  }

  /// The answer to a command on slots, which only exists in clusters.
  private func answer(_ command: KeyspaceCommand, now: UInt64) -> RESPReply {
    let most = Int64(settings.redis.scanLooksMax)
    return switch command {
    case .countInSlot(let slot): .integer(Int64(machine.keyCount(slot: slot)))
    case .inSlot(let slot, let limit):
      .array(machine.keys(slot: slot, max: Int(min(limit, most)), now: now).map { .bulk($0) })
    case .statistics(let query): query.reply(machine.slotFigures())
    case .matching, .scan, .count, .anyKey, .flush, .swap, .scripts, .functionCounts, .notify:
      .error("ERR this command concerns all keys")
    }
  }

  // SCAN. The node that serves a shard creates the cursors that continue there.

  /// Where a cursor continues; `nil` if its key is neither remembered nor found. A shard that is
  /// not served here has no keys to search, and is skipped.
  private func place(of cursor: UInt64) -> ShardGroupMachine.ScanPlace? {
    let shard = ScanCursors.shard(of: cursor)
    var place = ShardGroupMachine.ScanPlace(shard: shard)
    if ScanCursors.isBeginning(cursor) || !machine.areServed(shard..<shard + 1) { return place }
    let key =
      reading.cursors.key(of: cursor)
      ?? machine.key(behind: place, looks: ScanCursors.searchMax) {
        ScanCursors.cursor(shard: shard, key: $0) == cursor
      }
    guard let key else { return nil }
    place.after = key
    place.isIncluded = true
    return place
  }

  private func scan(
    from place: ShardGroupMachine.ScanPlace, _ shards: Range<Int>, _ looks: Int,
    _ pattern: [UInt8]?, now: UInt64
  ) -> (keys: [[UInt8]], next: ShardGroupMachine.ScanPlace?) {
    machine.scan(
      from: place, before: shards.upperBound, looks: looks,
      pattern: pattern.map { GlobPattern($0) }, now: now)
  }

  /// The cursor that continues after this place, in a shard before `end`; `nil` if there is none.
  private mutating func cursor(of place: ShardGroupMachine.ScanPlace, before end: Int) -> UInt64? {
    guard let key = machine.key(behind: place) else {
      return place.shard + 1 < end ? ScanCursors.beginning(of: place.shard + 1) : nil
    }
    let cursor = ScanCursors.cursor(shard: place.shard, key: key)
    reading.cursors.remember(key, of: cursor)
    return cursor
  }
}
