import KVBasics
import KVDataCommands
import KVDiscovery
import KVPorts
import KVRESP
import KVRaftMessages
import KVRedisCommands
import KVRedisPort
import KVServices
import KVShardCommands
import KVShardMap
import KVStoreRequests
import KVTransactions
import KVWire
import ShardKV

/// Reads, answered from the applied state.
extension ShardGroupService {
  private enum Reading {
    case result(StoreResult)
    /// The answer to the first command. Those behind it are requested again.
    case stream(StreamedReply)
  }

  package mutating func read(
    _ request: ServiceRequest?, of requester: Requester, _ context: ReadContext
  ) -> ReadResult {
    if !machine.locks.isEmpty, !context.hasWaited, let wait = locks(before: request, of: requester)
    {
      return .wait(wait)
    }
    let time = max(context.time, machine.clock)
    switch request {
    case nil where requester.origin == .redis:
      guard let reader = redis.takeReader(requester) else { break }
      // A key that has expired by the group's clock may still exist in the log.
      if machine.nextDeadline < context.time || !machine.locks.isEmpty,
        machine.hasDeadline(of: reader.question.keys, before: context.time)
      {
        clockReads.add(nil, of: requester, context)
        redis.putBack(reader)
      } else {
        answer(reader, now: time)
      }
    case nil: answerPart(requester, context, now: time)
    case .native(.get(let key))?:
      let reply = machine.reply(toReadOf: key)
      if case .value(let value, _, _) = reply {
        leadership?.traffic.countRead(key, bytes: value.count)
        if machine.recordsUse { keyUses.add(machine.noteUse(of: [key])) }
      }
      return .reply(reply)
    case .native(.getAnywhere(let key))?: return .reply(machine.reply(toReadOf: key))
    case .peer(.store(.backup(let question)), let shard, _)?:
      return .reply(beginBackup(question, of: shard, applied: context.applied, isOlder: false))
    case .peer(.cut(let request), _, _)?:
      return .reply(.redis(answer(request, applied: context.applied).encoded()))
    case .peer(.namespace(let request), _, _)?:
      return read(request, of: requester, applied: context.applied.rawValue)
    case .peer(.store(let request), _, _)?:
      guard machine.hasDeadline(of: request.keys, before: context.time) else {
        return .reply(answer(request, context.form, now: time))
      }
      clockReads.add(request, of: requester, context)
    case .some: return .reply(.refused(.invalid("this request is not a read")))
    }
    return .taken
  }

