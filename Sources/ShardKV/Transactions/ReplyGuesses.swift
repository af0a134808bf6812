import KVDataCommands
import KVKeyspace
import KVRESP
import KVRedisCommands

/// Guesses the replies that a ``TransactionPlanner`` lacks, so that it finds many steps in one
/// pass. A wrong guess costs time, and never changes a result.
struct ReplyGuesses: Sendable {
  private struct Shape: Hashable, Sendable {
    let command: Int32
    let argumentCount: Int
  }

  private struct DroppedReply: Sendable {
    let reply: RESPReply
    /// Whether the ``WriteModel`` has predicted it, so it probably follows from earlier steps.
    let isPredicted: Bool
  }

  /// How many guesses a pass earns with each new reply, and with each element of it. So a loop that
  /// is guessed correctly grows by this factor in each pass, and one that is not stays short.
  private static let growth = 16
  /// The first passes have learned nothing yet, and get guesses for free.
  private static let freePasses = 3
  private static let freeGuesses = 256
  /// A command counts once more for each of so many bytes.
  private static let bytesPerGuess = 256
  /// Longer replies and commands are not compared or repeated.
  private static let shortBytesMax = 4 << 10
  /// After so many passes with a wrong guess, a ``WriteModel`` is worth its time.
  private static let missesBeforeModel = 2

  /// The replies to steps that were tried behind a wrong guess, the first one last. Most of them
  /// will be needed in another order.
  private var dropped: [[KeyHash]: [DroppedReply]] = [:]
  /// The latest reply to commands of each shape, because loops mostly find similar keys.
  private var latest: [Shape: RESPReply] = [:]
  /// What this pass has set last, by key and field, because scripts read such values again.
  private var written: [[UInt8]: [[UInt8]?: [UInt8]]] = [:]
  private var allowance = 0
  private var passes = 0
  private var misses = 0
  private var model: WriteModel?
  private let time: UInt64

  /// - Parameter time: that of the transaction, in milliseconds since 1970.
  init(time: UInt64) { self.time = time }

  mutating func beginPass() {
    (passes, written) = (passes + 1, [:])
    allowance = passes <= Self.freePasses ? Self.freeGuesses : 0
    if misses >= Self.missesBeforeModel { model = WriteModel(time: time) }
  }

  var hasModel: Bool { model != nil }

  mutating func endPass() { model = nil }

  /// The pass has come to a step. Returns its reply if only the earlier steps of the pass had
  /// written; `nil`: that is not known.
  mutating func predict(_ command: KeyedCommand) -> RESPReply? { model?.run(command) }

  /// The step of the latest prediction has this reply.
  mutating func confirm(_ reply: RESPReply, to command: KeyedCommand) {
    model?.learn(reply, to: command)
  }

  /// The pass has reached a command of the client.
  mutating func begin(_ command: KeyedCommand) {
    if passes <= Self.freePasses { allowance += Self.growth * command.arguments.count }
  }

  /// The pass has used a reply that no earlier pass has seen.
  mutating func learn(_ reply: RESPReply, to command: KeyedCommand) {
    allowance += Self.growth * (Self.weight(of: command) + Self.elementCount(of: reply))
    guard !reply.isError, ReplyBudget.bytes(of: reply) <= Self.shortBytesMax else { return }
    latest[Self.shape(of: command)] = reply
  }

  /// The pass has come to a write.
  mutating func note(write command: KeyedCommand) {
    let (name, arguments) = (command.description.name, command.arguments)
    let isShort = arguments.argumentBytes <= Self.shortBytesMax
    if name == "set", isShort,
      !arguments.indices.dropFirst(3).contains(where: { arguments.isWord("NX", at: $0) })
    {
      written[arguments[1]] = [nil: arguments[2]]
    } else if name == "hset", isShort, arguments.count == 4 {
      written[arguments[1], default: [:]][arguments[2]] = arguments[3]
    } else if !written.isEmpty {
      for key in command.keys { written[key] = nil }
    }
  }

  private func writtenValue(for command: KeyedCommand) -> [UInt8]? {
    let name = command.description.name
    guard !written.isEmpty, name == "get" || name == "hget" else { return nil }
    return written[command.arguments[1]]?[name == "get" ? nil : command.arguments[2]]
  }

  /// Keeps the replies to steps that turned out to be in the wrong place.
  mutating func keep(_ steps: ArraySlice<TransactionPlanner.Step>) {
    (dropped, misses) = ([:], misses + 1)
    for step in steps.reversed() {
      guard let reply = step.reply else { continue }
      dropped[Self.name(of: step.command), default: []].append(
        DroppedReply(reply: reply, isPredicted: reply == step.prediction))
    }
  }

  /// `nil`: this pass has guessed enough.
  mutating func guess(_ command: KeyedCommand, prediction: RESPReply?) -> RESPReply? {
    if !dropped.isEmpty, let last = dropped[Self.name(of: command)]?.popLast() {
      learn(last.reply, to: command)
      confirm(last.reply, to: command)
      if last.isPredicted, let prediction { return prediction }
      return writtenValue(for: command).map { .bulk($0) } ?? last.reply
    }
    allowance -= Self.weight(of: command)
    guard allowance >= 0 else { return nil }
    if let value = writtenValue(for: command) { return .bulk(value) }
    let shape = Self.shape(of: command)
    if let reply = latest[shape] { return reply }
    var nothing = ScratchStore()
    // Some commands would allocate many megabytes.
    let reply = command.description.creation == nil ? nothing.run(command, now: 1) : .integer(0)
    if !reply.isError { latest[shape] = reply }
    return reply
  }

  private static func shape(of command: KeyedCommand) -> Shape {
    Shape(command: command.facts.number, argumentCount: command.arguments.count)
  }

  private static func name(of command: KeyedCommand) -> [KeyHash] {
    let arguments = command.arguments
    let isShort = arguments.argumentBytes <= shortBytesMax
    return arguments.bytes.withUnsafeBytes { bytes in
      (isShort ? Array(arguments.indices) : [0] + command.facts.keyPlaces).map {
        KeyHash(UnsafeRawBufferPointer(rebasing: bytes[arguments.range($0)]))
      }
    }
  }

  private static func weight(of command: KeyedCommand) -> Int {
    1 + command.arguments.argumentBytes / bytesPerGuess
  }

  private static func elementCount(of reply: RESPReply) -> Int {
    switch reply {
    case .array(let elements), .set(let elements):
      elements.reduce(elements.count) { $0 + elementCount(of: $1) }
    case .map(let pairs), .pairs(let pairs), .table(let pairs):
      pairs.reduce(pairs.count) { $0 + elementCount(of: $1.value) }
    default: 0
    }
  }
}
