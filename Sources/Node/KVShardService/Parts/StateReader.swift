import KVBasics
import KVDataCommands
import KVPorts
import KVRedisCommands
import KVRedisPort
import KVServices
import KVShardCommands
import KVShardMap
import KVStoreRequests
import KVWire
import ShardKV

/// Reads keys from the applied state, within the memory that answers have. A read changes only
/// statistics: the uses of keys in the state machine, and the traffic. `now` is the time of
/// the replicated clock, in milliseconds since 1970.
struct StateReader: Sendable {
  enum Reading {
    case result(StoreResult)
    /// The answer to the first command. Those behind it are requested again.
    case stream(StreamedReply)
  }

  var level = FeatureLevel.zero
  /// A random number that tells this leadership from all others; `nil`: the replica does not lead.
  var leadership: UInt64?
  var budget = AnswerBudget()
  var streams = OutgoingStreams()
  var keyUses = KeyUses()
  private var counts = KeyCounts()
  private var answerBytesMax = MemoryAllowance().answerBytesMax
  /// The space for the answers to a pipeline that only reads: about that of the longest of the last
  /// ones, in bytes.
  private var replyCapacity = 256

  mutating func measured(_ allowance: MemoryAllowance) {
    budget.measured(room: allowance.answerRoom, waiting: allowance.output)
    answerBytesMax = allowance.answerBytesMax
  }

  /// What the reads since the last call have found.
  mutating func takeCounts() -> KeyCounts {
    defer { counts = KeyCounts() }
    return counts
  }

  /// The next parts of long answers for clients of this node.
  mutating func takeParts(_ port: RedisPort, _ turn: Moment) -> [LongAnswerStep] {
    streams.takeParts(port, &budget, now: turn.monotonic)
  }

  /// The next part of a long answer for another node.
  mutating func part(_ request: AnswerPartRequest, _ turn: Moment) -> Reply.Body {
    streams.part(request, &budget, now: turn.monotonic).map { .redis($0) }
      ?? .refused(.invalid("this node does not have this part of a long answer"))
  }

  /// The most bytes of a list of keys for another node. One that takes parts continues KEYS as a
  /// scan.
  func keysBytesMax(_ form: AnswerForm) -> Int {
    min(answerBytesMax, form == .parts ? OutgoingStreams.shortBytesMax : Self.bytesMax(form))
  }

  private static func bytesMax(_ form: AnswerForm) -> Int {
    form == .released ? MachineLimits.sharedReplyBytesMax : .max
  }

  /// The answers as a client gets them; `nil`: ask for the result.
  mutating func write(
    _ question: ReadQuestion, _ machine: inout ShardGroupMachine,
    _ traffic: inout ShardTraffic, now: UInt64
  ) -> [UInt8]? {
    guard case .commands(let commands, let version) = question else { return nil }
    var counts = KeyCounts()
    // Before the call, because the machine would be copied for the time in which they are found.
    let (room, spansShards) = (replyCapacity, level.allowsMultiShardCommands)
    let bytesMax = min(
      budget.bytesMax,
      commands.count == 1 ? OutgoingStreams.shortBytesMax : MachineLimits.sharedReplyBytesMax)
    let answers = machine.write(
      commands, version, room: room, bytesMax: bytesMax, now: now, spansShards: spansShards, &counts
    )
    guard let answers else { return nil }
    traffic.countReads(commands, sizes: answers.sizes)
    if machine.recordsUse { keyUses.add(machine.noteUse(of: commands)) }
    self.counts += counts
    budget.spend(answers.bytes.count)
    // A value is written into space for the longest possible length.
    replyCapacity = min(max(max(answers.bytes.count + 32, room - room / 8), 256), 64 << 10)
    return answers.bytes
  }

  /// Reads for a Redis client of this node; `nil`: it must wait until answers have more memory.
  mutating func read(
    _ request: StoreRequest, inParts: Bool, _ machine: inout ShardGroupMachine,
    _ traffic: inout ShardTraffic, now: UInt64, _ turn: Moment
  )
    -> Reading?
  {
    guard request.keyedCommands != nil, budget.bytesMax < Limits.commandBytesMax else {
      return read(request, inParts ? .parts : .whole, &machine, &traffic, now: now)
    }
    var streamed: KeyedCommand?
    if inParts, streams.hasRoom, case .commands(let commands) = request {
      streamed = commands.first.flatMap { StreamedReply.isPossible(for: $0) ? $0 : nil }
    }
    let bytesMax = min(
      budget.bytesMax, streamed == nil ? .max : OutgoingStreams.shortBytesMax)
    let short = result(of: request, &machine, &traffic, now: now, bytesMax: bytesMax)
    // With several shards, a transaction that only reads has no other reason to fail.
    let isFailed = if case .multiExec(.result(.failed)) = short { true } else { false }
    guard short.isTooLong || isFailed && level.allowsMultiShardCommands else {
      return .result(short)
    }
    if let streamed, let answer = machine.longAnswer(to: streamed, now: now) {
      return .stream(answer)
    }
    if budget.delays(now: turn.monotonic) { return nil }
    return .result(result(of: request, &machine, &traffic, now: now))
  }

