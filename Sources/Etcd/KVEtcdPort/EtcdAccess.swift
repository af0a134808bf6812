import KVAccess
import KVAdmin
import KVBasics
import KVEtcdMessages
import KVHTTP
import KVJSON

/// Who may use etcd's API, and in which namespace.
package struct EtcdAccess: Sendable {
  let accounts: Accounts
  private let namespaces: [[UInt8]: NamespaceName]
  let certifiedUsers: [String: [UInt8]]

  /// - Parameters:
  ///   - namespaces: by user; all others have the standard one.
  ///   - certifiedUsers: by the common name in a certificate.
  package init(
    _ accounts: Accounts, namespaces: [[UInt8]: NamespaceName], certifiedUsers: [String: [UInt8]]
  ) {
    (self.accounts, self.namespaces, self.certifiedUsers) = (accounts, namespaces, certifiedUsers)
  }

  /// `nil`: the request is not for etcd's API.
  package func route(_ head: HTTPRequestHead, isRemote: Bool, now: UInt64) -> EtcdRoute? {
    guard let path = try? head.target.route() else { return nil }
    // Clients ask for it before they log in, and it is a constant.
    if path == "/version", head.method == "GET" || head.method == "HEAD" { return .version }
    return EtcdRoute.name(of: path).map { name in
      EtcdRoute(name, method: head.method) { () throws(EtcdError) in
        try etcdLogin(
          token: head.fields.values(of: "Authorization").first.map(Array.init), certifiedName: nil,
          isRemote: isRemote, now: now)
      }
    }
  }

  /// The user of a call. Throws if it may not use keys.
  /// - Parameters:
  ///   - token: an answer to Authenticate, or a value of `Authorization`.
  ///   - certifiedName: the common name in the client's certificate, which counts without a token.
  ///   - now: milliseconds since 1970.
  func etcdLogin(
    token: [UInt8]?, certifiedName: String?, isRemote: @autoclosure () -> Bool, now: UInt64
  ) throws(EtcdError) -> Login {
    guard accounts.asksForLogin else {
      if isRemote() { throw EtcdError(.permissionDenied, "shardkv: \(Accounts.passwordNeeded)") }
      return .everybody
    }
    if let token {
      let login: Login? =
        accounts.logIn(HTTPFields.credentials(in: token[...]), now: now)
        ?? accounts.logIn(basic: token, now: now)
      guard let login else { throw .invalidToken }
      return login
    }
    guard let certifiedName else { throw .loginNeeded }
    let name: [UInt8]? = certifiedUsers[certifiedName]
    guard let user = accounts.users.first(where: { $0.name == name }) else {
      throw EtcdError(
        .permissionDenied,
        "shardkv: log in, or give a user the certificate-name \(shown(Array(certifiedName.utf8)))")
    }
    return user.login
  }

  /// The answer to Authenticate: the credentials as in Basic authentication, so that every node
  /// can check them.
  func token(_ name: [UInt8], _ password: [UInt8], now: UInt64) throws(EtcdError) -> [UInt8] {
    guard accounts.asksForLogin else { throw .noLogins }
    let token: [UInt8] = Array(Base64.text(name + [0x3A] + password).utf8)
    guard accounts.logIn(basic: token, now: now) != nil else { throw .wrongPassword }
    return token
  }

  func namespace(of login: Login) -> NamespaceName {
    namespaces.isEmpty ? .standard : namespaces[login.name] ?? .standard
  }
}
