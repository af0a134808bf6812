import KVAccess
import KVRESP
import KVRedisCommands

/// What one selector allows.
extension RuleSelector {
  /// The rule that decides about a command; `nil`: none names it.
  private func rule(for command: CommandDescription, _ request: RESPRequest) -> CommandRule? {
    commands.last { rule in
      switch rule.target {
      case .category(let bit): command.categories.rawValue & bit != 0
      case .commands(let numbers): numbers.contains(command.number)
      case .call(let number, let argument):
        number == command.number && request.count > 1 && request[1].map(asciiLowercased) == argument
      }
    }
  }

  func allows(_ command: CommandDescription, _ request: RESPRequest) -> Bool {
    command.flags.contains(.noAuth) || rule(for: command, request)?.allows ?? allowsOtherCommands
  }

  /// - Parameter database: `nil`: all.
  func has(database: Int?) -> Bool {
    guard let databases else { return true }
    return database.map(databases.contains) ?? (databases.count == DatabaseNames.count)
  }

  func hasAllKeys(_ access: KeyAccess, withPrefix prefix: [UInt8] = []) -> Bool {
    keys.all.contains { $0.access.isSuperset(of: access) && $0.pattern.covers(prefix: prefix) }
  }

  /// As in Redis, a pattern is only allowed if a rule has the same one.
  func has(_ subscription: Subscription) -> Bool {
    channels.contains {
      subscription.kind == .pattern
        ? $0.isAll || $0.text == subscription.name : $0.matches(subscription.name)
    }
  }

  /// `nil`: the requirement of this command is met.
  /// - Parameter reaches: whether the request may have stored names of a database.
  func denial(
    of requirement: Requirement, _ command: CommandDescription, user: [UInt8],
    reaches: (Int) -> Bool
  ) -> Denial? {
    func lacks(_ what: String) -> Denial {
      let usual = Denial(.command, command.name.utf8, user: user).explanation
      return Denial(.command, command.name.utf8, user: user, detail: "\(usual): it needs \(what)")
    }
    var hasDatabases: Bool { requirement.databases.allSatisfy { has(database: $0) && reaches($0) } }
    switch requirement {
    case .key(let stored, let access):
      let (database, name) = DatabaseNames.split(stored)
      guard hasDatabases else {
        return Denial(.database, "\(database)".utf8, user: user)
      }
      // SWAPDB or MOVE could turn a reserved name into a key of a third database.
      let isOrdinary =
        stored.first != 0
        || stored.starts(with: DatabaseNames.prefix(database)) && !DatabaseNames.isReserved(name)
      return isOrdinary && keys.allows(name, access) ? nil : Denial(.key, name, user: user)
    case .prefix(let stored):
      let name = DatabaseNames.split(stored).name
      if hasDatabases, hasAllKeys(.read, withPrefix: name) { return nil }
      return lacks("a prefix or a database of which the user may read all keys")
    case .database(let number):
      return has(database: number) ? nil : Denial(.database, "\(number)".utf8, user: user)
    case .allKeys(let database, let access):
      if has(database: database), hasAllKeys(access) { return nil }
      return lacks("all keys of \(database.map { "database \($0)" } ?? "all databases")")
    case .sortPattern(let option, let pattern):
      if hasAllKeys(.read), hasDatabases { return nil }
      return Denial(
        .key, DatabaseNames.split(pattern).name, user: user,
        detail: "\(option) option of SORT denied due to insufficient ACL permissions.")
    case .subscription(let subscription):
      return has(subscription) ? nil : Denial(.channel, subscription.name, user: user)
    case .functions:
      if has(database: nil), hasAllKeys(.both) { return nil }
      let isNamed = commands.contains {
        $0.allows && Array(command.name.utf8).starts(with: $0.name)
      }
      return isNamed ? nil : lacks("all keys, or the rule +\(command.name)")
    }
  }
}
