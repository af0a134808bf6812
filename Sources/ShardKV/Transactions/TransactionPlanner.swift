import Basics
import RESP
import RedisCommands
import ShardMap

/// Finds out what the commands of a transaction over several groups answer and write, without
/// having any key itself.
///
/// It turns each command into steps, which have keys of one group. Their replies are missing at
/// first. When the groups have told them, the commands are carried out again, and get further.
package struct TransactionPlanner: Sendable {
  struct Step: Sendable {
    let group: GroupID
    let command: KeyedCommand
    var reply: RESPReply?
    /// Whether its command has failed as a whole, so that it must not be written.
    var isUndone = false
    /// Whether its command has gone on without the reply, which therefore must not be an error.
    var mustSucceed = false

    var isMissing: Bool { reply == nil && !isUndone }
  }

  /// How far a command has got.
  enum Progress {
    case reply(RESPReply)
    /// Replies are missing, but all its steps are known, so the next command can add its own.
    case asked
    /// Its next steps depend on replies that are missing.
    case waits
  }

  let configuration: Configuration
  private var steps: [Step] = []
  /// The position of the next step.
  private(set) var cursor = 0
  /// The number of steps that belong to finished commands.
  private var settled = 0
  /// The replies of the finished commands.
  package private(set) var replies: [RESPReply] = []
  /// Why the whole transaction must fail: a write has failed on which a reply relies, or the reply
  /// to a command is too long.
  package private(set) var error: CommandError?
  /// Whether the present command is called by a script, which may call others when it runs again.
  var isInScript = false

  package init(_ configuration: Configuration) { self.configuration = configuration }

  package func owner(of key: [UInt8]) -> GroupID {
    configuration.owner(of: configuration.layout.shard(of: key))
  }

  /// The steps without a reply, by group.
  package var missing: [GroupID: KeyedCommands] { commands(steps.filter(\.isMissing)) }

  /// The steps with a reply that may change keys, by group.
  package var writes: [GroupID: KeyedCommands] {
    commands(steps.filter { $0.reply != nil && $0.command.isWrite && !$0.isUndone })
  }

  private func commands(_ steps: [Step]) -> [GroupID: KeyedCommands] {
    steps.reduce(into: [:]) { $0[$1.group, default: []].append($1.command) }
  }

  /// Takes a group's replies to its ``missing`` steps; `false`: their number is wrong.
  package mutating func learn(_ replies: [RESPReply], from group: GroupID) -> Bool {
    let places = steps.indices.filter { steps[$0].group == group && steps[$0].isMissing }
    for (place, reply) in zip(places, replies) {
      steps[place].reply = reply
      if steps[place].mustSucceed, case .error(let text, _) = reply {
        error = CommandError(text: text)
      }
    }
    return places.count == replies.count
  }

  /// Carries out the unfinished commands as far as possible, up to the first script.
  /// - Parameter mayWait: whether the client can wait for elements: not in a transaction.
  package mutating func advance(_ commands: KeyedCommands, mayWait: Bool) {
    rewind()
    var isWhole = true
    for command in commands.dropFirst(replies.count) {
      if command.runsScript { return }
      switch execute(command, mayWait: mayWait) {
      case .reply(.error(let text, .tooLong)):
        error = CommandError(text: text)
        return
      case .reply(let reply): if isWhole { finish(with: reply) }
      case .asked: isWhole = false
      case .waits: return
      }
    }
  }

  /// Returns to the beginning of the first unfinished command.
  mutating func rewind() { cursor = settled }

  mutating func finish(with reply: RESPReply) {
    if isInScript { steps.removeLast(steps.count - cursor) }
    replies.append(reply)
    settled = cursor
  }

  /// Nothing of the present command is written, from this step on.
  mutating func undo(from first: Int) {
    for place in first..<cursor { steps[place].isUndone = true }
  }

  /// The reply to a command with keys of one group; `nil`: it is missing.
  mutating func ask(_ command: KeyedCommand) -> RESPReply? { step(command, mustSucceed: false) }

  mutating func ask(_ name: String, _ arguments: [UInt8]...) -> RESPReply? {
    KeyedCommand([Array(name.utf8)] + arguments).flatMap { ask($0) }
  }

  /// Adds a write whose reply is not needed. Its group tries it before the commit like any other
  /// step, and so agrees to it.
  mutating func tell(_ name: String, _ arguments: [UInt8]...) {
    if let command = KeyedCommand([Array(name.utf8)] + arguments) {
      _ = step(command, mustSucceed: true)
    }
  }

  private mutating func step(_ command: KeyedCommand, mustSucceed: Bool) -> RESPReply? {
    if isInScript, cursor < steps.count, steps[cursor].command != command {
      steps.removeLast(steps.count - cursor)
    }
    if cursor == steps.count {
      steps.append(
        Step(group: owner(of: command.keys.first ?? []), command: command, mustSucceed: mustSucceed)
      )
    }
    cursor += 1
    return steps[cursor - 1].reply
  }
}
