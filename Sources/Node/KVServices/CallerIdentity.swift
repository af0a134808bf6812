import KVAccess
import KVBasics
import KVWire

/// What a caller at the port for nodes has proved about itself. Its rights follow from this and
/// the settings in force, so that a reload applies to open connections, too.
package struct CallerIdentity: Sendable {
  /// The common name in its verified certificate; `nil`: there is none.
  package var certifiedName: String?
  private var claimsToBeReplica = false
  /// The node password that it has sent, which a reload may withdraw.
  private var nodePassword: [UInt8]?
  /// The account whose password it has sent.
  private var account: Login?

  package init() {}

  /// Checks the password in a hello.
  /// - Parameter now: milliseconds since 1970.
  package mutating func take(_ hello: Hello, _ settings: NodeSettings, now: UInt64) {
    claimsToBeReplica = hello.replica != nil
    guard let given = hello.credentials else { return }
    nodePassword = settings.access.nodePasswords.first { known in
      given.user == nil
        && (known.equalsInConstantTime(given.password)
          || given.nextPassword.map { known.equalsInConstantTime($0) } == true)
    }
    if !claimsToBeReplica, settings.redis.accounts.asksForLogin {
      account = settings.redis.accounts.logIn(given.user, given.password, at: now)
    }
  }

  /// The caller's login under these settings; `nil`: it is refused.
  package func login(under settings: NodeSettings) -> Login? {
    if let nodePassword, settings.access.accepts(nodePassword: nodePassword) {
      return .everybody
    }
    let (access, accounts) = (settings.access, settings.redis.accounts)
    let user = accounts.asksForLogin ? account.flatMap(accounts.renewed) : nil
    if access.requiresLogin { return user }
    guard let certifiedName else { return .everybody }
    if access.withdrawnCertificates.contains(certifiedName) { return user }
    guard let owner = access.limitedCertificates[certifiedName] else { return .everybody }
    // The messages of a replica can change everything.
    return claimsToBeReplica ? nil : user ?? owner
  }
}
