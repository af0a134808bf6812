import Access
import Admin
import Basics
import EtcdMessages
import HTTP
import Wire

/// Decides which requests are served, by their origin and login.
struct AccessRules: Sendable {
  private let origins: OriginRules
  let accounts: Accounts
  let namespaces: [[UInt8]: NamespaceName]
  let certifiedUsers: [String: [UInt8]]

  init(_ settings: HTTPSettings) {
    origins = OriginRules(hosts: settings.hosts, setting: "--http-hosts")
    (accounts, namespaces) = (settings.accounts, settings.namespaces)
    certifiedUsers = settings.certifiedUsers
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
    try origins.check(head)
    if case .failure = wanted, let route = etcdRoute(head, isRemote: isRemote, now: now) {
      return .etcd(route)
    }
    // Without a login, even the existence of a path is secret.
    guard let login = accounts.asksForLogin ? logIn(head.fields.credentials, now: now) : .everybody
    else {
      throw HTTPError(
        401, "unauthorized",
        "this needs a user and password, or the password of Redis clients with any user name or "
          + "as a Bearer token",
        "WWW-Authenticate", "Basic realm=\"shardkv\", charset=\"UTF-8\"")
    }
    let resource = try wanted.get()
    guard login.right >= resource.right else {
      throw HTTPError(
        status: 403, code: "notAllowed",
        message: "this needs the right to \(resource.right), but \(login.text) may only "
          + "\(login.right)")
    }
    if isRemote { try checkRemote(resource) }
    return resource
  }

  /// Throws 403 if a client on another machine wants data of a store without a password, as the
  /// Redis port does.
  private func checkRemote(_ resource: Resource) throws(HTTPError) {
    guard !accounts.asksForLogin, resource.isOfKeys else { return }
    throw HTTPError(status: 403, code: "passwordNeeded", message: Self.passwordNeeded)
  }

  static let passwordNeeded: String =
    "this node has no password, so it serves keys only to clients on its own machine: set "
    + "--redis-password-file to serve others"

  func logIn(_ credentials: (scheme: String, value: [UInt8])?, now: UInt64) -> Login? {
    switch credentials {
    case ("bearer", let token)?: return accounts.logIn(nil, token, at: now)
    case ("basic", let encoded)?: return logIn(basic: encoded, now: now)
    default: return nil
    }
  }

  func logIn(basic encoded: [UInt8], now: UInt64) -> Login? {
    guard let pair = Base64.decode(encoded), let colon = pair.firstIndex(of: 0x3A) else {
      return nil
    }
    let password = Array(pair[(colon + 1)...])
    // The password for Redis clients without a user works with any user name.
    return accounts.logIn(Array(pair[..<colon]), password, at: now)
      ?? accounts.logIn(nil, password, at: now)
  }
}
