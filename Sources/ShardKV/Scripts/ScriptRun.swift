import KVBasics
import KVDataCommands
import KVRESP
import KVRedisCommands
import KVShardCommands

/// Carries out requests with scripts on a ``ScriptStage``, one after the other.
package struct ScriptRun: Sendable {
  package var stage: ScriptStage
  /// Whether nothing more may run on this stage, because a script was ended that had written, or
  /// because there is enough for one entry.
  package private(set) var isOver = false

  /// Why nothing of the last request was carried out; `nil`: something was, or it has a result.
  private var obstacle: ScriptStage.Obstacle?
  /// Whether the reason is that a script in it has used a key of another group.
  package var needsOtherGroups: Bool { obstacle == .otherGroups }
  /// Whether the reason is that its script has yielded.
  package var hasYielded: Bool { obstacle == .yielded }
  /// What its scripts must know before it runs again; `nil`: that is not the reason.
  package var questions: [ServerQuestion]? { obstacle == .unanswered ? asked : nil }
  private var asked: [ServerQuestion] = []
  /// Whether a script was ended from outside.
  private(set) var wasStopped = false

  /// How many scripts have run to their end, and how many were ended.
  package internal(set) var counts = (finished: 0, ended: 0)

  /// The size of the replies so far, in bytes.
  package private(set) var replyBytes = 0

  /// Enough for one batch, whose replies nobody has reserved memory for.
  private static let replyBytesMax = 1 << 20
  /// Enough for one entry.
  private static let entryBytes = 512 << 10
  private var isFull: Bool { stage.writtenBytes > Self.entryBytes || stage.budget.isShort }

  /// Whether another request may begin.
  package var takesMore: Bool { !isOver && replyBytes < Self.replyBytesMax }

  /// Carries out a request.
  /// - Returns: `nil` if its replies have more than `bytesMax` bytes, and it has not freed about as
  ///   much. Nothing of it counts then.
  package mutating func withShortReplies<Result>(bytesMax: Int, _ body: (inout ScriptRun) -> Result)
    -> Result?
  {
    let (mark, before) = (stage.mark, replyBytes)
    let stored = bytesMax == .max ? 0 : stage.machine.memoryBytes
    let result = body(&self)
    guard replyBytes - before > bytesMax, !isOver,
      2 * (stored - stage.machine.memoryBytes) < replyBytes - before
    else { return result }
    if stage.hasEffects(since: mark) {
      stage.cut(to: mark)
      isOver = true
    }
    replyBytes = before
    return nil
  }

  package init(_ stage: ScriptStage) { self.stage = stage }

  /// Carries out commands that a client has sent together. Each is independent of the others.
  package mutating func run(
    _ commands: KeyedCommands, _ engine: inout some ScriptEngine
  ) -> [CommandOutcome] {
    var room = stage.machine.replyBytesMax
    obstacle = nil
    stage.wantKeys(for: commands)
    return commands.indices.map { place in
      guard !isOver else { return .later }
      let (mark, counts) = (stage.mark, counts)
      var outcome = run(commands[place], &engine, room: &room)
      obstacle = stage.obstacle
      if awaitsAnswers(since: mark, counts) { outcome = .later }
      // A later command is the first when it is sent again.
      if place > 0 { obstacle = nil }
      // Later commands must not overtake one that is sent again.
      isOver = isOver || isFull || !outcome.isReply || stage.onlyReads || engine.isAskedToYield
      guard case .reply(let reply) = outcome, commands.runsScript else { return outcome }
      return .reply(stage.addKeys(to: reply))
    }
  }

  /// Carries out EXEC. If one of its scripts is ended, nothing of the transaction counts.
  package mutating func run(
    _ transaction: Transaction, _ engine: inout some ScriptEngine
  ) -> TransactionOutcome {
    obstacle = nil
    let place = stage.place(of: transaction.keys)
    guard case .served = place else { return place.transactionOutcome }
    guard stage.holds(transaction.conditions) else { return .result(.changed) }
    stage.wantKeys(for: transaction.commands)
    let (mark, counts) = (stage.mark, counts)
    var room = stage.machine.replyBytesMax
    var replies: [RESPReply] = []
    for (place, command) in transaction.commands.enumerated() {
      let start = stage.mark
      let outcome = run(command, &engine, room: &room)
      if case .reply(let reply) = outcome, !isOver {
        let returnsMessages = ReturnedMessages.areWanted(of: place, in: transaction.commands)
        let messages = returnsMessages ? stage.takeMessages(since: start) : []
        replies.append(stage.addKeys(to: ReturnedMessages.add(messages, to: reply)))
        continue
      }
      stage.cut(to: mark)
      isOver = true
      obstacle = stage.obstacle
      if awaitsAnswers(since: mark, counts) || obstacle != nil { return .notReady }
      switch outcome {
      case .reply(.error(let text, _)): return .result(.failed(CommandError(text: text)))
      case .reply, .later: return .result(.failed(Self.tooLong))
      case .wrongGroup: return .wrongGroup
      case .notReady: return .notReady
      }
    }
    if awaitsAnswers(since: mark, counts) { return .notReady }
    isOver = isFull || engine.isAskedToYield
    return .result(.applied(replies))
  }

  /// Whether the request that has just run has questions about the server. What it has done is then
  /// forgotten, back to this mark and these ``counts``.
  mutating func awaitsAnswers(since mark: ScriptStage.Mark, _ counts: (Int, Int)) -> Bool {
    if stage.questions.isEmpty { return false }
    (asked, stage.questions) = (stage.questions.merged, ServerQuestions())
    if wasStopped { return false }
    stage.cut(to: mark)
    (self.counts, obstacle, isOver) = (counts, .unanswered, true)
    return true
  }

  /// Makes the entry depend on one of these shards, which takes what is loaded along when it moves.
  /// - Returns: `false` if shards are named, but the group serves none of them.
  package mutating func require(oneOf shards: Range<Int>) -> Bool {
    guard stage.machine.rules.versionsSharedState, !shards.isEmpty else { return true }
    guard let shard = stage.machine.served(in: shards).first else { return false }
    _ = stage.use(shard)
    return true
  }

  /// SCRIPT LOAD: the answer is the script's SHA-1.
  package mutating func load(_ text: [UInt8], _ engine: inout some ScriptEngine) -> RESPReply {
    // From another group or a backup, which has checked it.
    if let library = FunctionLibrary(stored: text) {
      for function in library.functions where stage.machine.rules.versionsSharedState {
        guard let (other, _) = stage.function(function.name), other.key != library.key else {
          continue
        }
        return .error(CommandError("ERR Function ", bytes: function.name, " already exists").text)
      }
      stage.add(text)
      return .bulk(library.name)
    }
    if let error = engine.check(text) { return .error(error.text) }
    stage.add(text)
    return .bulk(SHA1(of: text).digits)
  }

  private static let tooLong = CommandError(
    "ERR the answers of the transaction are too long together. Nothing was changed")

  /// - Parameter room: the most bytes of the reply.
  private mutating func run(
    _ command: KeyedCommand, _ engine: inout some ScriptEngine, room: inout Int
  ) -> CommandOutcome {
    let mark = stage.mark
    let outcome = command.runsScript ? runScript(command, &engine) : stage.execute(command)
    guard case .reply(let reply) = outcome else { return outcome }
    if !command.runsScript, let refusal = stage.refusal {
      // This also ends a transaction, of which no part may stay.
      stage.cut(to: mark)
      isOver = true
      return .reply(.error(refusal.text))
    }
    // The client's node asks for such a read again, in parts, and a transaction fails.
    if !command.runsScript, reply.isTooLong { isOver = true }
    let bytes = ReplyBudget.bytes(of: reply)
    if bytes <= room {
      room -= bytes
      replyBytes += bytes
      return outcome
    }
    // The stage has the command's effects, so that nothing more may run on it.
    stage.cut(to: mark)
    isOver = true
    let most = stage.machine.replyBytesMax
    guard room == most else { return .later }
    return .reply(
      .error("ERR the answer would be longer than \(most) bytes. Nothing was changed"))
  }

  mutating func runScript(
    _ command: KeyedCommand, _ engine: inout some ScriptEngine
  ) -> CommandOutcome {
    if command.isKeylessCall { return runKeylessCall(command, &engine) }
    let name = command.description.name
    if name == "fcall" || name == "fcall_ro" { return runFunction(command, &engine) }
    if command.facts.flags.contains(.readOnly),
      ReturnedMessages.isRequest(command) || ReturnedKeys.isRequest(command)
    {
      return .reply(.null)
    }
    let arguments = command.arguments
    let isKnown = name == "evalsha" || name == "evalsha_ro"
    let given = isKnown ? nil : arguments[1]
    let digest = given.map { SHA1(of: $0) } ?? SHA1(digits: arguments.bytes, in: arguments.range(1))
    guard let digest, let text = given ?? stage.text(of: digest) else {
      return .reply(.error("NOSCRIPT No matching script. Please use EVAL."))
    }
    return run(command, text, digest, isKnown: isKnown, .whole, isReadOnly: false, &engine)
  }

  /// Forgets how the last request has ended, before the pass of a transaction.
  mutating func beginPass() { (obstacle, wasStopped) = (nil, false) }

  /// A script of that pass has yielded, so the pass must run again.
  mutating func noteYield() { (obstacle, isOver) = (.yielded, true) }

  /// A command within MULTI that names no keys, and needs the leader.
  private mutating func runKeylessCall(
    _ command: KeyedCommand, _ engine: inout some ScriptEngine
  ) -> CommandOutcome {
    guard let (call, database) = command.keylessCall else {
      return .reply(.error(CommandError.syntax.text))
    }
    do throws(CommandError) {
      try stage.permissions.begin(command)
    } catch {
      return .reply(.error(error.text))
    }
    stage.begin(isReadOnly: false, database: database)
    let reply: RESPReply
    switch call {
    case .keyspace(.scripts(.load(let text))): reply = load(text, &engine)
    case .keyspace(let call):
      // A group may have joined since the command was queued. The others must not run without it.
      if stage.shards(for: call) == nil { isOver = true }
      reply = stage.answer(call, flushingBy: command)
    case .messages(let question): reply = stage.answer(question)
    case .server(.info): reply = stage.keyspaceSection
    default: reply = .error(CommandError.syntax.text)
    }
    return stage.obstacle == nil ? .reply(reply) : .notReady
  }

  /// FCALL.
  private mutating func runFunction(
    _ command: KeyedCommand, _ engine: inout some ScriptEngine
  ) -> CommandOutcome {
    let name = command.arguments[1]
    guard let (library, function) = stage.function(name) else {
      return .reply(.error("ERR Function not found"))
    }
    if command.description.flags.contains(.readOnly), !function.isReadOnly {
      return .reply(.error("ERR Can not execute a script with write flag using *_ro command."))
    }
    return run(
      command, library.code, library.digest, isKnown: true, .function(function.name),
      isReadOnly: function.isReadOnly, &engine)
  }

  private mutating func run(
    _ command: KeyedCommand, _ text: [UInt8], _ digest: SHA1, isKnown: Bool,
    _ part: ScriptCall.Part, isReadOnly: Bool, _ engine: inout some ScriptEngine
  ) -> CommandOutcome {
    let arguments = command.arguments
    let place = stage.place(of: command)
    guard case .served = place else { return place.outcome }
    do throws(CommandError) {
      try stage.permissions.begin(command)
    } catch {
      return .reply(.error(error.text))
    }
    let mark = stage.mark
    stage.begin(
      isReadOnly: isReadOnly || command.description.flags.contains(.readOnly),
      database: ScriptCommand.database(of: arguments))
    stage.budget.allow(arguments)
    var call = ScriptCall(text: text, digest: digest, command)
    call.part = part
    let result = engine.run(call, on: &stage)
    if case .ended = result { stage.forgetObstacle() }
    if let obstacle = stage.obstacle {
      isOver = true
      stage.cut(to: mark)
      // The lane for slow scripts stores nothing.
      if obstacle == .yielded, !isKnown { stage.addEvaluated(text) }
      return obstacle == .notReady ? .notReady : .later
    }
    switch result {
    case .invalid(let error): return .reply(.error(error.text))
    // A call whose reply is too long ends the script with an error that says nothing was changed.
    case .finished(let reply) where stage.refusal == nil && !stage.isExcess(reply):
      counts.finished += 1
      if !isKnown, !stage.machine.scripts.contains(digest) { stage.addEvaluated(text) }
      return .reply(reply)
    case .finished(let reply):
      isOver = true
      counts.ended += 1
      stage.cut(to: mark)
      return .reply(stage.refusal.map { .error($0.text) } ?? reply)
    case .ended(let error):
      (isOver, wasStopped) = (true, true)
      counts.ended += 1
      stage.cut(to: mark)
      return .reply(.error(error.text))
    }
  }
}

extension ScriptStage {
  /// Lets the scripts among these commands note the keys that they read, if their client asks.
  mutating func wantKeys(for commands: KeyedCommands) {
    returnedKeys = ReturnedKeys.areWanted(in: commands) ? ReturnedKeys() : nil
  }

  /// The reply of the latest command, with the keys that were noted for it.
  mutating func addKeys(to reply: RESPReply) -> RESPReply {
    guard let keys = returnedKeys else { return reply }
    returnedKeys = ReturnedKeys()
    return keys.added(to: reply)
  }
}
