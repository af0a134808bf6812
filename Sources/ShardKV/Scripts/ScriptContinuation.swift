import Basics
import RedisCommands

/// A script in a transaction over several groups. It runs from its beginning again and again, each
/// time with the replies to more of its calls.
package struct ScriptContinuation: Sendable {
  package let command: KeyedCommand
  package internal(set) var planner: TransactionPlanner
  /// The script sees this time and these random numbers in each run.
  let time: UInt64
  let seed: UInt64
  /// What the script has published, once it has finished.
  package internal(set) var messages: [ChannelMessage] = []
  /// Why the script was ended from outside, so that nothing of it counts.
  package internal(set) var error: CommandError?

  /// - Parameter time: in milliseconds since 1970.
  package init(_ command: KeyedCommand, _ planner: TransactionPlanner, time: UInt64, seed: UInt64) {
    self.command = command
    self.planner = planner
    self.time = time
    self.seed = seed
  }
}

extension ScriptRun {
  /// Runs the script until it ends or lacks a reply. It does not use the keys of this stage.
  package mutating func resume(
    _ script: inout ScriptContinuation, _ engine: inout some ScriptEngine
  ) {
    script.planner.rewind()
    script.planner.isInScript = true
    defer { script.planner.isInScript = false }
    var own = ScriptRun(stage.stage(for: script))
    let outcome = own.runScript(script.command, &engine)
    script.planner = own.stage.planner ?? script.planner
    guard case .reply(let reply) = outcome else { return }
    counts = (counts.finished + own.counts.finished, counts.ended + own.counts.ended)
    for text in own.stage.texts { stage.add(text) }
    for line in own.stage.lines { stage.log(Array(line.text.utf8), isWarning: line.isWarning) }
    if own.isOver, case .error(let text, _) = reply { script.error = CommandError(text: text) }
    script.planner.finish(with: reply)
    script.messages = own.stage.published
  }
}
