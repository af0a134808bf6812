import KVACL
import KVAccess
import KVArguments
import KVDaemon
import KVSettings

extension Accounts {
  /// The common password, the users in the settings, and after them those of the ACL file. Throws
  /// if a file cannot be read, or a user or a rule is invalid.
  init(_ settings: EffectiveSettings) throws(UsageError) {
    self.init(password: try settings.secret("redis-password-file", or: "SHARDKV_REDIS_PASSWORD"))
    let listed = try settings.users(
      beside: password == nil ? nil : "redis-password-file", otherLogin: "certificate-name"
    ) { file, setting throws(UsageError) in
      try Secret.read(file, "password", of: setting, "shardkv-server")
    }
    for (user, table) in zip(listed, settings.tables("users")) {
      users.append(try user.withRules(of: table))
    }
    guard let file = settings["acl-file"] else { return }
    for user in try Self.users(in: file) {
      if listed.contains(where: { $0.name == user.name }) {
        throw UsageError("\(file): the user '\(user.login.text)' is also in the settings")
      }
      if !user.login.isNamed, password != nil {
        throw UsageError(
          "\(file) has the user 'default', but redis-password-file already gives that user all "
            + "rights: remove one of the two")
      }
      users.append(user)
    }
  }

  private static func users(in file: String) throws(UsageError) -> [User] {
    let saved = try Secret.contents(
      of: file, max: ACLFile.bytesMax + 1, "passwords", of: "acl-file", "shardkv-server")
    guard saved.count <= ACLFile.bytesMax else {
      throw UsageError("\(file) (--acl-file) has more than \(ACLFile.bytesMax) bytes")
    }
    do throws(RuleError) {
      return try ACLFile.users(in: utf8(ofSaved: saved), name: file)
    } catch {
      throw UsageError(error.description)
    }
  }
}

extension User {
  fileprivate func withRules(of table: EffectiveSettings) throws(UsageError) -> User {
    guard let rules = table["rules"] else { return self }
    let subject = "\(table.origin(of: "rules")): the user '\(login.text)'"
    guard !table.isGiven("right") else {
      throw UsageError("\(subject) has both a right and rules: remove the right")
    }
    let permissions: Permissions
    do throws(RuleError) {
      let namespace = Array((table["namespace"] ?? "default").utf8)
      permissions = try Permissions.read(rules.utf8, user: name, namespace: namespace)
    } catch {
      throw UsageError("\(subject): \(error)")
    }
    guard !table.isGiven("namespace") || !permissions.etcdKeys.all.isEmpty else {
      throw UsageError("\(subject) has a namespace, but no rule for its keys: add etcd~* for all")
    }
    return User(permissions, passwords: passwords)
  }
}
