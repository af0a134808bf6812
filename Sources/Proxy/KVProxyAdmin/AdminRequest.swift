import KVAdmin
import KVBalancing
import KVHTTP

/// A request to the admin port.
enum AdminRequest: HTTPResource {
  case liveness
  case readiness(isVerbose: Bool)
  case health
  case status(AdminAccess.Control, isPretty: Bool)
  case settings(isPretty: Bool)
  case metrics(MetricsPage.Format)
  case dashboard
  /// The backends with this address, or all.
  case backends(BackendAddress?, isPretty: Bool)
  case change(BackendAddress, BackendChange.Name, isPretty: Bool)

  /// Whether the request is a probe, as load balancers send them.
  var isProbe: Bool {
    switch self {
    case .liveness, .readiness: true
    default: false
    }
  }

  /// Throws 404 for an unknown path, and 405 for a method that the path does not support.
  init(_ head: HTTPRequestHead, _ control: AdminAccess.Control) throws(HTTPError) {
    let path = try head.target.route()
    let isPretty = try head.target.parameter("pretty") != nil
    switch path {
    case "/livez": self = .liveness
    case "/readyz": self = .readiness(isVerbose: try head.target.parameter("verbose") != nil)
    case "/health": self = .health
    case "/status": self = .status(control, isPretty: isPretty)
    case "/config": self = .settings(isPretty: isPretty)
    case "/metrics": self = .metrics(MetricsPage.Format(acceptedBy: head.fields))
    case "/": self = .dashboard
    case "/backends": self = .backends(nil, isPretty: isPretty)
    default:
      let parts = path.split(separator: "/", omittingEmptySubsequences: false).map(String.init)
      guard parts.count > 2, parts[1] == "backends", !parts[2].isEmpty, parts.count < 5 else {
        throw Self.noPath
      }
      let address = BackendAddress(parts[2])
      if parts.count == 3 {
        self = .backends(address, isPretty: isPretty)
      } else {
        guard let change = BackendChange.Name(rawValue: parts[3]) else { throw Self.noPath }
        guard head.method == "POST" || head.method == "PUT" else {
          throw .methodNotAllowed("POST, PUT")
        }
        self = .change(address, change, isPretty: isPretty)
        return
      }
    }
    guard head.method == "GET" || head.method == "HEAD" else {
      throw .methodNotAllowed("GET, HEAD")
    }
  }

  private static let noPath = HTTPError(
    status: 404, code: "noPath",
    message: "unknown path; the paths are /, /livez, /readyz, /health, /status, /config, /metrics, "
      + "/backends, /backends/ADDRESS, and with POST or PUT /backends/ADDRESS/drain, /enable and "
      + "/weight")

  var changesSomething: Bool {
    if case .change = self { true } else { false }
  }

  var takesBody: Bool {
    if case .change(_, .weight, _) = self { true } else { false }
  }

  /// The response when a worker did not report in time.
  func lateAnswer(seconds: UInt64) -> Result<Response, HTTPError>? {
    if changesSomething {
      return .failure(
        HTTPError(
          status: 504, code: "outcomeUnknown",
          message: "a worker of the proxy did not answer within \(seconds) s: the change may have "
            + "been made"))
    }
    return .failure(
      .unavailable("workerSilent", "a worker of the proxy did not answer within \(seconds) s"))
  }
}
