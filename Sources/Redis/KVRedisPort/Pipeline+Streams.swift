import KVRESP
import KVRedisCommands

/// The IDs of an XREAD that waits.
extension Pipeline {
  /// The ID that asks for the last entry of a stream.
  private static let lastEntry = [UInt8(ascii: "+")]

  /// Replaces the IDs by those after which it has seen nothing, unless they ask for the last entry.
  mutating func continueReading(after ids: [RESPReply]) {
    guard let place = run.first else { return }
    var arguments = Array(commands[place].arguments)
    for (index, id) in zip(arguments.indices.suffix(ids.count), ids)
    where arguments[index] != Self.lastEntry {
      if case .bulk(let text) = id { arguments[index] = text }
    }
    if let command = KeyedCommand(arguments) { replaceFirst(with: command) }
  }

  /// The blocking command of the run, as it waits: a reader of the last entry waits for any entry.
  var awaitedCommand: KeyedCommand? {
    guard let place = run.first else { return nil }
    let command = commands[place]
    guard command.description.group == .stream, !command.isWrite else { return command }
    var arguments = Array(command.arguments)
    for index in arguments.indices.suffix(command.keys.count)
    where arguments[index] == Self.lastEntry {
      arguments[index] = Array("0-0".utf8)
    }
    return KeyedCommand(arguments)
  }
}
