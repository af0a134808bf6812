import KVBasics
import KVLinks
import KVMigration
import KVPorts
import KVRedisCommands
import KVServices
import KVShardCommands
import KVShardMap
import KVStoreRequests
import KVTransactions
import KVWire
import ShardKV

/// Requests of native clients and other nodes, on their way to the part that serves them.
extension ShardGroupService {
  package mutating func admitAnywhere(_ request: ServiceRequest, _ context: LocalContext)
    -> Admission?
  {
    switch request {
    case .native(.staleGet(let key)): return .reply(staleRead(key, age: context.age))
    case .native(.shardData(let shard, let left, let cursor)):
      if context.mayWait, level.allowsShardCopies, left > machine.configuration.number {
        isHurried = true
        migration.hurry(to: left)
        return .wait(.configuration(left))
      }
      return .reply(chunk(of: shard, left: left, cursor))
    case .peer(.answerPart(let part), _, _):
      return .reply(
        outgoingStreams.part(part, &answerBudget, now: now.monotonic).map { .redis($0) }
          ?? .refused(.invalid("this node does not have this part of a long answer")))
    case .peer(.message(let message), _, _):
      if case .used(let keys) = message { machine.noteUse(of: keys, isReported: true) }
      if case .lacksMemory(let bytes, let data) = message, isLeading {
        shortage.note(bytes, data: data, now: now.monotonic)
      }
      return .reply(.redis(redis.execute(message).encoded()))
    case .peer(.store(.backup(let question)), let shard, _):
      if let answer = continueBackup(question, of: shard) { return .reply(answer) }
      if !context.hasLeader, question.takesOlder {
        return .reply(beginBackup(question, of: shard, applied: context.applied, isOlder: true))
      }
    case .peer(.cut(let request), _, _) where !request.needsLeader:
      return .reply(.redis(answer(request, applied: context.applied).encoded()))
    default: break
    }
    // A group that has left and stops has no next leader, for which the client could wait.
    return context.isHeld ? redirection(of: request).map { .reply($0) } : nil
  }

  /// The answer if another group owns the shard.
  private mutating func redirection(of request: ServiceRequest) -> Reply.Body? {
    let admission: Admission =
      if case .native(.get(let key)) = request {
        .reply(machine.reply(toReadOf: key))
      } else {
        decide(request, nonce: 0)
      }
    guard case .reply(let answer) = admission, case .refused(.wrongGroup) = answer else {
      return nil
    }
    return answer
  }

  package mutating func admit(
    _ request: ServiceRequest, of requester: Requester, _ context: AdmissionContext,
    _ random: inout SeededGenerator
  ) -> Admission {
    // A shard that was copied in advance arrives within some milliseconds. A client that is told to
    // try again would pause for longer.
    if context.mayWait, level.allowsShardCopies, awaitsData(request) {
      return .wait(.data(request, orScripts: false))
    }
    let admission = decide(request, nonce: random.next())
    switch (admission, request) {
    case (.propose(_, grows: true), _) where context.awaitsMemory: return .wait(.memory)
    case (.taken, .peer(.store(let request), _, _))
    where context.awaitsMemory && (request.growsData || request.needsScriptEngine):
      return .wait(.memory)
    case (.taken, .peer(.transaction(let message), _, _)): take(message, of: requester)
    case (.taken, .peer(.changes(let request), _, _)): take(request, of: requester)
    case (.taken, .peer(.store(let request), _, _)): take(request, of: requester)
    case (.propose, .native(.write)), (.propose, .peer):
      if scripts.isRunning, context.mayWait { return .wait(.data(request, orScripts: true)) }
      guard case .propose(let entry, let grows) = admission,
        context.acceptsWrite(thatGrows: grows)
      else { break }
      leadership?.traffic.countWrites(request)
      if case .native = request, nativeWrites.add(entry, of: requester, level) {
        return (nativeWrites.isFull ? nativeWrites.take(level) : nil).map { .share($0) } ?? .taken
      }
      if case .peer(.store(let request), _, _) = request,
        let write = growingWrite(request, of: requester)
          ?? writes.serveBlocked(by: request, of: requester, &redis, level)
          ?? (entry.isEmpty ? ProposedWrite(request, for: requester, level) : nil)
      {
        return .share(write)
      }
    default: break
    }
    return admission
  }

  /// Changes nothing that matters, so that it also serves ``redirection(of:)``.
  private mutating func decide(_ request: ServiceRequest, nonce: UInt64) -> Admission {
    switch request {
    case .native(.get), .native(.getAnywhere): .read
    case .native(.write(let id, let key, let operation)):
      machine.admit(id, key, operation, level: level, sizes: settings.redis.sizes)
    case .native(.openSession(let shard?)):
      .reply(
        machine.issueSession(shard: shard, nonce: nonce).map { .session($0) }
          ?? machine.wrongGroup(shard))
    case .native(.deleteShard(let shard, let left)):
      switch machine.deletion(shard, left: left) {
      case .alreadyDone: .reply(.done(machine.configuration.number))
      case .notReady: .reply(.refused(.notReady))
      case .propose: .propose(ShardCommand.encode(.deleteShard(shard, left: left)))
      }
    case .native(.copyShard(let shard, let cursor)): copy(shard, cursor)
    case .native(.query(nil)):
      .reply(.configuration(migration.newestConfiguration(machine), controllers: []))
    case .peer(.store(let request), let shard, let bytes):
      machine.admit(request, at: shard, bytes: bytes, level: level, sizes: settings.redis.sizes)
    // An earlier leader may have begun a transaction at a level that was never committed.
    case .peer(.transaction(.outcome), _, _): .taken
    case .peer(.transaction(.prepare(let preparation)), _, _)
    where preparation.scope != nil && !level.allowsAtomicFlushes:
      .reply(ServiceRequest.unreadable)
    case .peer(.transaction(.prepare(let preparation)), _, _)
    where level < .newest && level.allowsCrossGroupTransactions
      && max(preparation.commands.level, preparation.writes.level, preparation.conditions.level)
        > level:
      .reply(ServiceRequest.unreadable)
    case .peer(.transaction, _, _) where level.allowsCrossGroupTransactions: .taken
    case .peer(.changes, _, _): .taken
    case .peer(.cut, _, _): .read
    case .peer(.namespace(let request), _, _): decide(request)
    case .peer: .reply(ServiceRequest.unreadable)
    case .native:
      .reply(
        .refused(
          .invalid("this is shard group \(identity.group): send this request to a controller")))
    }
  }

