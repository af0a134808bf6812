import KVAccess
import KVRedisCommands

/// The rules under which scripts run. They travel with each script, so those of the client's node
/// apply, whichever leader runs it and whatever settings that has.
package struct ScriptPermissions: Sendable {
  /// Those of the present script; `nil`: its user has no rules.
  package private(set) var current: Permissions?
  /// The latest that were read. The scripts of a batch come from few users.
  private var known: [(rules: [UInt8], permissions: Permissions)] = []
  private static let knownMax = 8

  package init() {}

  /// Takes the rules of the next script. Throws if this program cannot read them.
  package mutating func begin(_ script: KeyedCommand) throws(CommandError) {
    guard let rules = script.attachedRules else { return current = nil }
    current = known.first { $0.rules == rules }?.permissions
    if current != nil { return }
    do throws(RuleError) {
      let user = Array(rules.prefix { $0 != 0x20 })
      let permissions = try Permissions.read(rules.dropFirst(user.count + 1), user: user)
      (current, known) = (permissions, known.suffix(Self.knownMax - 1) + [(rules, permissions)])
    } catch {
      throw CommandError("NOPERM the node that runs this script cannot check it: \(error)")
    }
  }
}

extension KeyedCommand {
  /// The command as the store gets it from this user: a script has the user's rules.
  /// - Parameter permissions: `nil`: the user has no rules.
  package func running(as permissions: Permissions?) -> KeyedCommand {
    runsScript ? attaching(rules: permissions.map { $0.user + [0x20] + $0.text }) : self
  }
}
