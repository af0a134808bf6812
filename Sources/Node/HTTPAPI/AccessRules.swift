import Access
import Admin
import Basics
import EtcdMessages
import HTTP
import Wire

/// Decides which requests are served, by their origin and login.
struct AccessRules: Sendable {
  private let origins: OriginRules
  private let accounts: Accounts
  private let namespaces: [[UInt8]: NamespaceName]

  init(_ settings: HTTPSettings) {
    origins = OriginRules(hosts: settings.hosts, setting: "--http-hosts")
    (accounts, namespaces) = (settings.accounts, settings.namespaces)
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
    guard let login = accounts.asksForLogin ? logIn(head.fields, now: now) : .everybody else {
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

  private static let passwordNeeded: String =
    "this node has no password, so it serves keys only to clients on its own machine: set "
    + "--redis-password-file to serve others"

  private func logIn(_ fields: HTTPFields, now: UInt64) -> Login? {
    switch fields.credentials {
    case ("bearer", let token)?: return accounts.logIn(nil, token, at: now)
    case ("basic", let encoded)?: return logIn(basic: encoded, now: now)
    default: return nil
    }
  }

  private func logIn(basic encoded: [UInt8], now: UInt64) -> Login? {
    guard let pair = Base64.decode(encoded), let colon = pair.firstIndex(of: 0x3A) else {
      return nil
    }
    let password = Array(pair[(colon + 1)...])
    // The password for Redis clients without a user works with any user name.
    return accounts.logIn(Array(pair[..<colon]), password, at: now)
      ?? accounts.logIn(nil, password, at: now)
  }
}

/// The same rules for clients of etcd's API.
extension AccessRules {
  /// `nil`: the request is not for etcd's API.
  private func etcdRoute(_ head: HTTPRequestHead, isRemote: Bool, now: UInt64) -> EtcdRoute? {
    guard let path = try? head.target.route() else { return nil }
    // Clients ask for it before they log in, and it is a constant.
    if path == "/version", head.method == "GET" || head.method == "HEAD" { return .version }
    return EtcdRoute.name(of: path).map { name in
      EtcdRoute(name, method: head.method) { () throws(EtcdError) in
        guard accounts.asksForLogin else {
          if isRemote { throw EtcdError(.permissionDenied, "shardkv: \(Self.passwordNeeded)") }
          return .everybody
        }
        guard let token = head.fields["Authorization"] else { throw .loginNeeded }
        let login: Login? =
          logIn(head.fields, now: now) ?? logIn(basic: Array(token.utf8), now: now)
        guard let login else { throw .invalidToken }
        return login
      }
    }
  }

  /// The answer to Authenticate: the credentials as in Basic authentication, so that every node
  /// can check them.
  func token(_ name: [UInt8], _ password: [UInt8], now: UInt64) throws(EtcdError) -> [UInt8] {
    guard accounts.asksForLogin else { throw .noLogins }
    let token: [UInt8] = Array(JSON.base64(name + [0x3A] + password).utf8)
    guard logIn(basic: token, now: now) != nil else { throw .wrongPassword }
    return token
  }

  /// Whether a login under earlier rules is still valid.
  func knows(_ login: Login) -> Bool { accounts.renewed(login) != nil }

  func namespace(of login: Login) -> NamespaceName { namespaces[login.name] ?? .standard }
}