  /// Whether the request's shard has not arrived yet, or it writes a locked key.
  private mutating func awaitsData(_ request: ServiceRequest) -> Bool {
    if !machine.locks.isEmpty, !settings.bugs.contains(.writesIgnoreLocks),
      machine.writesLockedKey(request, level)
    {
      return true
    }
    return machine.awaitedCount > 0 && machine.awaitsShard(of: request)
  }

  package mutating func isBlocked(_ wait: Wait) -> Bool {
    switch wait {
    case .configuration(let number): number > machine.configuration.number
    case .data(let request, let orScripts): orScripts && scripts.isRunning || awaitsData(request)
    case .scripts: scripts.holdsLargeWrites
    case .memory: false
    case .keys(let keys): machine.isLocked(keys)
    case .shards(let shards, let serial): machine.hasLocks(in: shards, upTo: serial)
    }
  }

  // Requests that are answered later.

  private mutating func take(_ request: StoreRequest, of requester: Requester) {
    // If the caller cannot take the answer, it must not be told that nothing was changed.
    var requester = requester
    if request.isWrite { requester.begunAt = now.monotonic }
    if machine.spansGroups(request, level) {
      coordinate(request, of: requester)
    } else if case .keyspace(let question) = request, case .supply(let command) = question.topic {
      let answer = remoteWaits.hold(
        command, of: requester, machine, countMax: settings.requestsMax, now: now.monotonic)
      if let answer { complete(requester, answer) } else { machine.listsEvents = true }
    } else {
      addScripts(request, of: requester)
    }
  }

  mutating func coordinate(_ request: StoreRequest, of requester: Requester) {
    if transactions.coordinate(request, of: requester, now: now) { return }
    complete(requester, .refused(.overloaded))
  }

  mutating func take(_ message: TransactionMessage, of requester: Requester) {
    guard transactions.take(message, of: requester, now: now.monotonic) else {
      return complete(requester, .refused(.overloaded))
    }
    guard case .prepare(let preparation) = message else { return }
    let commands = KeyedCommands(preparation.commands.filter(\.isWrite))
    leadership?.traffic.countWrites(.commands(commands))
  }

  mutating func withdraw(_ request: UInt64?, on connection: ConnectionID) {
    guard isLeading, !machine.ownsAll else { return }
    transactions.withdraw(request, on: connection, now: now.monotonic)
  }

  // Shards for other groups.

  /// Answers a group that will own the shard.
  private mutating func copy(_ shard: ShardID, _ cursor: [UInt8]) -> Admission {
    guard level.allowsShardCopies else {
      return .reply(.refused(.invalid("group \(identity.group) cannot lend shards yet")))
    }
    // The whole shard would be frozen until the lock is gone.
    if transactions.hasOverdueLock(in: shard) { return .reply(.refused(.notReady)) }
    let isBusy = migration.areClientsActive
    let answer = machine.copy(
      of: shard, cursor: cursor, bytesMax: settings.copyChunkBytes,
      chunksMax: isBusy ? settings.busyCopyChunksMax : settings.copyChunksMax, level: level)
    switch answer {
    case .part(var part):
      part.isBusy = isBusy
      return .reply(.shardChunk(part.encoded()))
    case .lend(let ticket): return .propose(ShardCommand.encode(.lend(shard, ticket: ticket)))
    case .elsewhere: return .reply(machine.wrongGroup(shard))
    case .notReady: return .reply(.refused(.notReady))
    case .gone: return .reply(.refused(.invalid("shard \(shard) is not lent for this copy")))
    }
  }

  /// Answers the new owner of a frozen shard, or a group that asks for the shared state.
  private mutating func chunk(of shard: ShardID, left: ConfigNumber, _ cursor: [UInt8])
    -> Reply.Body
  {
    if let summary = SharedSummary(cursor: cursor) {
      return machine.sharedUpdate(for: summary, left: left, bytesMax: settings.shardChunkBytes)
        .map { .shardChunk($0.encoded()) } ?? .refused(.notReady)
    }
    return
      switch machine.shardChunk(
        shard, left: left, cursor: cursor, bytesMax: settings.shardChunkBytes, level: level)
    {
    case .chunk(let bytes): .shardChunk(bytes)
    case .notReady: .refused(.notReady)
    case .gone: .refused(.invalid("shard \(shard) is not being moved since configuration \(left)"))
    }
  }
}
