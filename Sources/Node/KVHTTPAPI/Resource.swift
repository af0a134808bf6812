import KVACL
import KVAccess
import KVAdmin
import KVEtcdPort
import KVHTTP
import KVShardMap

/// The purpose of a request.
enum Resource: HTTPResource {
  case liveness
  case readiness(isVerbose: Bool)
  /// Without a login, the answer does not say what is wrong.
  case health(tellsReason: Bool)
  case status(isPretty: Bool)
  case cluster(isPretty: Bool, withHistory: Bool)
  case settings(isPretty: Bool)
  case metrics(MetricsPage.Format)
  case dashboard
  case key(KeyRequest)
  /// Its body decides whether the rules of this user allow it.
  case transaction(Login = .everybody)
  /// The user may not do what it asks.
  case denied(Denial)
  case etcd(EtcdRoute, bodyBytesMax: Int)

  /// Throws 404 for an unknown path, and 405 for a method that its path does not have.
  init(_ head: HTTPRequestHead) throws(HTTPError) {
    if let request = try KeyRequest(head) {
      self = .key(request)
      return
    }
    let target = head.target
    switch try target.route() {
    case "/livez": self = .liveness
    case "/readyz": self = .readiness(isVerbose: try target.parameter("verbose") != nil)
    case "/health": self = .health(tellsReason: true)
    case "/status": self = .status(isPretty: try target.parameter("pretty") != nil)
    case "/cluster":
      self = .cluster(
        isPretty: try target.parameter("pretty") != nil,
        withHistory: try target.parameter("history") != nil)
    case "/config": self = .settings(isPretty: try target.parameter("pretty") != nil)
    case "/metrics": self = .metrics(MetricsPage.Format(acceptedBy: head.fields))
    case "/": self = .dashboard
    case TransactionRequest.path:
      guard head.method == "POST" else { throw .methodNotAllowed("POST") }
      self = .transaction()
      return
    default:
      throw HTTPError(
        status: 404, code: "noPath",
        message:
          "unknown path: use /, /livez, /readyz, /health, /status, /cluster, /config, /metrics, "
          + "\(KeyRequest.path)KEY, \(TransactionRequest.path), or etcd's /v3/")
    }
    guard head.method == "GET" || head.method == "HEAD" else {
      throw .methodNotAllowed("GET, HEAD")
    }
  }

  /// Whether no password is needed. Supervisors that start and stop nodes have none, and these
  /// answers contain nothing about the data.
  var isOpen: Bool {
    switch self {
    case .liveness, .readiness: true
    case .health, .status, .cluster, .settings, .metrics, .dashboard, .key, .transaction, .etcd,
      .denied:
      false
    }
  }

  var isProbe: Bool { isOpen }

  /// The right that a client needs.
  var right: Right {
    switch self {
    case .transaction: .write
    case .key(let request): if case .get = request.action { .read } else { .write }
    default: .read
    }
  }

  /// `nil`: the rules of a user allow it, as far as its head shows.
  func denial(by permissions: Permissions) -> Denial? {
    switch self {
    case .key(let request): request.denial(by: permissions)
    case .metrics: permissions.denial(of: "info")
    case .status, .cluster, .settings, .dashboard:
      permissions.showsAllKeys
        ? permissions.denial(of: "info")
        : Denial(
          .key, "*".utf8, user: permissions.user,
          detail: "this page names keys, so it needs a user who may read all of them")
    case .liveness, .readiness, .health, .transaction, .etcd, .denied: nil
    }
  }

  /// Whether the request reads or changes keys.
  var isOfKeys: Bool {
    switch self {
    case .key, .transaction: true
    default: false
    }
  }

  /// Whether the body of the request is needed.
  var takesBody: Bool {
    if case .transaction = self { return true }
    if case .etcd(let route, _) = self { return route.takesBody }
    guard case .key(let request) = self else { return false }
    return switch request.action {
    case .put, .change(_, isDelete: false): true
    case .get, .delete, .change(_, isDelete: true): false
    }
  }

  var bodyBytesMax: Int { if case .etcd(_, let limit) = self { limit } else { .max } }

  /// Throws 413 if the body is too long for this resource.
  func check(bodyBytes: some BinaryInteger, _ sizes: SizeLimits) throws(HTTPError) {
    let limit: Int =
      switch self {
      case .transaction: sizes.commandBytesMax
      case .etcd: bodyBytesMax
      default: sizes.valueBytesMax
      }
    if bodyBytes > limit { throw .bodyTooLarge(limit: limit) }
  }

  func lateAnswer(seconds: UInt64) -> Result<Response, HTTPError>? {
    healthAnswer(problem: "no linearizable read within \(seconds) s").map { .success($0) }
  }

  /// `nil`: this is not `/health`.
  func healthAnswer(problem: String?) -> Response? {
    guard case .health(let tellsReason) = self else { return nil }
    return .health(problem: problem.map { tellsReason ? $0 : "log in to see the reason" })
  }
}
