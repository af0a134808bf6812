import KVRESP

/// ACL, as far as it asks. Users are part of a node's settings, and clients cannot change them.
package enum AccessCommand: Equatable, Sendable {
  case whoAmI
  /// All categories, or the commands of one.
  case categories([UInt8]?)
  case users
  case rules
  case user([UInt8])
  case tryOut(user: [UInt8], request: RESPRequest)

  static let unchangeable = CommandError(
    "ERR users are part of this server's settings, and clients cannot change them: edit "
      + "[[users]] in the settings file, or the acl-file, of each node, which reloads them"
  )

  /// ACL CAT.
  static func categories(_ arguments: RESPRequest) throws(CommandError) -> Self {
    guard arguments.count <= 3 else { throw .subcommandOrArity(arguments[1], of: "ACL") }
    return .categories(arguments.count == 3 ? arguments[2] : nil)
  }

  /// ACL LOG.
  static func log(_ arguments: RESPRequest) throws(CommandError) -> ServerCommand {
    guard arguments.count <= 3 else { throw .subcommandOrArity(arguments[1], of: "ACL") }
    guard arguments.count == 3 else { return .denials(10) }
    if option(arguments[2]) == "reset" { return .forgetDenials }
    return .denials(max(0, Int(try integer(arguments[2]))))
  }
}
