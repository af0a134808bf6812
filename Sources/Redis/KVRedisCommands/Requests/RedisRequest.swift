import KVRESP

/// A request with parsed arguments.
package enum RedisRequest: Equatable, Sendable {
  case keyed(KeyedCommand)
  case keyspace(KeyspaceCommand)
  case transaction(TransactionCommand)
  case connection(ConnectionCommand)
  case messages(MessageCommand)
  case server(ServerCommand)

  /// Reads the request of a command in the table whose number of arguments is valid. Throws Redis'
  /// error for invalid arguments; those of commands on keys are only read where the keys are.
  package init(_ description: CommandDescription, _ keys: CommandKeys) throws(CommandError) {
    if let parser = description.parser {
      self = try parser(keys.arguments)
      return
    }
    guard let command = KeyedCommand(description, keys) else { throw .arity(description.name) }
    if command.runsScript { try ScriptCommand.checkKeyCount(keys.arguments) }
    self = .keyed(command)
  }

  static func client(_ command: ClientCommand) -> RedisRequest { .connection(.client(command)) }
  static func access(_ command: AccessCommand) -> RedisRequest { .server(.access(command)) }
  static func scripts(_ command: ScriptCommand) -> RedisRequest { .keyspace(.scripts(command)) }
}

extension RESPRequest {
  /// The arguments after the first ones.
  func rest(_ count: Int) -> [[UInt8]] { Array(dropFirst(count)) }
}

/// The commands that begin, end and guard a transaction.
package enum TransactionCommand: Hashable, Sendable {
  case begin
  /// EXEC.
  case commit
  case discard
  case watch([[UInt8]])
  case unwatch
}
