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
      queue.contains(where: {
        login.denial(of: $0.description, stored: $0.arguments, database: database) != nil
      })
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
    // The port for Sentinel never takes them.
    denials = []
    throw refuse(command, denial)
  }

  /// The error for a request that an earlier login has allowed; `nil`: the present one does, too.
  package mutating func refusal(of request: RESPRequest) -> CommandError? {
    refusal(of: request, in: database)
  }

  private mutating func refusal(of request: RESPRequest, in database: Int) -> CommandError? {
    guard let command = CommandTable.standard.lookUp(request) else { return nil }
    return login?.denial(of: command, request, database: database).map { refuse(command, $0) }
  }

  /// The same for a command as the store gets it.
  package mutating func refusal(of command: KeyedCommand) -> CommandError? {
    if let call = command.keylessCall {
      let request = RESPRequest(Array(command.argumentsWithoutRules.dropFirst(3)))
      return refusal(of: request, in: call.database)
    }
    return login?.denial(of: command.description, stored: command.arguments, database: database)
      .map { refuse(command.description, $0) }
  }

  private mutating func refuse(_ command: CommandDescription, _ denial: Denial) -> CommandError {
    denials.append(denial.arriving(by: open == nil ? .toplevel : .multi))
    return login?.isLimited == true
      ? CommandError("NOPERM \(denial.redisText)") : .noPermission(command.name)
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
