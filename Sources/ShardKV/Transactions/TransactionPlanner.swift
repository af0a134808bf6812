import KVBasics
import KVRESP
import KVRedisCommands
import KVShardMap

/// Finds out what the commands of a transaction over several groups answer and write, without
/// having any key itself.
///
/// It turns each command into steps, which have keys of one group. Their replies are missing at
/// first. When the groups have told them, the next *pass* carries the commands out again, and gets
/// further. Where a pass needs a missing reply it goes on with a guess, so that one round tries
/// many steps. Only a pass without guesses finishes a command.
package struct TransactionPlanner: Sendable {
  struct Step: Sendable {
    let group: GroupID
    let command: KeyedCommand
    /// The position of the transaction's command to which it belongs.
    let place: Int
    var reply: RESPReply?
    /// The reply of a ``WriteModel``.
    var prediction: RESPReply?
    /// Whether its command has failed as a whole, so that it must not be written.
    var isUndone = false
    /// Whether its command has gone on without the reply, which therefore must not be an error.
    var mustSucceed = false
    /// Whether it follows a guess, so that the transaction may not need it.
    var isSpeculative = false
    /// Whether a pass has used its reply.
    var isSeen = false

    var isMissing: Bool { if case nil = reply { !isUndone } else { false } }
    var isWritten: Bool { command.isWrite && !isMissing && !isUndone }
  }

  /// How far a command has got.
  enum Progress {
    case reply(RESPReply)
    /// Replies are missing, but all its steps are known, so the next command can add its own.
    case asked
    /// Its next steps depend on replies that are missing.
    case waits
  }

  /// The state of one pass through the unfinished commands.
  struct Pass: Sendable {
    /// Whether it runs in the thread for scripts, where it may take long.
    var isBesideLoop = false
    /// Whether all its commands so far are finished.
    var isWhole = true
    var isGuessing = false
    /// Whether it may add no more steps.
    var isExhausted = false
    /// The first step of the present script; `nil`: the command is no script.
    var scriptStart: Int?
    /// The position of the present command, unless it is a script.
    var place = 0
  }

  /// The most steps of one script, which bounds its memory.
  package static let scriptStepsMax = 250_000

  let configuration: Configuration
  /// No guess leads to a step for these groups, which do not answer.
  private let avoided: Set<GroupID>
  /// `nil`: a pass ends at the first missing reply that it needs.
  private var guesses: ReplyGuesses?
  private var steps: [Step] = []
  /// The step of each command that is independent of all that need rounds; empty: none is.
  private var independent: [Int?] = []
  /// The position of the next step.
  private(set) var cursor = 0
  /// The number of steps that belong to finished or independent commands.
  private var settled = 0
  private(set) var pass = Pass()
  /// The lengths of queues at the present step, and behind the finished commands. Any write but a
  /// pop makes them unknown.
  var lengths = QueueLengths()
  private var settledLengths = QueueLengths()
  package var bugs: PlantedBugs = []
  /// The replies of the finished commands.
  package private(set) var replies: [RESPReply] = []
  /// Why the whole transaction must fail: a write has failed on which a reply relies, or the reply
  /// to a command is too long.
  package private(set) var error: CommandError?

  /// - Parameter time: when the commands run, in milliseconds since 1970. Only guesses need it.
  package init(
    _ configuration: Configuration, speculates: Bool, time: UInt64 = 1,
    avoiding avoided: Set<GroupID> = []
  ) {
    self.configuration = configuration
    self.avoided = avoided
    guesses = speculates ? ReplyGuesses(time: time) : nil
  }

  package func owner(of key: [UInt8]) -> GroupID {
    configuration.owner(of: configuration.layout.shard(of: key))
  }

  // Rounds.

  package var hasMissing: Bool { steps.contains(where: \.isMissing) }

  /// Whether some of the missing steps may not be needed.
  package var isSpeculating: Bool { steps.contains { $0.isMissing && $0.isSpeculative } }

  /// The groups of the steps that no guess has led to.
  package var certainGroups: Set<GroupID> {
    Set(steps.lazy.filter { !$0.isSpeculative }.map(\.group))
  }

  /// The steps without a reply, by group.
  package var missing: [GroupID: KeyedCommands] {
    commands(steps.indices.filter { steps[$0].isMissing })
  }

  /// The steps with a reply that may change keys, by group and in the order of their commands.
  package var writes: [GroupID: KeyedCommands] {
    commands(independent.isEmpty ? written : written.sorted { steps[$0].place < steps[$1].place })
  }

  /// Those of them that the ``missing`` steps may have to see.
  package var relevantWrites: [GroupID: KeyedCommands] {
    commands(written.filter { independent.isEmpty || independent[steps[$0].place] == nil })
  }

  private var written: [Int] { steps.indices.filter { steps[$0].isWritten } }

  private func commands(_ places: [Int]) -> [GroupID: KeyedCommands] {
    var found: [GroupID: KeyedCommands] = [:]
    for place in places { found[steps[place].group, default: []].append(steps[place].command) }
    return found
  }

  /// Takes a group's replies to its ``missing`` steps; `false`: their number is wrong.
  package mutating func learn(_ replies: [RESPReply], from group: GroupID) -> Bool {
    let places = steps.indices.filter { steps[$0].group == group && steps[$0].isMissing }
    for (place, reply) in zip(places, replies) {
      steps[place].reply = reply
      if !steps[place].isSpeculative { checkSuccess(place) }
    }
    return places.count == replies.count
  }

  private mutating func checkSuccess(_ place: Int) {
    guard steps[place].mustSucceed, case .error(let text, _)? = steps[place].reply else { return }
    error = CommandError(text: text)
  }

  // Passes. None may begin while replies are missing.

  /// Carries out the unfinished commands as far as possible. If no reply is missing afterwards and
  /// a command is unfinished, a ``ScriptContinuation`` must go on.
  /// - Parameter mayWait: whether the client can wait for elements: not in a transaction.
  package mutating func advance(_ commands: KeyedCommands, mayWait: Bool) {
    if steps.isEmpty, replies.isEmpty {
      steps.reserveCapacity(commands.count)
      addIndependentSteps(of: commands)
    }
    beginPass(isBesideLoop: false)
    for place in replies.count..<commands.count {
      guard !commands.facts[place].runsScript, advance(commands[place], at: place, mayWait: mayWait)
      else {
        break
      }
    }
    endPass(of: commands)
  }

  /// They come first, so that no wrong guess drops them.
  private mutating func addIndependentSteps(of commands: KeyedCommands) {
    for place in commands.independentPlaces {
      if independent.isEmpty { independent = Array(repeating: nil, count: commands.count) }
      independent[place] = steps.count
      let group = configuration.owner(ofCommand: place, in: commands) ?? .none
      steps.append(Step(group: group, command: commands[place], place: place))
    }
    settled = steps.count
  }

  mutating func beginPass(isBesideLoop: Bool) {
    (cursor, pass) = (settled, Pass(isBesideLoop: isBesideLoop))
    lengths = settledLengths
    guesses?.beginPass()
  }

  mutating func endPass(of commands: KeyedCommands) {
    guesses?.endPass()
    if replies.count == commands.count { steps.removeLast(steps.count - settled) }
  }

  /// Carries out a command that is no script.
  /// - Returns: whether the pass can go on.
  mutating func advance(_ command: KeyedCommand, at place: Int, mayWait: Bool) -> Bool {
    guesses?.begin(command)
    pass.place = place
    let progress: Progress =
      if !independent.isEmpty, let step = independent[place] {
        steps[step].reply.map { .reply($0) } ?? .asked
      } else {
        execute(command, mayWait: mayWait)
      }
    switch progress {
    case .reply(.error(let text, .tooLong)):
      if isCertain { error = CommandError(text: text) }
      return false
    case .reply(let reply): finish(with: reply)
    case .asked: pass.isWhole = false
    case .waits: return false
    }
    return !pass.isExhausted
  }

  /// Whether a ``WriteModel`` follows this pass, and no earlier pass has made this its next step.
  func isNewToModel(_ command: KeyedCommand) -> Bool {
    guesses?.hasModel == true && (cursor == steps.count || steps[cursor].command != command)
  }

  /// Whether the present command has got only true replies, and all before it are finished.
  var isCertain: Bool { pass.isWhole && !pass.isGuessing }

  /// The present command has this reply, which counts if it ``isCertain``.
  mutating func finish(with reply: RESPReply) {
    guard isCertain else { return }
    replies.append(reply)
    (settled, settledLengths) = (cursor, lengths)
  }

  mutating func beginScript(_ command: KeyedCommand) {
    guesses?.begin(command)
    pass.scriptStart = cursor
  }

  mutating func endScript() { pass.scriptStart = nil }

  /// Takes the guesses of this pass for the truth, as a planted bug.
  mutating func trustGuesses() { pass.isGuessing = false }

  /// Ends the pass at the present command, whose next steps would be too costly for a guess.
  mutating func exhaust() { pass.isExhausted = true }

  // Steps.

  /// Nothing of the present command is written, from this step on.
  mutating func undo(from first: Int) {
    guard !pass.isGuessing else { return exhaust() }
    // Later steps were tried on what these had written.
    if steps[first..<cursor].contains(where: { !$0.isUndone }) { dropRest() }
    for place in first..<cursor { steps[place].isUndone = true }
  }

  /// The reply to a command with keys of one group; `nil`: it is missing.
  mutating func ask(_ command: KeyedCommand) -> RESPReply? {
    step(command, mustSucceed: false).flatMap { steps[$0].reply }
  }

  /// The same for a reply on which the next steps depend. It may be a guess.
  mutating func need(_ command: KeyedCommand) -> RESPReply? {
    guard let place = step(command, mustSucceed: false) else { return nil }
    if pass.scriptStart != nil, command.isWrite { guesses?.note(write: command) }
    guard let reply = steps[place].reply else {
      let guess = guesses?.guess(command, prediction: steps[place].prediction)
      if guess != nil { pass.isGuessing = true }
      return guess
    }
    if !steps[place].isSeen { guesses?.learn(reply, to: command) }
    steps[place].isSeen = true
    guesses?.confirm(reply, to: command)
    return reply
  }

  mutating func need(_ name: String, _ arguments: [UInt8]...) -> RESPReply? {
    KeyedCommand([Array(name.utf8)] + arguments).flatMap { need($0) }
  }

  /// Adds a write whose reply is not needed. Its group tries it before the commit like any other
  /// step, and so agrees to it.
  mutating func tell(_ name: String, _ arguments: [UInt8]...) {
    tell([Array(name.utf8)] + arguments)
  }

  mutating func tell(_ words: [[UInt8]]) {
    if let command = KeyedCommand(words) { _ = step(command, mustSucceed: true) }
  }

  /// - Returns: the position of the step; `nil`: the pass must end without it.
  private mutating func step(_ command: KeyedCommand, mustSucceed: Bool) -> Int? {
    if let start = pass.scriptStart, cursor - start >= Self.scriptStepsMax {
      if isCertain { error = Self.tooManySteps }
      exhaust()
    }
    if pass.isExhausted { return nil }
    if command.isWrite { lengths = QueueLengths() }
    // A script may behave differently although it gets the same replies.
    if cursor < steps.count, steps[cursor].isSpeculative || pass.scriptStart != nil,
      steps[cursor].command != command
    {
      dropRest()
    }
    if cursor < steps.count {
      (steps[cursor].isSpeculative, steps[cursor].mustSucceed) = (false, mustSucceed)
      checkSuccess(cursor)
    } else {
      let (layout, keys) = (configuration.layout, command.keys)
      let group = configuration.owner(
        of: keys.isEmpty ? ShardID(0) : layout.shard(ofKey: 0, in: keys))
      if pass.isGuessing, !maySpeculate(on: command, at: group) {
        exhaust()
        return nil
      }
      steps.append(
        Step(
          group: group, command: command, place: pass.place, mustSucceed: mustSucceed,
          isSpeculative: pass.isGuessing))
    }
    steps[cursor].prediction = guesses?.predict(command)
    cursor += 1
    return cursor - 1
  }

  /// A step that may not be needed must not make the transaction fail.
  private func maySpeculate(on command: KeyedCommand, at group: GroupID) -> Bool {
    group != .none && !avoided.contains(group)
      && command.facts.keyPlaces.allSatisfy {
        command.arguments.range($0).count <= Limits.keyBytesMax
      }
  }

  private mutating func dropRest() {
    guard cursor < steps.count else { return }
    guesses?.keep(steps[cursor...])
    steps.removeLast(steps.count - cursor)
  }

  private static let tooManySteps = CommandError(
    "ERR a script with keys of several groups may call \(scriptStepsMax) commands. Give the keys a "
      + "common tag in braces, such as {user1}:name. Nothing was changed")
}
