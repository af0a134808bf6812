import KVKeyspace
import KVRESP
import KVRedisCommands

/// The replies to LLEN, or to ZCARD, that a planner knows without asking again.
struct QueueLengths: Sendable {
  fileprivate var areOfLists = true
  fileprivate var replies: [HashedKey: RESPReply] = [:]
  /// The latest pop with valid arguments.
  fileprivate var checked: KeyedCommand?
  /// That pop on the latest queue that had elements.
  fileprivate var narrowed: (key: HashedKey, pop: KeyedCommand)?
}

extension TransactionPlanner {
  /// A command that takes elements from the first key that has some. Consecutive ones count the
  /// lengths down, so any number of them needs two rounds.
  mutating func popFirst(_ command: KeyedCommand) -> Progress {
    let (keys, areLists) = (command.keys, command.description.group == .list)
    if lengths.areOfLists != areLists { lengths = QueueLengths(areOfLists: areLists) }
    if lengths.checked?.differsOnlyInKeys(from: command) != true {
      if case let nothing = Self.withoutKeys(command), nothing.isError { return .reply(nothing) }
      (lengths.checked, lengths.narrowed) = (command, nil)
    }
    for place in keys.indices {
      let key = HashedKey(keys[place])
      guard let reply = lengths.replies[key] ?? findLengths(of: keys)?[key] else { return .waits }
      guard case .integer(let length) = reply else { return .reply(reply) }
      guard length > 0 else { continue }
      if lengths.narrowed?.key != key {
        lengths.narrowed = command.narrowed(toKey: place).map { (key, $0) }
      }
      guard let pop = lengths.narrowed?.pop else { continue }
      var after = lengths
      lengths = QueueLengths()
      if !bugs.contains(.popsShareLengths) {
        after.replies[key] = .integer(max(0, length - Self.elementCount(of: command)))
      }
      defer { lengths = after }
      return self.reply(to: pop).map { .reply($0) } ?? .asked
    }
    return .reply(.nullArray)
  }

  /// Asks for those that are not known; `nil`: one is missing.
  private mutating func findLengths(of keys: CommandKeys) -> [HashedKey: RESPReply]? {
    var seen: Set<[UInt8]> = []
    let unknown = keys.filter { lengths.replies[HashedKey($0)] == nil && seen.insert($0).inserted }
    guard let found = need(lengths.areOfLists ? "LLEN" : "ZCARD", ofEach: unknown) else {
      return nil
    }
    for (key, reply) in zip(unknown, found) { lengths.replies[HashedKey(key)] = reply }
    return lengths.replies
  }

  /// The most elements that a valid pop takes.
  private static func elementCount(of command: KeyedCommand) -> Int64 {
    // Behind the keys come a timeout, or an end and perhaps COUNT with its number.
    let last = command.arguments.count - 1
    guard command.keys.places.last == last - 3 else { return 1 }
    return strictInteger(command.arguments[last]) ?? 1
  }
}
