import KVRESP
import KVShardMap

/// A command that the server answers without reading keys.
package enum ServerCommand: Equatable, Sendable {
  case time
  case command(CommandQuery)
  /// CONFIG GET with patterns.
  case parameters([[UInt8]])
  /// CONFIG SET with names and values in turn.
  case setParameters([[UInt8]])
  case resetStatistics
  /// INFO with these sections; empty: the default sections.
  case info([[UInt8]])
  case debug(DebugCommand)
  case cluster(ClusterCommand)
  case sentinel(SentinelQuestion)
  case role
  case lastSave
  /// MEMORY DOCTOR.
  case memoryReport
  /// CLUSTER MYSHARDID.
  case groupID
  case wait(ReplicaWait)
  case access(AccessCommand)
  /// ACL LOG with at most so many entries.
  case denials(Int)
  /// ACL LOG RESET.
  case forgetDenials
  /// SLOWLOG GET with at most so many requests.
  case slowRequests(Int)
  /// SLOWLOG LEN.
  case slowRequestCount
  /// SLOWLOG RESET.
  case forgetSlowRequests
  /// HELP of a command with subcommands.
  case help(String)
  /// A command that always has the same answer, because what it asks about does not exist here.
  case fixed(RESPReply)

  package enum ClusterCommand: Hashable, Sendable {
    case slots, shards, nodes, info, id
    case slot(ofKey: [UInt8])
  }

  /// CONFIG SET.
  static func setParameters(_ arguments: RESPRequest) throws(CommandError) -> RedisRequest {
    if KeyspaceCommand.setsNotifications(arguments) { return .keyspace(try .notify(arguments)) }
    guard arguments.count % 2 == 0 else { throw .syntax }
    return .server(.setParameters(arguments.rest(2)))
  }

  /// SLOWLOG GET.
  static func slowRequests(_ arguments: RESPRequest) throws(CommandError) -> Self {
    guard arguments.count <= 3 else { throw .subcommandOrArity(arguments[1], of: "SLOWLOG") }
    var most: Int64 = 10
    if arguments.count == 3 {
      guard let count = strictInteger(arguments[2]), count >= -1 else {
        throw CommandError("ERR count should be greater than or equal to -1")
      }
      most = count < 0 ? .max : count
    }
    return .slowRequests(Int(most))
  }
}

extension CommandError {
  /// Redis' answer for containers that count arguments themselves.
  static func subcommandOrArity(_ subcommand: [UInt8], of container: String) -> CommandError {
    CommandError(
      "ERR unknown subcommand or wrong number of arguments for '", quoting: subcommand,
      "'. Try \(container) HELP.")
  }
}

/// The parts of DEBUG that tests of client libraries use.
package enum DebugCommand: Hashable, Sendable {
  /// Returns an example of each type of reply.
  case sample([UInt8])
  /// SLEEP 0 and SET-ACTIVE-EXPIRE 1, which change nothing here, and SET-DISABLE-DENY-SCRIPTS:
  /// scripts can always use DEBUG, if clients can.
  case nothing

  init(_ arguments: RESPRequest) throws(CommandError) {
    let third = arguments.count == 3 ? arguments[2] : nil
    switch (option(arguments[1]), third.map(option)) {
    case ("protocol", .some): self = .sample(third ?? [])
    case ("sleep", "0"), ("set-active-expire", "1"), ("set-disable-deny-scripts", .some):
      self = .nothing
    case ("sleep", .some):
      throw CommandError(
        "ERR this server does not sleep, because other clients would have to wait")
    case ("set-active-expire", .some):
      throw CommandError(
        "ERR keys always expire by the replicated clock; this cannot be switched off")
    default: throw .subcommandOrArity(arguments[1], of: "DEBUG")
    }
  }

  package func reply(version: RESPVersion) -> RESPReply {
    guard case .sample(let kind) = self else { return .ok }
    let numbers: [RESPReply] = [.integer(0), .integer(1), .integer(2)]
    switch option(kind) {
    case "string": return .bulk("Hello World")
    case "integer": return .integer(12_345)
    case "double": return .double(3.141)
    case "bignum": return .bigNumber(Array("1234567999999999999999999999999999999".utf8))
    case "null": return .null
    case "array": return .array(numbers)
    case "set": return .set(numbers)
    case "map":
      return .map([
        .init(.integer(0), .boolean(false)), .init(.integer(1), .boolean(true)),
        .init(.integer(2), .boolean(false)),
      ])
    case "verbatim":
      return .verbatim(format: Array("txt".utf8), Array("This is a verbatim\nstring".utf8))
    case "true": return .boolean(true)
    case "false": return .boolean(false)
    case "push" where version == .two:
      return .error("ERR RESP2 is not supported by this command")
    default:
      return .error(
        "ERR Wrong protocol type name. Please use one of the following: "
          + "string|integer|double|bignum|null|array|set|map|verbatim|true|false")
    }
  }
}
