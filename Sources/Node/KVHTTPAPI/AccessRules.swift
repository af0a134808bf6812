import KVACL
import KVAccess
import KVAdmin
import KVBasics
import KVEtcdMessages
import KVEtcdPort
import KVHTTP
import KVRedisCommands
import KVShardMap

/// Decides which requests are served, by their origin and login.
struct AccessRules: Sendable {
  private let origins: OriginRules
  private let accounts: Accounts
  let etcd: EtcdAccess
  private let etcdBodyBytesMax: Int

  init(_ settings: HTTPSettings) {
    origins = OriginRules(hosts: settings.hosts, setting: "--http-hosts")
    // Base64 makes a request a third longer, and people may indent it.
    etcdBodyBytesMax = 2 * settings.etcd.bytesMax
    accounts = settings.accounts
    etcd = EtcdAccess(
      accounts, namespaces: settings.namespaces, certifiedUsers: settings.certifiedUsers)
  }

  /// The resource that a request may use. Throws if the request is refused.
  ///
  /// - Parameter now: milliseconds since 1970.
  func admit(
    _ head: HTTPRequestHead, isRemote: Bool, now: UInt64
  ) throws(HTTPError) -> Resource {
    let wanted = Result { () throws(HTTPError) in try Resource(head) }
    // Load balancers and supervisors use host names of their own, and these answers are no secret.
    if case .success(let resource) = wanted, resource.isOpen { return resource }
    if case .success(.health) = wanted, accounts.asksForLogin,
      !head.fields.contains("Authorization")
    {
      return .health(tellsReason: false)
    }
    if case .failure = wanted, let route = etcd.route(head, isRemote: isRemote, now: now) {
      let isOfProgram: Bool = if case .version = route { true } else { head.method == "POST" }
      // As in etcd, logins make any host name safe. A browser adds an origin to each POST.
      if !accounts.asksForLogin || head.fields.contains("Origin") || !isOfProgram {
        try origins.check(head)
      }
      return .etcd(route, bodyBytesMax: etcdBodyBytesMax)
    }
    try origins.check(head)
    // Without a login, even the existence of a path is secret.
    guard
      let login = accounts.asksForLogin
        ? accounts.logIn(head.fields.credentials, now: now) : .everybody
    else {
      throw HTTPError(
        401, "unauthorized",
        "this needs a user and password, or the password of Redis clients with any user name or "
          + "as a Bearer token",
        "WWW-Authenticate", "Basic realm=\"shardkv\", charset=\"UTF-8\"")
    }
    let resource = try wanted.get()
    if let denial = Self.denial(of: resource, for: login) { return .denied(denial) }
    if isRemote { try checkRemote(resource) }
    if case .transaction = resource { return .transaction(login) }
    return resource
  }

  private static func denial(of resource: Resource, for login: Login) -> Denial? {
    guard login.right < resource.right else { return login.permissions.flatMap(resource.denial) }
    return Denial(
      .command, resource.right.rawValue.utf8, user: login.name,
      detail: "this needs the right to \(resource.right), but \(login.text) may only \(login.right)"
    )
  }

  /// Checks a transaction whose body has arrived, by the rules that its user has now.
  func denial(of transaction: TransactRequest, for login: Login) -> Denial? {
    guard let login = accounts.renewed(login) else {
      return Denial(.auth, "AUTH".utf8, user: login.name)
    }
    // The store refuses a transaction that has anything but commands on keys.
    let commands = transaction.commands.lazy.compactMap { KeyedCommand($0) }
    return Self.denial(of: .transaction(login), for: login)
      ?? login.permissions?.denial(of: commands, if: transaction.conditions)
  }

  /// Throws 403 if a client on another machine wants data of a store without a password, as the
  /// Redis port does.
  private func checkRemote(_ resource: Resource) throws(HTTPError) {
    guard !accounts.asksForLogin, resource.isOfKeys else { return }
    throw HTTPError(status: 403, code: "passwordNeeded", message: Accounts.passwordNeeded)
  }
}
