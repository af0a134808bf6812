import KVBasics
import KVLinks
import KVPorts
import KVRaftMessages
import KVRedisCommands
import KVServices
import KVShardMap
import KVStoreRequests
import KVWire

/// Requests of native clients and other nodes, on their way to the part that serves them.
extension ShardGroupService {
  package mutating func admitAnywhere(_ request: ServiceRequest, _ context: LocalContext)
    -> Admission?
  {
    switch request {
    case .native(.staleGet(let key)): return .reply(machine.staleRead(key, age: context.age, now))
    case .native(.shardData(let shard, let left, let cursor)):
      if context.mayWait, level.allowsShardCopies, left > machine.configuration.number {
        migration.hurry(to: left)
        return .wait(.configuration(left))
      }
      return .reply(
        machine.chunk(of: shard, left: left, cursor, bytesMax: settings.shardChunkBytes, level))
    case .peer(.answerPart(let part), _, _): return .reply(reads.part(part, now))
    case .peer(.message(let message), _, _):
      if case .used(let keys) = message { machine.noteUse(of: keys, isReported: true) }
      if case .traffic(let reads) = message, isLeading { traffic.add(reads, now: now.monotonic) }
      if case .lacksMemory(let bytes, let data) = message, isLeading {
        shortage.note(bytes, data: data, now: now.monotonic)
      }
      return .reply(.redis(redis.execute(message).encoded()))
    case .peer(.store(.backup(let question)), let shard, _):
      if let answer = backups.resume(question, of: shard, now: now.monotonic) {
        return .reply(reply(answer, for: shard))
      }
      if !context.hasLeader, question.takesOlder {
        let answer = backups.begin(
          question, of: shard, machine, applied: context.applied, isOlder: true, now: now.monotonic)
        return .reply(reply(answer, for: shard))
      }
    case .peer(.cut(let request), _, _) where !request.needsLeader:
      return .reply(reply(to: request, applied: context.applied))
    default: break
    }
    // A group that has left and stops has no next leader, for which the client could wait.
    return context.isHeld ? redirection(of: request).map { .reply($0) } : nil
  }

  /// The answer if another group owns the shard.
  private mutating func redirection(of request: ServiceRequest) -> Reply.Body? {
    if case .native(.get(let key)) = request { return machine.reply(toReadOf: key).ifWrongGroup }
    guard case .reply(let answer) = decide(request, nonce: 0) else { return nil }
    return answer.ifWrongGroup
  }

  package mutating func admit(
    _ request: ServiceRequest, of requester: Requester, _ context: AdmissionContext,
    _ random: inout SeededGenerator
  ) -> Admission {
    if case .peer(let work, let shard, _) = request,
      let admission = delay(work, at: shard, of: requester, context)
    {
      return admission
    }
    // A shard that was copied in advance arrives within some milliseconds. A client that is told to
    // try again would pause for longer.
    if context.mayWait, level.allowsShardCopies, machine.awaitsData(for: request, level) {
      return .wait(.data(request, orScripts: false))
    }
    let admission = decide(request, nonce: random.next())
    if lines.hasRemote, case .propose = admission,
      case .peer(.store(.commands(let commands)), _, _) = request, commands.isBlocking,
      let delay = awaitTurn(commands, of: requester, mayWait: context.mayWait)
    {
      return delay
    }
    switch (admission, request) {
    case (.propose(_, grows: true), _) where context.awaitsMemory: return .wait(.memory)
    case (.taken, .peer(.store(let request), _, _))
    where context.awaitsMemory && (request.growsData || request.needsScriptEngine):
      return .wait(.memory)
    case (.taken, .peer(.transaction(let message), _, _)): take(message, of: requester)
    case (.taken, .peer(.changes(let request), _, _)):
      let answer = tracking.take(
        request, of: requester, countMax: settings.requestsMax, now: now.monotonic)
      if tracking.isActive { machine.listsEvents = true }
      if let answer { complete(requester, answer) }
    case (.taken, .peer(.store(let request), _, _)):
      take(request, of: requester)
      if !request.asksForSupply { return .queued }
    case (.propose, .native(.write)), (.propose, .peer):
      if scripts.isRunning, context.mayWait { return .wait(.data(request, orScripts: true)) }
      guard case .propose(let entry, let grows) = admission,
        context.acceptsWrite(thatGrows: grows)
      else { break }
      traffic.countWrites(request)
      if case .native = request, nativeWrites.add(entry, of: requester, level) {
        return (nativeWrites.isFull ? nativeWrites.take(level) : nil).map { .share($0) } ?? .taken
      }
      guard case .peer(.store(let request), _, _) = request else { break }
      if let write = growingWrite(request, of: requester)
        ?? serveBlocked(by: request, of: requester)
        ?? (entry.isEmpty ? ProposedWrite(request, for: requester, level) : nil)
      {
        return .share(write)
      }
      if !scripts.isRunning, WriteBatch.isShort(request) {
        let full = writes.add(inLine: request, of: requester, level, now: now.monotonic)
        return full.map { .share($0) } ?? .taken
      }
    default: break
    }
    return admission
  }

