import KVPorts
import KVRedisPort
import KVServices
import KVShardMap
import KVStoreRequests
import KVWire

/// Reads, answered from the applied state.
extension ShardGroupService {
  package mutating func read(
    _ request: ServiceRequest?, of requester: Requester, _ context: ReadContext
  ) -> ReadResult {
    var context = context
    if settings.bugs.contains(.followerIgnoresLeaderTime), context.mayDecline {
      context.time = machine.clock
    }
    if context.mayDecline, needsLeader(request, of: requester, time: context.time) {
      return .declined
    }
    let mayWait = !machine.locks.isEmpty && !context.hasWaited
    if mayWait, let wait = locks(before: request, of: requester) { return .wait(wait) }
    let time = max(context.time, machine.clock)
    switch request {
    case nil where requester.origin == .redis:
      guard let reader = redis.takeReader(requester) else { break }
      // A key that has expired by the group's clock may still exist in the log.
      if !context.mayDecline, machine.nextDeadline < context.time || !machine.locks.isEmpty,
        machine.hasDeadline(of: reader.question.keys, before: context.time)
      {
        clockReads.add(nil, of: requester, context)
        redis.putBack(reader)
      } else if reader.question.scansKeys {
        let bytes = reader.question.commands.map(machine.scannedBytes) ?? 0
        answer(reader, now: time)
        return .scanned(bytes: bytes, nil)
      } else {
        answer(reader, now: time)
      }
    case nil: answerPart(requester, context, now: time)
    case .native(.get(let key))?:
      let reply = machine.reply(toReadOf: key)
      if case .value(let value, _, _) = reply {
        traffic.countRead(key, bytes: value.count)
        if machine.recordsUse { reads.keyUses.add(machine.noteUse(of: [key])) }
      }
      return .reply(reply)
    case .native(.getAnywhere(let key))?: return .reply(machine.reply(toReadOf: key))
    case .peer(.store(.backup(let question)), let shard, _)?:
      let answer = backups.begin(
        question, of: shard, machine, applied: context.applied, isOlder: false, now: now.monotonic)
      return .reply(reply(answer, for: shard))
    case .peer(.cut(let request), _, _)?:
      return .reply(reply(to: request, applied: context.applied))
    case .peer(.namespace(let request), _, _)?:
      return read(request, of: requester, applied: context.applied.rawValue)
    case .peer(.store(let request), _, _)?:
      guard machine.hasDeadline(of: request.keys, before: context.time) else {
        let reply = answer(request, context.form, now: time)
        guard let commands = request.keyedCommands, commands.scansKeys else { return .reply(reply) }
        return .scanned(bytes: machine.scannedBytes(of: commands), reply)
      }
      clockReads.add(request, of: requester, context)
    case .some: return .reply(.refused(.invalid("this request is not a read")))
    }
    return .taken
  }

  /// Whether a follower must leave a confirmed read to its leader, which alone can add the entry
  /// that expires a key, and hears at once when a lock ends or a shard arrives.
  /// - Parameter time: the group's clock at the leader; 0: unknown.
  private mutating func needsLeader(
    _ request: ServiceRequest?, of requester: Requester, time: UInt64
  )
    -> Bool
  {
    guard time > 0 else { return true }
    if machine.ownsAll, machine.awaitedCount == 0, machine.locks.isEmpty,
      machine.nextDeadline >= time
    {
      return false
    }
    var keys: [[UInt8]] = []
    switch request {
    case .native(.get(let key))?: keys = [key]
    case .peer(.namespace(let request), _, _)?: return machine.namespace(request.name) == nil
    default:
      guard let reader = redis.takeReader(requester) else { return false }
      keys = reader.question.keys
      redis.putBack(reader)
    }
    return machine.standing(of: keys) != .served || machine.mayChange(keys)
      || machine.hasDeadline(of: keys, before: time)
        && !settings.bugs.contains(.followerHidesExpiredKeys)
  }

  /// Answers a confirmed read of one of the service's own parts.
  private mutating func answerPart(_ requester: Requester, _ context: ReadContext, now: UInt64) {
    guard let request = transactions.question(of: requester) else {
      return complete(requester, .result(.ok))
    }
    if machine.hasDeadline(of: request.keys, before: context.time) {
      return clockReads.add(request, of: requester, context)
    }
    complete(requester, .result(reads.result(of: request, &machine, &traffic, now: now)))
    redis.count(reads.takeCounts())
  }

  /// The locks that a confirmed read must wait for; `nil`: there are none.
  private mutating func locks(before request: ServiceRequest?, of requester: Requester) -> Wait? {
    if settings.bugs.contains(.readsIgnoreLocks) { return nil }
    let wait: Wait
    switch request {
    case .native(.get(let key))?, .native(.getAnywhere(let key))?: wait = .keys([key])
    case .peer(.store(let request), let shard, _)?:
      wait = machine.locks(before: request, at: shard)
    case nil where requester.origin == .redis:
      guard let reader = redis.takeReader(requester) else { return nil }
      wait = machine.locks(before: reader.question)
      redis.putBack(reader)
    case nil: wait = .keys(transactions.question(of: requester)?.keys ?? [])
    default: return nil
    }
    return isBlocked(wait) ? wait : nil
  }