  /// Decides whether a read is answered at once, or in parts.
  mutating func read(
    _ request: StoreRequest, _ form: AnswerForm, _ machine: inout ShardGroupMachine,
    _ traffic: inout ShardTraffic, now: UInt64
  ) -> Reading {
    if case .commands(let commands) = request, commands.batching != nil {
      return .result(result(ofBatch: commands, &machine, &traffic, now: now))
    }
    if form == .parts, case .commands(let commands) = request, let first = commands.first,
      streams.hasRoom, StreamedReply.isPossible(for: first)
    {
      let short = result(
        of: request, &machine, &traffic, now: now, bytesMax: OutgoingStreams.shortBytesMax)
      guard short.isTooLong else { return .result(short) }
      if let answer = machine.longAnswer(to: first, now: now) { return .stream(answer) }
    }
    return .result(
      result(of: request, &machine, &traffic, now: now, bytesMax: Self.bytesMax(form)))
  }

  /// The most bytes of the replies to a batch. Nobody reserves memory for them, and each client may
  /// have a batch under way.
  private static func bytesMax(ofBatch commands: KeyedCommands) -> Int {
    min(max(128 << 10, commands.count << 10), 1 << 20)
  }

  private mutating func result(
    ofBatch commands: KeyedCommands, _ machine: inout ShardGroupMachine,
    _ traffic: inout ShardTraffic, now: UInt64
  ) -> StoreResult {
    var found = StoreResult.commands([])
    guard let number = leadership else { return found }
    if commands.batching != .versions {
      found = result(
        of: .commands(commands), &machine, &traffic, now: now,
        bytesMax: Self.bytesMax(ofBatch: commands))
    }
    if commands.batching == .replies { return found }
    let replies = Prepared.DryRun(serial: 0, holds: true, replies: found.replies, shown: [])
    return .observed(.seen(replies, machine.witness(of: commands, now: now, leadership: number)))
  }

  /// The result of a request that only reads.
  /// - Parameter bytesMax: a limit for the answer that is lower than that of the state machine.
  mutating func result(
    of request: StoreRequest, _ machine: inout ShardGroupMachine, _ traffic: inout ShardTraffic,
    now: UInt64, bytesMax: Int = .max
  ) -> StoreResult {
    var counts = KeyCounts()
    let bytesMax = min(bytesMax, answerBytesMax)
    let spansShards = level.allowsMultiShardCommands
    switch request {
    case .commands(let commands):
      var outcomes = machine.answer(
        commands, now: now, spansShards: spansShards, bytesMax: bytesMax, &counts)
      // A blocking command that finds something after all has taken it from a copy of the state.
      if commands.isWrite, !outcomes.tookNothing { outcomes = outcomes.map { _ in .later } }
      traffic.countReads(commands, outcomes)
      keyUses.add(machine.noteUse(of: commands))
      self.counts += counts
      return .commands(outcomes)
    case .multiExec(let transaction):
      let outcome = machine.answer(
        transaction, now: now, spansShards: spansShards, bytesMax: bytesMax, &counts)
      keyUses.add(machine.noteUse(of: transaction.commands))
      self.counts += counts
      return .multiExec(outcome)
    case .versions(let watched):
      return machine.versions(of: watched, now: now).map { .versions($0) } ?? .elsewhere
    case .values(let keys):
      return machine.values(of: keys, now: now, bytesMax: bytesMax).map { .values($0) }
        ?? .elsewhere
    case .observe(let question):
      guard let number = leadership else { return .observed(.changed) }
      let answer = machine.observe(question, now: now, leadership: number, &counts)
      if case .seen(let trial, _) = answer, trial.holds {
        traffic.countReads(question.commands, trial.replies.map { .reply($0) })
        keyUses.add(machine.noteUse(of: question.commands))
        self.counts += counts
      }
      return .observed(answer)
    // Other parts answer these.
    case .backup: return .backup(.lost)
    case .keyspace, .restore, .nativeTransaction: return .elsewhere
    }
  }
}
