import KVACL
import KVAccess
import KVRESP
import KVRedisCommands

/// Who the client is, and what it may do.
extension RedisSession {
  mutating func logIn(_ credentials: Credentials, _ facts: some ServerFacts) throws(CommandError) {
    let now = UInt64(clamping: facts.wallMicroseconds / 1_000)
    let (accounts, name) = (facts.settings.accounts, credentials.user ?? Accounts.defaultName)
    let anonymous = name == Accounts.defaultName ? accounts.anonymousLogin(isLocal: isLocal) : nil
    guard wrongPasswords < facts.settings.wrongPasswordsMax,
      let login = anonymous ?? accounts.logIn(name, credentials.password, at: now)
    else {
      wrongPasswords += 1
      denials = [Denial(.auth, "AUTH".utf8, user: name)]
      throw CommandError("WRONGPASS invalid username-password pair or user is disabled.")
    }
    (self.login, isAnonymous) = (login, anonymous != nil)
  }

  /// New accounts are in force. Returns whether the client may stay connected.
  package mutating func follow(_ accounts: Accounts) -> Bool {
    // With logins a client is admitted for its password, and without them for its address.
    guard accounts.asksForLogin == isLoginRequired else { return false }
    guard let old = login else { return true }
    login = isAnonymous ? accounts.anonymousLogin(isLocal: isLocal) : accounts.renewed(old)
    guard let login else { return false }
    if login != old, let queue = open?.queue,
      !queue.allSatisfy({ login.allows($0.description, stored: $0.arguments) })
    {
      open?.isBroken = true
    }
    return true
  }

  /// Throws unless the client's user may send this request.
  mutating func authorize(_ command: CommandDescription, _ request: RESPRequest)
    throws(CommandError)
  {
    guard let login else { throw CommandError("NOAUTH Authentication required.") }
    guard login.isLimited || login.right < command.right,
      let denial = login.denial(of: command, request, database: selectedDatabase)
    else { return }
    denials = [denial.arriving(by: open == nil ? .toplevel : .multi)]
    throw login.isLimited ? CommandError("NOPERM \(denial.redisText)") : .noPermission(command.name)
  }

  /// The command as the store gets it from this client.
  func withRules(_ command: KeyedCommand) -> KeyedCommand {
    guard command.runsScript, let permissions = login?.permissions else { return command }
    return command.running(as: permissions)
  }
}

extension Login {
  /// The right, if nothing else decides about the user's commands.
  var plainRight: Right? { isLimited ? nil : right }
}