  /// Answers reads that wait for the clock once it has reached their time. If this replica no
  /// longer leads, they start again.
  mutating func serveClockReads(_ replica: ReplicaState) -> ServiceAction? {
    while let (read, ending) = clockReads.takeEnded(replica, clock: machine.clock) {
      let requester = read.requester
      let isLocked =
        read.request.map { machine.isLocked($0.keys) }
        ?? (!machine.locks.isEmpty && locks(before: nil, of: requester) != nil)
      let refusal: Refusal
      switch (ending, read.request) {
      case (.reached, _) where isLocked: refusal = .notReady
      case (.reached, let request?):
        return .reply(requester, answer(request, read.form, now: machine.clock))
      case (.reached, nil):
        if let reader = redis.takeReader(requester) { answer(reader, now: machine.clock) }
        continue
      case (.noRoom, _): refusal = .noRoom
      case (.notLeader, .some): return .redirect(requester)
      case (.notLeader, nil): refusal = .notReady
      }
      if requester.origin == .native { return .reply(requester, .refused(refusal)) }
      complete(requester, .refused(refusal))
    }
    return nil
  }

  // Redis clients of this node.

  /// Without a proxy, commands on all keys mean the shards of this node.
  mutating func answer(_ reader: consuming RedisPort.Reader, now: UInt64) {
    defer { redis.count(reads.takeCounts()) }
    // The commands are released before the pipeline is emptied, which then keeps its memory.
    if let answers = reads.write(reader.question, &machine, &traffic, now: now) {
      return redis.answer(reader, written: answers)
    }
    switch reader.question {
    case .commands(let commands, _): answer(reader, .commands(commands), now)
    case .store(let request): answer(reader, request, now)
    case .slots(let command):
      let keysMax = settings.redis.scanLooksMax
      redis.answer(reader, KeyspaceReader.answer(command, machine, keysMax: keysMax, now: now))
    }
  }

  private mutating func answer(
    _ reader: consuming RedisPort.Reader, _ request: StoreRequest, _ now: UInt64
  ) {
    let inParts = reader.version != nil
    let reading: StateReader.Reading? =
      if case .keyspace(let question) = request {
        read(question, inParts: inParts && !reader.filtersKeys, now: now)
      } else {
        reads.read(request, inParts: inParts, &machine, &traffic, now: now, self.now)
      }
    switch reading {
    case nil: redis.postpone(reader)
    case .result(let result):
      let before = redis.counters.bytesOut
      redis.answer(reader, result)
      reads.budget.spend(Int(redis.counters.bytesOut - before))
    case .stream(let answer):
      reads.streams.begin(answer, for: reader.requester, reader.version ?? .two)
      redis.putBack(reader)
    }
  }

  private mutating func read(_ question: KeyspaceQuestion, inParts: Bool, now: UInt64)
    -> StateReader.Reading
  {
    guard settings.redis.routing == .redirect || machine.areServed(question.shards) else {
      return .result(.elsewhere)
    }
    let result = answer(question, now: now, bytesMax: OutgoingStreams.shortBytesMax)
    guard result.isTooLong, inParts, reads.streams.hasRoom,
      let stream = KeyspaceReader.stream(question, machine, now: now)
    else { return .result(result) }
    return .stream(stream)
  }

  private mutating func answer(_ question: KeyspaceQuestion, now: UInt64, bytesMax: Int)
    -> StoreResult
  {
    if case .scripts(.kill) = question.topic { return .scripts(.integer(killScript() ? 1 : 0)) }
    return keyspace.answer(
      question, machine, now: now, bytesMax: min(bytesMax, settings.redis.keysBytesMax), &random)
  }

  // Other nodes and native clients.

  private mutating func answer(_ request: StoreRequest, _ form: AnswerForm, now: UInt64)
    -> Reply.Body
  {
    if case .keyspace(let question) = request, machine.areServed(question.shards) {
      return .redis(answer(question, now: now, bytesMax: reads.keysBytesMax(form)).encoded())
    }
    defer { redis.count(reads.takeCounts()) }
    switch reads.read(request, form, &machine, &traffic, now: now) {
    case .result(let result):
      // A shard has moved since the read was admitted. A client that reads several keys would
      // conclude from `elsewhere` that this group is not upgraded.
      if case .values = request, case .elsewhere = result, level.allowsCrossGroupTransactions {
        return .refused(.notReady)
      }
      return .redis(result.encoded())
    case .stream(let answer):
      let ticket = random.next() ^ self.now.monotonic
      reads.streams.offer(answer, ticket: ticket, now: self.now.monotonic)
      return .redis(
        StoreResult.longAnswer(ticket: ticket, address: directory.ownPeerAddress).encoded())
    }
  }
}
