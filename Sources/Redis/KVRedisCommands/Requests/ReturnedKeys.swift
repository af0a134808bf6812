import KVRESP

/// A client may cache what its scripts read, also from keys that it has not named. So its node asks
/// the one that runs them for those keys.
package struct ReturnedKeys: Sendable {
  private static let text = Array("-- Return the keys that the scripts before have read.".utf8)
  /// The most bytes of the keys of one script.
  private static let bytesMax = 256 << 10

  /// The command that asks for them, as the last of a request. Programs below feature level 7 run
  /// it as an empty script.
  package static let request = KeyedCommand([Array("EVAL_RO".utf8), text, Array("0".utf8)])

  package static func isRequest(_ command: KeyedCommand) -> Bool {
    command.runsScript && command.keys.isEmpty && command.arguments[1] == text
  }

  /// Whether the keys must be added to the replies of the scripts among these commands.
  package static func areWanted(in commands: KeyedCommands) -> Bool {
    commands.facts.last?.description.runsScript == true && commands.count > 1
      && isRequest(commands[commands.count - 1])
  }

  /// The stored names; `nil`: there are too many.
  package private(set) var keys: [[UInt8]]? = []
  private var bytes = 0

  package init() {}

  package mutating func add(_ more: some Sequence<[UInt8]>) {
    for key in more where keys?.last != key {
      bytes += key.count + 32
      if bytes > Self.bytesMax { keys = nil } else { keys?.append(key) }
    }
  }

  /// A script's reply with these keys. No script can return a push itself.
  package func added(to reply: RESPReply) -> RESPReply {
    keys == [] ? reply : .push([reply] + (keys?.map { .bulk($0) } ?? [.null]))
  }

  /// Takes the keys out of a reply, and adds them to these.
  package mutating func take(from reply: RESPReply) -> RESPReply {
    guard case .push(let parts) = reply, parts.count > 1 else { return reply }
    switch parts[1] {
    case .null: keys = nil
    case .bulk: for case .bulk(let key) in parts.dropFirst() { add([key]) }
    default: return reply
    }
    return parts[0]
  }
}
