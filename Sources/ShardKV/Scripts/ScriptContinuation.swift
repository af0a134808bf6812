import KVBasics
import KVRESP
import KVRedisCommands
import KVShardCommands

/// A pass of a ``TransactionPlanner`` that runs in the thread for scripts, because its commands
/// include scripts or take long. Each pass runs the unfinished scripts from their beginning.
package struct ScriptContinuation: Sendable {
  /// All commands of the transaction.
  let commands: KeyedCommands
  package internal(set) var planner: TransactionPlanner
  /// Each script runs at this time and sees the same random numbers in each pass.
  let time: UInt64
  /// The times for the scripts that are not finished.
  package internal(set) var clock: ScriptClock
  private let seed: UInt64
  /// What the scripts that are finished by this pass have published.
  package internal(set) var messages: [ChannelMessage] = []
  /// Why the script at this position was ended, so that nothing of the transaction counts.
  package internal(set) var failure: (error: CommandError, place: Int)?

  /// - Parameter time: in milliseconds since 1970.
  package init(
    _ commands: KeyedCommands, _ planner: TransactionPlanner, time: UInt64, clock: ScriptClock,
    seed: UInt64
  ) {
    self.commands = commands
    self.planner = planner
    self.time = time
    self.clock = clock
    self.seed = seed
  }

  /// The scripts that the pass may run.
  package var scripts: KeyedCommands {
    KeyedCommands(commands.dropFirst(planner.replies.count).lazy.filter(\.runsScript))
  }

  fileprivate func seed(at place: Int) -> UInt64 { seed &+ UInt64(place) }
}

extension ScriptRun {
  /// Carries out the commands until they are finished or lack replies. They do not use the keys of
  /// this stage.
  package mutating func resume(
    _ script: inout ScriptContinuation, _ engine: inout some ScriptEngine
  ) {
    beginPass()
    script.planner.beginPass(isBesideLoop: true)
    var clock = script.clock
    let counts = counts
    for place in script.planner.replies.count..<script.commands.count {
      let command = script.commands[place]
      let goesOn =
        command.runsScript
        ? resume(&script, at: place, &clock, &engine)
        : script.planner.advance(command, at: place, mayWait: false)
      if !goesOn { break }
    }
    script.planner.endPass(of: script.commands)
    _ = awaitsAnswers(since: stage.mark, counts)
  }

  /// - Parameter clock: that of this pass, whose unfinished scripts get the same times in the next.
  /// - Returns: whether the pass can go on.
  private mutating func resume(
    _ script: inout ScriptContinuation, at place: Int, _ clock: inout ScriptClock,
    _ engine: inout some ScriptEngine
  ) -> Bool {
    let command = script.commands[place]
    var own = ScriptRun(stage.withoutKeys(time: script.time, seed: script.seed(at: place)))
    own.stage.wantKeys(for: script.commands)
    (own.stage.permissions, own.stage.clock) = (stage.permissions, clock)
    (own.stage.answers, own.stage.questions) = (stage.answers, stage.questions)
    own.stage.mayYield = stage.mayYield || stage.onlyReads
    script.planner.beginScript(command)
    // With a second reference to the planner, each script would copy all steps.
    own.stage.planner = script.planner
    script.planner = TransactionPlanner(script.planner.configuration, speculates: false)
    let outcome = own.runScript(command, &engine)
    if let planner = own.stage.planner.take() { script.planner = planner }
    script.planner.endScript()
    (stage.permissions, clock) = (own.stage.permissions, own.stage.clock)
    stage.questions = own.wasStopped ? ServerQuestions() : own.stage.questions
    if own.stage.obstacle == .yielded {
      for text in own.stage.evaluated { stage.addEvaluated(text) }
      noteYield()
    }
    guard case .reply(let reply) = outcome else { return false }
    if stage.machine.bugs.contains(.guessesTrusted) { script.planner.trustGuesses() }
    guard script.planner.isCertain || own.wasStopped else {
      return !own.isOver && !script.planner.pass.isExhausted
    }
    script.clock = clock
    counts = (counts.finished + own.counts.finished, counts.ended + own.counts.ended)
    for text in own.stage.texts { stage.add(text) }
    for text in own.stage.evaluated { stage.addEvaluated(text) }
    for line in own.stage.lines { stage.log(Array(line.text.utf8), isWarning: line.isWarning) }
    stage.note(own.stage.denials)
    if own.isOver, case .error(let text, _) = reply {
      script.failure = (CommandError(text: text), place)
      return false
    }
    if ReturnedMessages.areWanted(of: place, in: script.commands) {
      script.planner.finish(
        with: own.stage.addKeys(to: ReturnedMessages.add(own.stage.published, to: reply)))
    } else {
      script.planner.finish(with: own.stage.addKeys(to: reply))
      script.messages += own.stage.published
    }
    return true
  }
}

extension ScriptStage {
  /// So many looks of the engine are about a million of its instructions.
  private static var idleLooksMax: Int { 100 }

  /// Whether the present script has got a reply that may be wrong, so that nothing of it counts.
  package var isGuessing: Bool { planner?.pass.isGuessing ?? false || !questions.isEmpty }

  /// The same as ``isInterrupted``, for the engine to ask now and then. After a wrong guess, a
  /// script might never end.
  package mutating func mustEnd(isAskedToYield: Bool = false) -> Bool {
    if !isInterrupted, mustYield(isAsked: isAskedToYield) {
      _ = interrupt(.yielded)
    }
    idleLooks += 1
    if idleLooks > Self.idleLooksMax, !isInterrupted, isGuessing { _ = interrupt(.otherGroups) }
    return isInterrupted
  }

  private func mustYield(isAsked: Bool) -> Bool {
    // A pass of a transaction changes nothing, so it can always run again.
    guard case .none = planner else { return isAsked && mayYield }
    return onlyReads ? isAsked || hasWritten : isAsked && mayYield && !hasWritten
  }

  mutating func rehearse(_ command: KeyedCommand) -> RESPReply {
    idleLooks = 0
    if case .reply(let reply)? = planner?.execute(command, mayWait: false) { return reply }
    return interrupt(.otherGroups)
  }
}