  /// `nil`: nothing speaks against serving the request now.
  private mutating func delay(
    _ work: PeerRequest, at shard: ShardID, of requester: Requester, _ context: AdmissionContext
  ) -> Admission? {
    switch work {
    case .store(.commands(let commands)) where commands.batching != nil || commands.isBlocking:
      return machine.sendBack(commands, of: requester, transactions, level)
    case .waits(let report): return take(report, about: shard, from: requester)
    case .cut(let request):
      guard case .pause(1...) = request.step else { return nil }
      transactions.refusePipelines(until: now.monotonic + holdNanoseconds)
      return context.mayWait && isBlocked(.pipelines) ? .wait(.pipelines) : nil
    default: return nil
    }
  }

  /// Changes nothing that matters, so that it also serves ``redirection(of:)``.
  private mutating func decide(_ request: ServiceRequest, nonce: UInt64) -> Admission {
    switch request {
    case .native(.copyShard(let shard, let cursor, let wantedBytes)):
      machine.admitCopy(
        of: shard, cursor, wantedBytes: wantedBytes,
        hasOverdueLock: transactions.hasOverdueLock(in: shard),
        load: migration.load, settings, level)
    case .native(.query(nil)):
      .reply(.configuration(migration.newestConfiguration(machine), controllers: []))
    case .peer(.namespace(let request), _, _):
      machine.admit(request, historyMax: historyBytesMax, level)
    default: machine.admit(request, nonce: nonce, level, settings.redis.sizes)
    }
  }

  package mutating func isBlocked(_ wait: Wait) -> Bool {
    if wait.isForScripts { scripts.noteWaiter() }
    return switch wait {
    case .configuration(let number): number > machine.configuration.number
    case .data(let request, let orScripts):
      orScripts && scripts.isRunning || machine.awaitsData(for: request, level)
    case .scripts: scripts.holdsLargeWrites
    case .memory: false
    case .pipelines: transactions.hasPipelines(machine.locks)
    case .turn(let request, let node, _):
      !hasTurn(request, of: .init(node: node, number: request.keyedCommands?.waiter ?? 0))
    case .keys(let keys): machine.mayChange(keys)
    case .shards(let shards, let serial): machine.hasLocks(in: shards, upTo: serial)
    }
  }

  @discardableResult
  package mutating func noteTimeout(of wait: Wait) -> Bool {
    transactions.reserve(wait.keys, machine, now: now.monotonic)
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
        command, of: requester, machine, lines, countMax: settings.requestsMax, now: now.monotonic)
      if let answer { complete(requester, answer) } else { machine.listsEvents = true }
    } else {
      addScripts(request, of: requester)
    }
  }

  mutating func coordinate(_ request: StoreRequest, of requester: Requester) {
    let isTaken =
      if case .commands(let commands) = request, machine.isPipeline(commands, level) {
        pipelines.add(commands, of: requester, machine.configuration, now: now)
      } else {
        transactions.coordinate(request, of: requester, machine.layout, now: now)
      }
    if !isTaken { complete(requester, .refused(.overloaded)) }
  }

  mutating func take(_ message: TransactionMessage, of requester: Requester) {
    if case .outcome(let id, _) = message, pipelines.isOpen(id) {
      return complete(requester, .result(.outcome(.open)))
    }
    guard transactions.take(message, of: requester, now: now.monotonic) else {
      return complete(requester, .refused(.overloaded))
    }
    traffic.countWrites(.commands(message.newWrites(machine.locks)))
  }

  mutating func withdraw(_ request: UInt64?, on connection: ConnectionID) {
    guard isLeading, !machine.ownsAll || scripts.isBusy else { return }
    transactions.withdraw(request, on: connection, now: now.monotonic)
    let pops = writes.withdraw(request, on: connection)
    for pop in pops { complete(pop, .result(.commands([.later]))) }
  }

  // Backups.

  /// - Parameter answer: `nil`: the group does not serve the shard.
  mutating func reply(_ answer: BackupAnswer?, for shard: ShardID) -> Reply.Body {
    guard var answer else { return machine.refusal(of: shard) }
    if case .piece(var piece) = answer {
      if piece.next == nil {
        traffic.measures.noteBackup(of: shard, at: now.wall)
      }
      piece.isOfLeader = isLeading
      answer = .piece(piece)
    }
    return .redis(StoreResult.backup(answer).encoded())
  }

  mutating func reply(to request: CutRequest, applied: LogIndex) -> Reply.Body {
    let answer = backups.answer(
      request, machine, applied: applied, address: directory.ownPeerAddress, now: now.monotonic,
      &random)
    if !backups.pausesCommits { transactions.refusePipelines(until: 0) }
    return .redis(answer.encoded())
  }
}
