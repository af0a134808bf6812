import KVRESP
import KVRedisCommands

/// The errors of writes that are carried out in several steps: divided commands, and commands on
/// all keys. The error of one step says that nothing was changed, which is false for the whole.
enum PartialFailure {
  /// The reply to a divided command, from the replies to its parts.
  static func reply(to command: SpreadCommand, _ replies: [RESPReply]) -> RESPReply {
    let reply = command.join(replies)
    guard reply.isError, command.parts.contains(where: \.isWrite) else { return reply }
    if replies.contains(unknown) { return unknown }
    return replies.contains { !$0.isError && $0 != .integer(0) } ? partial(reply) : reply
  }

  /// The reply to a command of which a step was carried out before this reply to another one.
  static func partial(_ reply: RESPReply) -> RESPReply {
    guard case .error(let text, _) = reply, reply != unknown else { return reply }
    let cause = claims.reduce(String(decoding: text, as: UTF8.self)) { $0.replacing($1, with: "") }
    return .error("ERR partly carried out, so repeat the command. A part has failed: \(cause)")
  }

  private static let unknown = RESPReply.error(CommandError.outcomeUnknown.text)
  private static let claims = [
    "; nothing was changed", ". Nothing was changed", " nothing was changed:",
  ]
}
