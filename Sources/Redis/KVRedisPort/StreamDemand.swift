import KVRedisCommands

/// What a blocked reader wants from one stream. A stream has the same supply for equal demands, so
/// it is computed once for all consumers of a group.
package struct StreamDemand: Hashable, Sendable {
  /// The consumer group, whose clients share what the stream has.
  let group: [UInt8]?
  private let count: Int
  private let id: [UInt8]

  /// Whether a consumer asks for entries that its group has not read.
  var wantsNewEntries: Bool { id == [UInt8(ascii: ">")] }

  /// The demand of XREAD or XREADGROUP for each of its keys; empty for other commands.
  static func all(of command: KeyedCommand) -> [[UInt8]: StreamDemand] {
    guard command.description.group == .stream, let options = try? StreamReadOptions(command) else {
      return [:]
    }
    let arguments = command.arguments
    let demands = options.keys.map { place in
      let id = arguments[options.id(place)]
      return (arguments[place], Self(group: options.group?.name, count: options.most, id: id))
    }
    return Dictionary(demands) { first, _ in first }
  }
}
