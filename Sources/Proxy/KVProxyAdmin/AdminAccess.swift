import KVAdmin
import KVBasics
import KVHTTP

/// Who may do what at the admin port: all clients that reach it can read the status. Changes of
/// backends need the token, or, if there is none, a program on the proxy's own machine.
struct AdminAccess: Sendable {
  /// Whether and how a client may change backends.
  enum Control: String, Sendable {
    case open
    case token
    case none
    /// Nobody can change backends.
    case fixed
  }

  private let origins: OriginRules
  private let token: [UInt8]?
  private let steersBackends: Bool

  init(_ settings: ProxyAdminSettings) {
    origins = OriginRules(hosts: settings.hosts, setting: "--admin-hosts")
    token = settings.token
    steersBackends = settings.steersBackends
  }

  func control(isRemote: Bool) -> Control {
    guard steersBackends else { return .fixed }
    return token != nil ? .token : isRemote ? .none : .open
  }

  /// Returns the request if it is allowed; otherwise throws.
  func admit(_ head: HTTPRequestHead, isRemote: Bool) throws(HTTPError) -> AdminRequest {
    let control = control(isRemote: isRemote)
    let wanted = Result { () throws(HTTPError) in try AdminRequest(head, control) }
    // Load balancers and monitoring tools use host names of their own for probes, and the answers
    // contain no secrets.
    if case .success(let request) = wanted, request.isProbe { return request }
    try origins.check(head)
    let request = try wanted.get()
    guard request.changesSomething else { return request }
    switch control {
    case .open: return request
    case .fixed:
      throw HTTPError(
        status: 409, code: "fixed",
        message: "the Redis Cluster decides which node gets which requests: change it there")
    case .none:
      throw HTTPError(
        status: 403, code: "tokenNeeded",
        message: "without a token, backends can only be changed from the proxy's own machine: "
          + "start the proxy with --admin-token-file to allow it from others")
    case .token:
      if let token, case ("bearer", let given)? = head.fields.credentials,
        token.equalsInConstantTime(given)
      {
        return request
      }
      throw HTTPError(
        401, "unauthorized",
        "this request needs the proxy's token: send Authorization: Bearer TOKEN",
        "WWW-Authenticate", "Bearer realm=\"shardkv-proxy\"")
    }
  }
}
