import KVAccess
import KVRESP

/// ACL, as far as it asks. Users are part of a node's settings, and clients cannot change them.
package enum AccessCommand: Equatable, Sendable {
  case whoAmI
  /// All categories, or the commands of one.
  case categories([UInt8]?)
  case users
  case rules
  case user([UInt8])
  /// Refused logins and commands, which are in the node's own log.
  case log(isReset: Bool)
  case tryOut(user: [UInt8], request: RESPRequest)

  static let unchangeable = CommandError(
    "ERR users are part of this server's settings, and clients cannot change them")

  /// ACL CAT.
  static func categories(_ arguments: RESPRequest) throws(CommandError) -> Self {
    guard arguments.count <= 3 else { throw .subcommandOrArity(arguments[1], of: "ACL") }
    return .categories(arguments.count == 3 ? arguments[2] : nil)
  }

  /// ACL LOG.
  static func log(_ arguments: RESPRequest) throws(CommandError) -> Self {
    guard arguments.count <= 3 else { throw .subcommandOrArity(arguments[1], of: "ACL") }
    let isReset = arguments.count == 3 && option(arguments[2]) == "reset"
    if arguments.count == 3, !isReset { _ = try integer(arguments[2]) }
    return .log(isReset: isReset)
  }

  package func reply(_ login: Login?, _ accounts: Accounts) -> RESPReply {
    switch self {
    case .whoAmI: return .bulk(login?.name ?? Accounts.defaultName)
    case .categories(nil):
      return .array(CommandDescription.Categories.names.map { .bulk($0) })
    case .categories(let name?):
      guard CommandDescription.Categories.names.contains(option(name)) else {
        return .error(CommandError("ERR Unknown category '", bytes: name, "'").text)
      }
      return .array(
        CommandTable.standard.all.filter {
          $0.subcommands.isEmpty && $0.categories.names.contains(option(name))
        }.map { .bulk($0.name) })
    case .users: return .array(Self.users(accounts).map { .bulk($0.name) })
    case .rules:
      return .array(
        Self.users(accounts).map { user in
          .bulk(
            Array("user ".utf8) + user.name
              + Array(
                " on\(accounts.asksForLogin ? "" : " nopass") ~* &* \(Self.commands(user.right))"
                  .utf8))
        })
    case .user(let name):
      guard let user = Self.users(accounts).first(where: { $0.name == name }) else { return .null }
      let flags = user.passwords.isEmpty && !accounts.asksForLogin ? ["on", "nopass"] : ["on"]
      return .map([
        .init(.bulk("flags"), .set(flags.map { .simple($0) })),
        // Even their hashes are not shown.
        .init(.bulk("passwords"), .array([])),
        .init(.bulk("commands"), .bulk(Self.commands(user.right))),
        .init(.bulk("keys"), .bulk("~*")), .init(.bulk("channels"), .bulk("&*")),
        .init(.bulk("selectors"), .array([])),
      ])
    case .log(let isReset): return isReset ? .ok : .array([])
    case .tryOut(let name, let request):
      guard let user = Self.users(accounts).first(where: { $0.name == name }) else {
        return .error(CommandError("ERR User '", bytes: name, "' not found").text)
      }
      do throws(CommandError) {
        let command = try CommandTable.standard.command(for: request)
        return user.right >= command.right
          ? .ok
          : .bulk(
            "This user has no permissions to run the '\(command.name)' command")
      } catch {
        return .error(error.text)
      }
    }
  }

  /// The users, of which the default one is Redis' name for clients without a name.
  private static func users(_ accounts: Accounts) -> [User] {
    let hasDefault = accounts.users.contains { $0.name == Accounts.defaultName }
    let isOpen = accounts.password != nil || accounts.users.isEmpty
    guard !hasDefault, isOpen else { return accounts.users }
    return [User(name: Accounts.defaultName, passwords: [], right: .administer)] + accounts.users
  }

  private static func commands(_ right: Right) -> String {
    switch right {
    case .administer: "+@all"
    case .write: "+@all -@admin -flushall -flushdb"
    default: "+@read +@connection"
    }
  }
}
