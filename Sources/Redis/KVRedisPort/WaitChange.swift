import KVRedisCommands

/// A client has begun or ceased to wait for elements that it will take. The leaders of its keys
/// keep a place for it in between.
package enum WaitChange: Sendable {
  /// Repeated after each attempt in vain. `since` is in monotonic nanoseconds.
  case waits(UInt64, KeyedCommand, since: UInt64)
  case ended(UInt64)
}

/// What clients compete for: the elements of a list or sorted set, or the new entries of a stream
/// for one consumer group.
package struct ElementSource: Hashable, Sendable {
  /// The most clients of one node that are woken for a source at a time. The leader may have to
  /// hold their attempts, and looks at those in each turn.
  package static let attemptsMax = 64

  package let key: [UInt8]
  private let kind: CommandDescription.Group
  private let group: [UInt8]?

  /// Those of a command, in the order in which it tries them; empty if it never waits for elements
  /// that it takes.
  package static func all(of command: KeyedCommand) -> [ElementSource] {
    guard command.isBlocking, command.isWrite else { return [] }
    let streams = StreamDemand.all(of: command)
    guard streams.values.allSatisfy(\.wantsNewEntries) else { return [] }
    var seen: Set<[UInt8]> = []
    return command.awaitedKeys.filter { seen.insert($0).inserted }.map {
      ElementSource(key: $0, kind: command.description.group, group: streams[$0]?.group)
    }
  }

  /// How much of a source's supply a command takes at most. That of a stream is counted in clients.
  package static func demand(of command: KeyedCommand) -> Int {
    // BLMPOP and BZMPOP have a timeout, the number of keys and an end before COUNT.
    guard command.description.name.hasSuffix("mpop"),
      command.arguments.count == command.keys.count + 6,
      let count = Int(
        String(decoding: command.arguments[command.arguments.count - 1], as: UTF8.self))
    else { return 1 }
    return min(max(1, count), Int(Int32.max))
  }

  /// Whether a command that waits for the same key competes for it.
  package func isWanted(by command: KeyedCommand) -> Bool {
    command.isWrite && kind == command.description.group
      && group == StreamDemand.all(of: command)[key]?.group
  }
}
