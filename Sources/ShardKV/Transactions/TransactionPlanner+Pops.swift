import KVRESP
import KVRedisCommands

/// The replies to LLEN, or to ZCARD, that a planner knows without asking again.
struct QueueLengths: Sendable {
  fileprivate var areOfLists = true
  fileprivate var replies: [[UInt8]: RESPReply] = [:]
}

extension TransactionPlanner {
  /// A command that takes elements from the first key that has some. Consecutive ones count the
  /// lengths down, so any number of them needs two rounds.
  mutating func popFirst(_ command: KeyedCommand) -> Progress {
    let nothing = Self.withoutKeys(command)
    if nothing.isError { return .reply(nothing) }
    let (keys, areLists) = (Array(command.keys), command.description.group == .list)
    if lengths.areOfLists != areLists { lengths = QueueLengths(areOfLists: areLists) }
    var seen: Set<[UInt8]> = []
    let unknown = keys.filter { lengths.replies[$0] == nil && seen.insert($0).inserted }
    guard let found = need(areLists ? "LLEN" : "ZCARD", ofEach: unknown) else { return .waits }
    for (key, reply) in zip(unknown, found) { lengths.replies[key] = reply }
    guard let key = keys.first(where: { lengths.replies[$0] != .integer(0) }) else {
      return .reply(nothing)
    }
    guard case .integer(let length)? = lengths.replies[key] else {
      return .reply(lengths.replies[key] ?? nothing)
    }
    var arguments = Array(command.arguments)
    for place in command.keys.places { arguments[place] = key }
    guard let pop = KeyedCommand(arguments) else { return .reply(nothing) }
    var after = lengths
    if !bugs.contains(.popsShareLengths) {
      after.replies[key] = .integer(max(0, length - Self.elementCount(of: command)))
    }
    defer { lengths = after }
    return reply(to: pop).map { .reply($0) } ?? .asked
  }

  /// The most elements that a valid pop takes.
  private static func elementCount(of command: KeyedCommand) -> Int64 {
    // Behind the keys come a timeout, or an end and perhaps COUNT with its number.
    let last = command.arguments.count - 1
    guard command.keys.places.last == last - 3 else { return 1 }
    return strictInteger(command.arguments[last]) ?? 1
  }
}
