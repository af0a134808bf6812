import KVAccess
import KVEtcdMessages

/// The calls of etcd's API at one node, by whichever protocol they have come, and their users.
struct EtcdCalls: Sendable {
  var front: EtcdFront
  private(set) var access: EtcdAccess
  /// The calls that last as long as their clients like, with the common name of the certificate
  /// if that is their login.
  private var openEnded: [CallID: String?] = [:]
  private(set) var isDraining: Bool = false

  init(_ front: EtcdFront, _ access: EtcdAccess) {
    (self.front, self.access) = (front, access)
    self.front.hasLogins = access.accounts.asksForLogin
  }

  /// - Parameter certifiedName: the common name in the client's certificate, if that is its login.
  mutating func begin(
    _ method: EtcdMethod, by login: Login, from: String, certifiedName: String? = nil,
    isOpenEnded: Bool
  ) throws(EtcdError) -> CallID {
    if isOpenEnded, isDraining { throw .stopped }
    let name: NamespaceName = access.namespace(of: login)
    let id: CallID = front.begin(method, in: name, by: login, from: from)
    if isOpenEnded { openEnded[id] = .some(certifiedName) }
    return id
  }

  /// The response to a request of Authenticate.
  /// - Parameter now: milliseconds since 1970.
  func authenticate(_ message: [UInt8], now: UInt64) throws(EtcdError) -> [UInt8] {
    let login: AuthenticateRequest = try AuthenticateRequest(protobuf: message)
    var response: AuthenticateResponse = AuthenticateResponse()
    response.header = front.header(revision: 0)
    response.token = try access.token(login.name, login.password, now: now)
    return response.protobuf
  }

  /// Forgets a call whose client has left.
  mutating func cancel(_ id: CallID) {
    front.cancel(id)
    openEnded[id] = nil
  }

  mutating func next() -> EtcdFront.Output? {
    let output: EtcdFront.Output? = front.next()
    if case .end(let id, _)? = output, !openEnded.isEmpty { openEnded[id] = nil }
    return output
  }

  /// Gives each call the new login of its user. Ends the calls of users who are gone, or have
  /// another namespace or another certificate, and all calls if logins are switched on or off. A
  /// single request that is under way is finished.
  mutating func change(_ access: EtcdAccess) {
    let old = self.access
    self.access = access
    front.hasLogins = access.accounts.asksForLogin
    // The members are no secret, so a call for them may have no login.
    for (id, call) in front.calls.sorted(by: { $0.key < $1.key }) where call.method != .memberList {
      let certified: String? = openEnded[id] ?? nil
      let isValid =
        old.accounts.asksForLogin == access.accounts.asksForLogin
        && access.namespace(of: call.login) == call.name
        && certified.map { access.certifiedUsers[$0] == old.certifiedUsers[$0] } != false
      if isValid, let login = access.accounts.renewed(call.login) {
        if login != call.login { front.renew(id, as: login) }
      } else if openEnded[id] != nil || call.isLongRange || call.unanswered == 0 {
        front.end(id, with: .invalidToken)
      }
    }
  }

  /// Ends all streams, so that their clients continue at another node.
  mutating func drain() {
    isDraining = true
    for id in openEnded.keys.sorted() { front.end(id, with: .stopped) }
  }
}

extension EtcdError {
  /// Whether it belongs in the audit log.
  var isWrongPassword: Bool { self == .wrongPassword || self == .invalidToken }
}
