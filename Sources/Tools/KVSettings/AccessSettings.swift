import KVAccess
import KVArguments

/// The access settings that all programs share.
package enum AccessSettings {
  package static let allow = Setting(
    "allow", in: "access", .ranges, example: "10.0.0.0/8", isReloadable: true,
    help: "Client addresses that may connect. If not set, all.")

  /// - Parameter more: further settings of each user.
  package static func users(with more: [Setting] = []) -> Setting {
    Setting(
      "users", in: "access", .tables(SettingTables(user + more)), isReloadable: true,
      help: "Users who can log in, besides those with the one password that gives all rights.")
  }

  package static let auditLog = Setting(
    "audit-log", in: "log", .path, value: "FILE", example: "/var/log/shardkv/audit.log",
    help:
      "File for the audit log: who changed settings or the cluster, and who was refused. If "
      + "not set, these lines are in the normal log. SIGHUP reopens the file.")

  private static let user = [
    Setting(
      "name", in: "users", .text, value: "NAME", example: "ada",
      help: "User name for the login. Clients that give no name are the user 'default'."),
    Setting(
      "right", in: "users", .choice(Right.allCases.map(\.rawValue)), default: "read",
      help: "What the user may do: read keys, write them, or administer, which includes both."),
    Setting(
      "password-file", in: "users", .secretFile, example: "/etc/shardkv/ada-password",
      help:
        "File whose first line is the password. Only its owner may be able to read it, unless it "
        + "belongs to root."),
    Setting(
      "password-hash", in: "users", .text, value: "HEX",
      example: String(repeating: "0123456789abcdef", count: 4), isSecret: true,
      help: "Instead of the file: the SHA-256 of a long random password, from 'sha256sum'. If both "
        + "are set, either password works, for example while you replace one by the other."),
  ]
}

extension EffectiveSettings {
  /// The configured users.
  ///
  /// - Parameters:
  ///   - password: the setting that gives the default user all rights; `nil`: none does.
  ///   - otherLogin: a setting with which a user needs no password.
  ///   - secret: reads the file of a setting for a secret.
  /// - Throws: an error that contains its position.
  package func users(
    beside password: String?, otherLogin: String? = nil,
    secret: (_ file: String, _ setting: String) throws(UsageError) -> [UInt8]
  ) throws(UsageError) -> [User] {
    var users: [User] = []
    for item in tables("users") {
      let name = Array((item["name"] ?? "").utf8)
      guard !name.isEmpty, name.allSatisfy({ 0x21...0x7E ~= $0 && $0 != 0x3A }) else {
        throw UsageError(
          "\(item.origin): a user needs a name in plain letters, such as name = \"ada\"")
      }
      let text = String(decoding: name, as: UTF8.self)
      if users.contains(where: { $0.name == name }) {
        throw UsageError("\(item.origin): there is already a user '\(text)'")
      }
      if name == Accounts.defaultName, let password {
        throw UsageError(
          "\(item.origin): clients without a user name already log in with \(password), which "
            + "gives all rights: remove one of the two")
      }
      var passwords: [PasswordHash] = []
      if let file = item["password-file"] {
        passwords.append(PasswordHash(of: try secret(file, "password-file")))
      }
      if let digits = item["password-hash"] {
        guard let hash = PasswordHash(hexadecimal: digits) else {
          throw UsageError(
            "\(item.origin(of: "password-hash")): the password-hash of '\(text)' is not 64 "
              + "hexadecimal digits")
        }
        passwords.append(hash)
      }
      guard !passwords.isEmpty || otherLogin.flatMap({ item[$0] }) != nil else {
        throw UsageError(
          "\(item.origin): the user '\(text)' has no password: give password-file or password-hash")
      }
      let right = item["right"].flatMap { Right(rawValue: $0) } ?? .read
      users.append(User(name: name, passwords: passwords, right: right))
    }
    return users
  }
}
