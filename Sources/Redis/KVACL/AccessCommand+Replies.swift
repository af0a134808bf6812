import KVAccess
import KVRESP
import KVRedisCommands

/// The answers to ACL. They never show passwords, or even their hashes.
extension AccessCommand {
  /// - Parameter database: the one that the client has selected.
  package func reply(_ login: Login?, _ accounts: Accounts, database: Int) -> RESPReply {
    switch self {
    case .whoAmI: return .bulk(login?.name ?? Accounts.defaultName)
    case .categories(nil): return .array(CommandDescription.Categories.names.map { .bulk($0) })
    case .categories(let name?):
      guard CommandDescription.Categories.names.contains(option(name)) else {
        return .error(CommandError("ERR Unknown category '", bytes: name, "'").text)
      }
      return .array(
        CommandTable.standard.all.filter {
          $0.subcommands.isEmpty && $0.categories.names.contains(option(name))
        }.map { .bulk($0.name) })
    case .users: return .array(accounts.listed.map { .bulk($0.name) })
    case .rules: return .array(accounts.listed.map { .bulk($0.line) })
    case .user(let name): return accounts.listed.first { $0.name == name }?.reply ?? .null
    case .tryOut(let name, let request):
      guard let user = accounts.listed.first(where: { $0.name == name }) else {
        return .error(CommandError("ERR User '", bytes: name, "' not found").text)
      }
      return user.dryRun(request, database: database)
    }
  }
}

extension Accounts {
  /// The users, of which the default one is Redis' name for clients without a name.
  fileprivate var listed: [User] {
    guard password != nil || users.isEmpty else { return users }
    var standard = User(name: Self.defaultName, passwords: [], right: .administer)
    standard.needsPassword = asksForLogin
    return [standard] + users
  }
}

extension User {
  private var flags: [String] { [isEnabled ? "on" : "off"] + (needsPassword ? [] : ["nopass"]) }

  /// The rules that come closest to the right of a user without rules.
  private var commandsOfRight: String {
    switch right {
    case .administer: "+@all"
    case .write: "+@all -@admin -flushall -flushdb"
    case .read: "+@read +@connection"
    }
  }

  /// For ACL LIST.
  fileprivate var line: [UInt8] {
    let head = Array("user ".utf8) + name + " \(flags.joined(separator: " ")) ".utf8
    return head + (permissions?.text ?? Array("~* &* \(commandsOfRight)".utf8))
  }

  /// For ACL GETUSER.
  fileprivate var reply: RESPReply {
    let selectors =
      permissions?.selectors.map(\.fields) ?? [
        [("commands", .bulk(commandsOfRight)), ("keys", .bulk("~*")), ("channels", .bulk("&*"))]
      ]
    var fields: [(String, RESPReply)] = [
      ("flags", .set(flags.map { .simple($0) })), ("passwords", .array([])),
    ]
    fields += selectors[0]
    fields.append(("selectors", .array(selectors.dropFirst().map { .fields($0) })))
    if let permissions, !permissions.etcdKeys.all.isEmpty {
      let keys = Array(permissions.etcdKeys.all.map(\.text).joined(separator: [0x20]))
      fields += [("etcd-namespace", .bulk(permissions.namespace)), ("etcd-keys", .bulk(keys))]
    }
    return .fields(fields)
  }

  fileprivate func dryRun(_ request: RESPRequest, database: Int) -> RESPReply {
    guard let command = CommandTable.standard.lookUp(request) else {
      return .error(CommandError("ERR Command '", bytes: request[0], "' not found").text)
    }
    guard command.accepts(argumentCount: request.count) else {
      return .error(CommandError.arity(command.name).text)
    }
    guard let denial = login.denial(of: command, request, database: database) else { return .ok }
    return .bulk(
      permissions == nil
        ? "This user has no permissions to run the '\(command.name)' command" : denial.explanation)
  }
}

extension RuleSelector {
  fileprivate var fields: [(String, RESPReply)] {
    var texts = [("commands", commandsText), ("keys", keysText), ("channels", channelsText)]
    if databases != nil { texts.append(("databases", databasesText)) }
    return texts.map { ($0, .bulk($1)) }
  }
}

extension RESPReply {
  static func fields(_ fields: [(String, RESPReply)]) -> RESPReply {
    .map(fields.map { Pair(.bulk($0), $1) })
  }
}
