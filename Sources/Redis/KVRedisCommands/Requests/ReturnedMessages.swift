import KVRESP

/// The node that runs a script sends what it publishes, and the client's node sends what PUBLISH
/// within MULTI does. To keep the order in a transaction with both, the client's node asks for the
/// scripts' messages, and sends all.
package enum ReturnedMessages {
  private static let text = Array("-- Return the messages of the script before.".utf8)

  /// The command that asks for them, right after a script. Programs below feature level 7 run it
  /// as an empty script.
  package static let request = KeyedCommand([Array("EVAL_RO".utf8), text, Array("0".utf8)])

  package static func isRequest(_ command: KeyedCommand) -> Bool {
    command.runsScript && command.keys.isEmpty && command.arguments[1] == text
  }

  /// Whether the messages of the script at this position must be added to its reply.
  package static func areWanted(of place: Int, in commands: KeyedCommands) -> Bool {
    place + 1 < commands.count && commands.facts[place + 1].description.runsScript
      && isRequest(commands[place + 1])
  }

  /// A script's reply with its messages. No script can return a push itself.
  package static func add(_ messages: [ChannelMessage], to reply: RESPReply) -> RESPReply {
    guard !messages.isEmpty else { return reply }
    let parts = messages.map {
      RESPReply.array([
        .integer(Int64($0.channel.kind.rawValue)), .bulk($0.channel.name), .bulk($0.text),
      ])
    }
    return .push([reply] + parts)
  }

  /// Takes the messages out of a script's reply.
  package static func split(_ reply: RESPReply) -> (reply: RESPReply, messages: [ChannelMessage]) {
    guard case .push(let parts) = reply, let own = parts.first else { return (reply, []) }
    let messages = parts.dropFirst().compactMap { part -> ChannelMessage? in
      guard case .array(let fields) = part, fields.count == 3,
        case .integer(let number) = fields[0],
        let kind = Subscription.Kind(rawValue: Int(number)), case .bulk(let name) = fields[1],
        case .bulk(let text) = fields[2]
      else { return nil }
      return ChannelMessage(channel: Subscription(kind: kind, name: name), text: text)
    }
    return (own, messages)
  }
}
