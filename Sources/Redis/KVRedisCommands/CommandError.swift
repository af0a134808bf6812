import KVRESP
import KVShardMap

/// A refusal with the text of Redis 7.0, without `-` and line end.
package struct CommandError: Error, Hashable, Sendable {
  private let raw: [UInt8]
  package private(set) var cause = RESPReply.ErrorCause.other

  /// Redis removes line ends at the end of a text; others are written as blanks.
  package var text: [UInt8] {
    let end = raw.lastIndex { $0 != 0x0D && $0 != 0x0A }
    return end == raw.count - 1 ? raw : Array(raw[..<(end.map { $0 + 1 } ?? raw.startIndex)])
  }

  package init(_ text: String, _ cause: RESPReply.ErrorCause = .other) {
    raw = Array(text.utf8)
    self.cause = cause
  }

  /// Takes a text that was already an answer.
  package init(text: [UInt8]) { raw = text }

  /// Makes a text that contains bytes of the client. Redis treats these as a C string, so they end
  /// at a NUL, and quotes at most 128 of them.
  init(_ start: String, quoting bytes: [UInt8], _ end: String) {
    let shown = bytes.prefix { $0 != 0 }.prefix(CommandTable.shownBytesMax)
    self.init(text: Array(start.utf8) + shown + Array(end.utf8))
  }

  package init(_ start: String, bytes: [UInt8], _ end: String = "") {
    let shown = bytes.prefix { $0 != 0 }
    self.init(text: Array(start.utf8) + shown + Array(end.utf8))
  }

  /// Appends more of the client's bytes to the text.
  package func followed(by bytes: [UInt8]) -> CommandError { CommandError(text: raw + bytes) }

  /// The answer to EXEC if nothing of the transaction was carried out because of this error.
  package var discardingTransaction: CommandError {
    let reason = text.starts(with: Array("ERR ".utf8)) ? text.dropFirst(4) : text[...]
    return CommandError("EXECABORT Transaction discarded because of: ").followed(by: Array(reason))
  }

  package static let syntax = CommandError("ERR syntax error")
  package static let notAnInteger = CommandError("ERR value is not an integer or out of range")
  package static let notAFloat = CommandError("ERR value is not a valid float")
  package static let overflow = CommandError("ERR increment or decrement would overflow")
  package static let wrongType = CommandError(
    "WRONGTYPE Operation against a key holding the wrong kind of value")
  package static let noSuchKey = CommandError("ERR no such key")
  package static let tooLong = CommandError(
    "ERR string exceeds maximum allowed size (proto-max-bulk-len)")
  package static let noSuchLibrary = CommandError("ERR Library not found")
  package static let crossSlot = CommandError(
    "CROSSSLOT Keys in request don't hash to the same slot")
  /// Clients recognize the first words.
  package static let crossShard = CommandError(
    "CROSSSLOT Keys in request don't hash to the same slot: keys of several shards need a cluster "
      + "whose upgrade is confirmed ('shardkv-cli upgrade' shows what to do), or a common tag in "
      + "braces, such as {user1}:name and {user1}:mail")
  package static let bitOffset = CommandError("ERR bit offset is not an integer or out of range")
  package static let bit = CommandError("ERR bit is not an integer or out of range")

  /// - Parameter command: the command's name; for a subcommand it follows its container's name.
  package static func noPermission(_ command: String) -> CommandError {
    CommandError("NOPERM this user has no permissions to run the '\(command)' command")
  }

  package static func expireTime(_ name: String) -> CommandError {
    CommandError("ERR invalid expire time in '\(name)' command")
  }

  /// - Parameter arguments: the whole request, at least the name.
  package static func unknownCommand(_ arguments: RESPRequest, note: [UInt8] = []) -> CommandError {
    // As many arguments as fit into 128 bytes, including their quotes; the last one may be cut.
    var shown: [UInt8] = []
    for argument in arguments.dropFirst() where shown.count < CommandTable.shownBytesMax {
      let room = CommandTable.shownBytesMax - shown.count
      shown += [UInt8(ascii: "'")] + argument.prefix { $0 != 0 }.prefix(room)
      shown += Array("' ".utf8)
    }
    return CommandError(
      "ERR unknown command '", quoting: arguments.first ?? [], "', with args beginning with: "
    ).followed(by: shown + note)
  }

  package static func unknownSubcommand(_ name: [UInt8], of container: String) -> CommandError {
    CommandError(
      "ERR unknown subcommand '", quoting: name, "'. Try \(container.uppercased()) HELP.")
  }

  /// Too few or too many arguments; `name` as in ``CommandDescription/name``.
  package static func arity(_ name: String) -> CommandError {
    CommandError("ERR wrong number of arguments for '\(name)' command")
  }
}

extension CommandError {
  /// The error for commands that need a higher feature level than the group uses. They must not be
  /// proposed, since a replica with an older program stops at an entry that it cannot read.
  package static var needsUpgrade: CommandError {
    CommandError(
      "ERR this command is not available until the upgrade of the servers with these keys is "
        + "confirmed, because the previous version cannot read it. 'shardkv-cli upgrade' shows "
        + "what to do. Nothing was changed")
  }

  package static var keyTooLong: CommandError {
    CommandError("ERR the key is longer than \(Limits.keyBytesMax) bytes")
  }

  /// The error for commands that are within the limits only from feature level 5 on.
  package static var needsHigherLimits: CommandError { CommandError("ERR \(Limits.beforeUpgrade)") }
}

/// The text of an error reply for people, without the generic code word `ERR`.
package func reason(_ error: [UInt8]) -> String {
  var text = String(decoding: error, as: UTF8.self)
  // The text may end in a list of arguments, each followed by a space.
  if text.hasSuffix(" ") { text.removeLast() }
  return text.hasPrefix("ERR ") ? String(text.dropFirst(4)) : text
}
