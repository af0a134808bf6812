import KVRESP

/// A command on all keys within MULTI, such as KEYS or FLUSHDB, travels as a script whose arguments
/// are that command. So the leader runs the transaction on a copy of its state, outside of its
/// loop, and only the writes reach the log. So do PUBSUB and SCRIPT LOAD, of which only the latter
/// needs an engine for scripts. A call of INFO only returns its ``KeyspaceSection``.
extension KeyedCommand {
  /// The commands among such calls that need one group with all keys.
  package static let allKeysCallNames: Set = [
    "keys", "scan", "dbsize", "randomkey", "flushdb", "flushall",
  ]
  /// The commands that are always such a call within MULTI.
  package static let keylessCallNames = allKeysCallNames.union([
    "script|load", "pubsub|channels", "pubsub|numpat", "pubsub|numsub", "pubsub|shardchannels",
    "pubsub|shardnumsub",
  ])
  /// Marks a call in its number of keys, like ``rulesBit``. No client can set it, so no script can
  /// flush without the right to.
  static let keylessCallBit: Int64 = 1 << 41
  /// What a program that does not know the mark would run.
  private static let text = Array("return redis.error_reply('ERR this node needs an upgrade')".utf8)

  /// - Parameter arguments: those of INFO, or of a valid command of ``keylessCallNames``.
  package init?(
    keylessCall arguments: RESPRequest, _ description: CommandDescription, in database: Int
  ) {
    let name = description.flags.contains(.write) ? "EVAL" : "EVAL_RO"
    let count = String(Self.keylessCallBit | Int64(database) << 32)
    self.init([Array(name.utf8), Self.text, Array(count.utf8)] + arguments)
  }

  package var isKeylessCall: Bool {
    runsScript && facts.keyPlaces.isEmpty && keyCountArgument & Self.keylessCallBit != 0
  }

  /// The command of such a call, and its database; `nil`: this is none, or its command is invalid.
  package var keylessCall: (request: RedisRequest, database: Int)? {
    guard isKeylessCall, case let request = RESPRequest(Array(argumentsWithoutRules.dropFirst(3))),
      !request.isEmpty, let row = try? CommandTable.standard.command(for: request),
      Self.keylessCallNames.contains(row.name) || row.name == "info",
      let parsed = try? RedisRequest(row, row.keys(in: request))
    else { return nil }
    return (parsed, ScriptCommand.database(of: arguments))
  }

  /// Whether it is a call of FLUSHDB or FLUSHALL.
  package var flushes: Bool {
    if case .keyspace(.flush)? = keylessCall?.request { true } else { false }
  }

  /// Whether it runs or loads a script of a client.
  package var needsScriptEngine: Bool {
    guard isKeylessCall else { return runsScript }
    if case .keyspace(.scripts)? = keylessCall?.request { return true }
    return false
  }
}

extension CommandError {
  package static let needsOneGroup = CommandError(
    "ERR within MULTI or a script, commands on all keys need a cluster in which one group has all "
      + "keys, or a request whose only database stays in one group")
}