  /// Answers a confirmed read of one of the service's own parts.
  private mutating func answerPart(_ requester: Requester, _ context: ReadContext, now: UInt64) {
    guard let request = transactions.question(of: requester) else {
      return complete(requester, .result(.ok))
    }
    if machine.hasDeadline(of: request.keys, before: context.time) {
      return clockReads.add(request, of: requester, context)
    }
    complete(requester, .result(result(of: request, now: now, bytesMax: .max)))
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
      wait =
        switch reader.question {
        case .store(let request): machine.locks(before: request, at: ShardID(0))
        case .commands: .keys(reader.question.keys)
        case .slots: .shards(0..<identity.layout.shardCount, upTo: machine.locks.serial)
        }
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

  /// The answer of any replica, whose state has this age in milliseconds, without asking another.
  mutating func staleRead(_ key: [UInt8], age: UInt64?) -> Reply.Body {
    guard var age else { return .refused(.notReady) }
    // The transaction that has locked the key may have been acknowledged since then.
    if !machine.locks.isEmpty { age = max(age, LockReport(machine, now: now).age(of: key)) }
    switch machine.reply(toReadOf: key) {
    case .value(let value, let version, _):
      return .stale(StaleValue(value: value, version: version, age: age))
    case .noKey: return .stale(StaleValue(value: nil, version: 0, age: age))
    case let refusal: return refusal
    }
  }

  // Redis clients of this node.

  /// Without a proxy, commands on all keys mean the shards of this node.
  mutating func answer(_ reader: consuming RedisPort.Reader, now: UInt64) {
    // The commands are released before the pipeline is emptied, which then keeps its memory.
    if let answers = write(reader.question, now: now) {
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
    let version = reader.version
    let reading: Reading
    if case .keyspace(let question) = request {
      reading = read(question, inParts: version != nil, now: now)
    } else if request.keyedCommands != nil, answerBudget.bytesMax < Limits.commandBytesMax {
      guard let limited = readWithinBudget(request, inParts: version != nil, now: now) else {
        return redis.postpone(reader)
      }
      reading = limited
    } else {
      reading = read(request, version == nil ? .whole : .parts, now: now)
    }
    switch reading {
    case .result(let result):
      let before = redis.counters.bytesOut
      redis.answer(reader, result)
      answerBudget.spend(Int(redis.counters.bytesOut - before))
    case .stream(let answer):
      outgoingStreams.begin(answer, for: reader.requester, version ?? .two)
      redis.putBack(reader)
    }
  }

  /// Reads while answers have little memory; `nil`: the first one must wait for more.
  private mutating func readWithinBudget(_ request: StoreRequest, inParts: Bool, now: UInt64)
    -> Reading?
  {
    var streamed: KeyedCommand?
    if inParts, outgoingStreams.hasRoom, case .commands(let commands) = request {
      streamed = commands.first.flatMap { StreamedReply.isPossible(for: $0) ? $0 : nil }
    }
    let bytesMax = min(
      answerBudget.bytesMax, streamed == nil ? .max : OutgoingStreams.shortBytesMax)
    let short = result(of: request, now: now, bytesMax: bytesMax)
    // With several shards, a transaction that only reads has no other reason to fail.
    let isFailed = if case .multiExec(.result(.failed)) = short { true } else { false }
    guard short.isTooLong || isFailed && level.allowsMultiShardCommands else {
      return .result(short)
    }
    if let streamed, let answer = machine.longAnswer(to: streamed, now: now) {
      return .stream(answer)
    }
    if answerBudget.delays(now: self.now.monotonic) { return nil }
    return .result(result(of: request, now: now, bytesMax: .max))
  }

  /// The answers as a client gets them; `nil`: ask for the ``result(of:now:bytesMax:)``.
  private mutating func write(_ question: RedisPort.Question, now: UInt64) -> [UInt8]? {
    guard case .commands(let commands, let version) = question else { return nil }
    var counts = KeyCounts()
    // Before the call, because the machine would be copied for the time in which they are found.
    let (room, spansShards) = (replyCapacity, level.allowsMultiShardCommands)
    let bytesMax = min(
      answerBudget.bytesMax,
      commands.count == 1 ? OutgoingStreams.shortBytesMax : MachineLimits.sharedReplyBytesMax)
    let answers = machine.write(
      commands, version, room: room, bytesMax: bytesMax, now: now, spansShards: spansShards, &counts
    )
    guard let answers else { return nil }
    leadership?.traffic.countReads(commands, sizes: answers.sizes)
    if machine.recordsUse { keyUses.add(machine.noteUse(of: commands)) }
    redis.count(counts)
    answerBudget.spend(answers.bytes.count)
    // A value is written into space for the longest possible length.
    replyCapacity = min(max(max(answers.bytes.count + 32, room - room / 8), 256), 64 << 10)
    return answers.bytes
  }

  private mutating func read(_ question: KeyspaceQuestion, inParts: Bool, now: UInt64) -> Reading {
    guard settings.redis.routing == .redirect || machine.areServed(question.shards) else {
      return .result(.elsewhere)
    }
    let result = answer(question, now: now, bytesMax: OutgoingStreams.shortBytesMax)
    guard result.isTooLong, inParts, outgoingStreams.hasRoom,
      let stream = KeyspaceReader.stream(question, machine, now: now)
    else { return .result(result) }
    return .stream(stream)
  }

  // Other nodes and native clients.

  private mutating func answer(_ request: StoreRequest, _ form: AnswerForm, now: UInt64)
    -> Reply.Body
  {
    switch read(request, form, now: now) {
    case .result(let result):
      // A shard has moved since the read was admitted. A client that reads several keys would
      // conclude from `elsewhere` that this group is not upgraded.
      if case .values = request, case .elsewhere = result, level.allowsCrossGroupTransactions {
        return .refused(.notReady)
      }
      return .redis(result.encoded())
    case .stream(let answer):
      let ticket = random.next() ^ self.now.monotonic
      outgoingStreams.offer(answer, ticket: ticket, now: self.now.monotonic)
      return .redis(
        StoreResult.longAnswer(ticket: ticket, address: directory.ownPeerAddress).encoded())
    }
  }

  // All readers.

  /// Decides whether a read is answered at once, or in parts.
  private mutating func read(_ request: StoreRequest, _ form: AnswerForm, now: UInt64) -> Reading {
    var bytesMax = form == .released ? MachineLimits.sharedReplyBytesMax : .max
    // The other node continues KEYS as a scan.
    if form == .parts, case .keyspace = request { bytesMax = OutgoingStreams.shortBytesMax }
    if form == .parts, case .commands(let commands) = request, let first = commands.first,
      outgoingStreams.hasRoom, StreamedReply.isPossible(for: first)
    {
      let short = result(of: request, now: now, bytesMax: OutgoingStreams.shortBytesMax)
      guard short.isTooLong else { return .result(short) }
      if let answer = machine.longAnswer(to: first, now: now) { return .stream(answer) }
    }
    return .result(result(of: request, now: now, bytesMax: bytesMax))
  }

  /// The result of a request that only reads, at the time `now` of the replicated clock.
  /// - Parameter bytesMax: a limit for the answer that is lower than that of the state machine.
  private mutating func result(of request: StoreRequest, now: UInt64, bytesMax: Int) -> StoreResult
  {
    var counts = KeyCounts()
    let bytesMax = min(bytesMax, memory.answerBytesMax)
    let spansShards = level.allowsMultiShardCommands
    switch request {
    case .commands(let commands):
      var outcomes = machine.answer(
        commands, now: now, spansShards: spansShards, bytesMax: bytesMax, &counts)
      // A blocking command that finds something after all has taken it from a copy of the state.
      if commands.isWrite, !outcomes.tookNothing { outcomes = outcomes.map { _ in .later } }
      leadership?.traffic.countReads(commands, outcomes)
      keyUses.add(machine.noteUse(of: commands))
      redis.count(counts)
      return .commands(outcomes)
    case .multiExec(let transaction):
      let outcome = machine.answer(
        transaction, now: now, spansShards: spansShards, bytesMax: bytesMax, &counts)
      keyUses.add(machine.noteUse(of: transaction.commands))
      redis.count(counts)
      return .multiExec(outcome)
    case .versions(let watched):
      return machine.versions(of: watched, now: now).map { .versions($0) } ?? .elsewhere
    case .keyspace(let question):
      guard machine.areServed(question.shards) else { return .elsewhere }
      return answer(question, now: now, bytesMax: bytesMax)
    case .values(let keys):
      return machine.values(of: keys, now: now, bytesMax: bytesMax).map { .values($0) }
        ?? .elsewhere
    case .observe(let question):
      guard let number = leadership?.number else { return .observed(.changed) }
      let answer = machine.observe(question, now: now, leadership: number, &counts)
      if case .seen(let trial, _) = answer, trial.holds {
        leadership?.traffic.countReads(question.commands, trial.replies.map { .reply($0) })
        keyUses.add(machine.noteUse(of: question.commands))
        redis.count(counts)
      }
      return .observed(answer)
    // These are answered earlier.
    case .backup: return .backup(.lost)
    case .restore, .nativeTransaction: return .elsewhere
    }
  }

  private mutating func answer(_ question: KeyspaceQuestion, now: UInt64, bytesMax: Int)
    -> StoreResult
  {
    if case .scripts(.kill) = question.topic { return .scripts(.integer(killScript() ? 1 : 0)) }
    return keyspace.answer(
      question, machine, now: now, bytesMax: min(bytesMax, settings.redis.keysBytesMax), &random)
  }
}
