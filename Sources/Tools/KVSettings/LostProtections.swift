/// What a settings file that was cut short would take away. Almost every prefix of a TOML file is
/// valid, so the only sign of such a file is that settings are missing.
extension EffectiveSettings {
  /// Settings of nodes and proxies whose default admits or trusts more than another value.
  private static let protections = [
    "allow", "require-login", "admin-token-file", "tls-cert", "tls-ca", "tls-client-ca",
    "tls-to-backends", "tls-backend-ca", "tls-backend-name",
  ]

  /// Any of these makes clients log in.
  private static let logins = ["users", "acl-file", "redis-password-file", "password-file"]

  /// The names of the settings that keep strangers out.
  package var protectionsInUse: [String] {
    (Self.protections + Self.logins).filter(isInUse) + mutualPorts
  }

  /// The settings of the ports that admit only clients with a certificate.
  private var mutualPorts: [String] {
    ["tls-redis", "tls-http"].filter { has($0) && self[$0] == "mutual" }
  }

  /// Those of the ``protectionsInUse`` of other settings that these leave out.
  package func leavesOut(_ names: [String]) -> [String] {
    names.filter { name in
      Self.logins.contains(name)
        ? !Self.logins.contains(where: isInUse) : has(name) && !isGiven(name)
    }
  }

  /// The protections of these settings that `new`, which is for the same table, leaves out, in
  /// words for a message. One that `new` switches off with an explicit value is not among them.
  package func protections(missingFrom new: EffectiveSettings) -> [String] {
    var names = (Self.protections.filter(isInUse) + mutualPorts).filter { !new.isGiven($0) }
    if !Self.logins.contains(where: new.isInUse) { names += Self.logins.filter(isInUse) }
    if has("routes"), Self.isCut(new.tables("routes"), from: tables("routes")) {
      names.append("the end of the routes")
    }
    return names + new.lostLimits(of: limitsOfUsers)
  }

  /// The protections that the settings file gives, as lines that ``lacks(_:)`` understands.
  package var protectionsInFile: [String] {
    let names = protectionsInUse.filter { if case .file = origin(of: $0) { true } else { false } }
    return names + limitsOfUsers
  }

  /// Those of the ``protectionsInFile`` of earlier settings that a cut may have taken away.
  package func lacks(_ earlier: [String]) -> [String] {
    leavesOut(earlier) + lostLimits(of: earlier)
  }

  private var users: [Self] { has("users") ? tables("users") : [] }
  private var limitsOfUsers: [String] { users.flatMap { $0.limits(areGiven: true) } }

  /// Only the last user can be incomplete.
  private func lostLimits(of earlier: [String]) -> [String] {
    (users.last?.limits(areGiven: false) ?? []).filter(earlier.contains)
  }

  /// What restricts a user, in words for a message.
  private func limits(areGiven: Bool) -> [String] {
    ["namespace", "rules"].filter { has($0) && isGiven($0) == areGiven }
      .map { "the \($0) of \(self["name"] ?? "")" }
  }

  private func isInUse(_ name: String) -> Bool {
    has(name) && (self[name] != nil || isOn(name) || !list(name).isEmpty || !tables(name).isEmpty)
  }

  /// Whether the new tables are the beginning of the old ones.
  private static func isCut(_ new: [Self], from old: [Self]) -> Bool {
    guard new != old, new.count <= old.count, old.starts(with: new.dropLast()) else { return false }
    guard let last = new.last else { return true }
    return zip(last.entries, old[new.count - 1].entries).allSatisfy {
      $0.origin == .fallback || $0.value == $1.value
    }
  }
}
