import KVBasics

/// A program's own login. Its description does not contain the password.
package struct Credentials: Hashable, Sendable, CustomStringConvertible,
  CustomDebugStringConvertible
{
  /// `nil`: the default user.
  package var user: [UInt8]?
  package var password: [UInt8]
  /// From a node whose password has changed since its start: the new one, which is the only one
  /// that restarted nodes know.
  package var nextPassword: [UInt8]?

  package init(user: [UInt8]? = nil, password: [UInt8]) {
    self.user = user
    self.password = password
  }

  package var description: String {
    "\(String(decoding: user ?? Accounts.defaultName, as: UTF8.self)):***"
  }
  package var debugDescription: String { description }
}

/// A user with passwords, and a right or rules.
package struct User: Hashable, Sendable {
  package let name: [UInt8]
  /// Each of these passwords is accepted.
  package let passwords: [PasswordHash]
  package let right: Right
  /// See ``Login/permissions``.
  package let permissions: Permissions?
  /// `false` after `off` in an ACL file.
  package var isEnabled = true
  /// `false` after `nopass` in an ACL file.
  package var needsPassword = true

  package init(
    name: [UInt8], passwords: [PasswordHash], right: Right, permissions: Permissions? = nil
  ) {
    self.name = name
    self.passwords = passwords
    self.right = right
    self.permissions = permissions
  }

  package var login: Login { Login(name: name, right: right, permissions: permissions) }
}

/// The identity of a client, and what it may do.
package struct Login: Hashable, Sendable {
  package let name: [UInt8]
  package let right: Right
  /// The user's rules; `nil`: it has none. They alone decide about Redis commands. Other requests
  /// also need the ``right``, which is then that to write.
  package let permissions: Permissions?

  package init(name: [UInt8], right: Right, permissions: Permissions? = nil) {
    self.name = name
    self.right = right
    self.permissions = permissions
  }

  /// Whether the user has rules.
  @inline(__always)
  package var isLimited: Bool { if case .some = permissions { true } else { false } }

  /// The login of clients with the common password, and of all clients if none is required.
  package static let everybody = Login(name: Accounts.defaultName, right: .administer)

  /// Whether this is one of the configured users.
  package var isNamed: Bool { name != Accounts.defaultName }
  /// The name for log lines.
  package var text: String { String(decoding: name, as: UTF8.self) }
}

/// The users and passwords that are accepted.
package struct Accounts: Hashable, Sendable {
  /// The common password, which gives all rights; `nil`: there is none.
  package var password: [UInt8]?
  /// The previous common password, for clients that do not know the new one yet.
  package private(set) var formerPassword: FormerPassword?
  /// The users, with unique names. The default user is only among them without a ``password``.
  package var users: [User] = []

  /// Redis' name for clients that give no name.
  package static let defaultName = Array("default".utf8)

  package init(password: [UInt8]? = nil, users: [User] = []) {
    self.password = password
    self.users = users
  }

  /// Whether clients must log in.
  package var asksForLogin: Bool { password != nil || !users.isEmpty }

  /// The login of a Redis client that has sent no password; `nil`: it has none. As in Redis'
  /// protected mode, a default user with `nopass` is only for clients on the node's own machine.
  package func anonymousLogin(isLocal: Bool) -> Login? {
    guard asksForLogin else { return .everybody }
    return users.first { isLocal && $0.isEnabled && !$0.needsPassword && !$0.login.isNamed }?.login
  }

  /// The login for this name and password; `nil`: they are wrong. The time that this takes reveals
  /// neither names nor passwords.
  ///
  /// - Parameters:
  ///   - name: `nil`: the default user.
  ///   - now: milliseconds since 1970.
  package func logIn(_ name: [UInt8]?, _ given: [UInt8], at now: UInt64) -> Login? {
    let name = name ?? Self.defaultName
    guard asksForLogin else { return name == Self.defaultName ? .everybody : nil }
    var found: Login?
    if !users.isEmpty {
      let hash = PasswordHash(of: given)
      for user in users {
        let takesAny = !user.needsPassword && name != Self.defaultName
        let isRight = user.passwords.reduce(takesAny) { $1.equals(hash) || $0 }
        if user.name == name, isRight, user.isEnabled { found = user.login }
      }
    }
    let isRight = password?.equalsInConstantTime(given) ?? false
    let wasRight = password != nil && formerPassword?.accepts(given, at: now) ?? false
    return name == Self.defaultName && (isRight || wasRight) ? .everybody : found
  }

  /// Whether this user exists. As in Redis, the default user always does.
  package func knows(_ name: [UInt8]) -> Bool {
    name == Self.defaultName || users.contains { $0.name == name }
  }

  /// The present login of a client that logged in under earlier accounts; `nil`: its login is no
  /// longer valid.
  package func renewed(_ login: Login) -> Login? {
    if let user = users.first(where: { $0.name == login.name }) {
      return user.isEnabled ? user.login : nil
    }
    // A default user with fewer rights does not inherit those of a new common password.
    return login == .everybody && (password != nil || users.isEmpty) ? .everybody : nil
  }

  /// Replaces the accounts. The previous common password is still accepted for some minutes.
  /// - Parameter now: milliseconds since 1970.
  package mutating func change(as new: Accounts, now: UInt64) {
    if new.password != password {
      formerPassword = password.map { FormerPassword($0, replacedAt: now) }
      password = new.password
    }
    users = new.users
  }
}
