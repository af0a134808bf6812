import KVRESP

/// A command of Pub/Sub.
package enum MessageCommand: Hashable, Sendable {
  case subscribe(Subscription.Kind, [[UInt8]])
  /// Without names: from everything of this kind.
  case unsubscribe(Subscription.Kind, [[UInt8]])
  case publish(ChannelMessage)
  /// The names that have subscribers. `nil`: all, otherwise those that match the pattern.
  case names(Subscription.Kind, matching: [UInt8]?)
  /// The numbers of subscribers.
  case counts(Subscription.Kind, [[UInt8]])
  /// The number of different patterns.
  case patternCount

  /// PUBLISH and SPUBLISH, also in transactions and scripts. Throws for a channel of Sentinel.
  static func publish(
    _ arguments: RESPRequest, _ kind: Subscription.Kind
  ) throws(CommandError) -> Self {
    let channel = Subscription(kind: kind, name: arguments[1])
    guard !channel.isSentinelChannel else {
      throw CommandError(
        "NOPERM only the server itself can publish to '", bytes: channel.name,
        "', a channel of Redis Sentinel")
    }
    return .publish(ChannelMessage(channel: channel, text: arguments[2]))
  }

  /// PUBSUB CHANNELS and PUBSUB SHARDCHANNELS.
  static func names(
    _ arguments: RESPRequest, _ kind: Subscription.Kind
  ) throws(CommandError) -> Self {
    guard arguments.count <= 3 else { throw .subcommandOrArity(arguments[1], of: "PUBSUB") }
    return .names(kind, matching: arguments.rest(2).first)
  }
}

extension CommandError {
  /// The refusal of a command from a client that has subscriptions and uses the second version of
  /// the protocol, in which it could not tell answers from messages; `nil`: the command is allowed.
  package static func refusalForSubscriber(_ name: String) -> CommandError? {
    if name.hasSuffix("subscribe") || ["ping", "quit", "reset"].contains(name) { return nil }
    return CommandError(
      "ERR Can't execute '\(name)': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET "
        + "are allowed in this context")
  }
}
