import KVAdmin
import KVBalancing
import KVHTTP
import KVJSON

extension AdminRequest {
  /// The response, made from the reports of all workers. Throws 404 for an unknown backend.
  func response(_ status: ProxyStatus) throws(HTTPError) -> Response? {
    switch self {
    // A worker that hangs sends no report; the client gets an error after a while.
    case .liveness: return .text("ok\n")
    case .readiness(let isVerbose): return .readiness(status.checks, isVerbose: isVerbose)
    case .health: return .health(problem: status.problem)
    case .status(let control, let isPretty):
      return .json(Array(status.json(control: control).text.utf8), isPretty: isPretty)
    case .metrics(let format):
      return Response(
        type: format.contentType, MetricsPage(status, ProxyMetrics.all, format).bytes)
    case .backends(nil, let isPretty): return Self.list(status.backends, isPretty)
    case .backends(let address?, let isPretty), .change(let address, _, let isPretty):
      try status.check(address)
      return Self.list(status.backends(at: address), isPretty)
    case .settings, .dashboard: return nil
    }
  }

  private static func list(_ backends: [BackendStatus], _ isPretty: Bool) -> Response {
    let content = JSON.fields(["backends": .array(backends.map(\.json))])
    return .json(Array(content.text.utf8), isPretty: isPretty)
  }
}

extension ProxyStatus {
  private static let namesMax = 20

  /// Throws 404 with the known backends if this address is not one of them.
  func check(_ address: BackendAddress) throws(HTTPError) {
    let known = Set(backends.map(\.address)).sorted()
    if known.contains(address) { return }
    let names = known.prefix(Self.namesMax).map(\.text).joined(separator: ", ")
    let more = known.count > Self.namesMax ? " and \(known.count - Self.namesMax) more" : ""
    throw HTTPError(
      status: 404, code: "noBackend",
      message: known.isEmpty
        ? "the proxy has no backends" : "unknown backend; the backends are \(names)\(more)")
  }
}
