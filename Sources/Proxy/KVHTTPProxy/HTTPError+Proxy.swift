import KVBalancing
import KVBasics
import KVHTTP
import KVProxy

extension HTTPError {
  /// The response to a client whose address has too many connections.
  static var tooManyConnections: HTTPError {
    .crowded("tooManyConnections", "too many connections from this address")
  }

  /// The response to a client above `max-connections`.
  package static func tooManyClients(at time: Moment) -> HTTPError {
    crowded("tooManyClients", "the proxy has reached its limit of connections").dated(time)
  }

  /// The responses to a request that finds its pool's queue full, or waits there for too long.
  static var queueFull: HTTPError {
    busy("queueFull", "the backends are busy, and too many requests wait for them")
  }
  static var queueTimeout: HTTPError {
    busy("queueTimeout", "the backends are busy, and none became free in time")
  }

  private static func busy(_ code: String, _ message: String) -> HTTPError {
    var error = HTTPError(status: 503, code: code, message: message)
    error.tell("connection_limit_reached", nil)
    return error
  }

  private static func crowded(_ code: String, _ message: String) -> HTTPError {
    var error = HTTPError(status: 503, code: code, message: message)
    try? error.fields.append("Retry-After", "1")
    return error
  }

  /// The error with the time of the response.
  func dated(_ time: Moment) -> HTTPError {
    var error = self
    try? error.fields.append("Date", HTTPDate.text(secondsSince1970: time.wall / 1_000))
    return error
  }

  /// The error for a client whose request no backend answered: 503 if no backend can have carried
  /// it out, 504 after a timeout, otherwise 502. The field `Proxy-Status` has the details (RFC
  /// 9209).
  init(unansweredAfter reason: FailureReason?, wasSeen: Bool, by backend: BackendAddress?) {
    guard let reason else {
      self.init(status: 503, code: "noBackend", message: "no backend is available")
      tell("destination_unavailable", backend)
      return
    }
    if !wasSeen {
      self.init(
        status: 503, code: "noBackend", message: "no backend accepted a connection")
    } else if reason == .timeout {
      self.init(status: 504, code: "timeout", message: "the backend did not answer in time")
    } else {
      self.init(status: 502, code: "brokenBackend", message: "the backend sent no valid response")
    }
    tell(reason.proxyStatus(wasSeen: wasSeen), backend)
  }

  private mutating func tell(_ error: String, _ backend: BackendAddress?) {
    let hop = backend.map { "; next-hop=\"\($0)\"" } ?? ""
    // Quotes and backslashes cannot occur here, unless an address is unusual.
    try? fields.append("Proxy-Status", "shardkv-proxy; error=\(error)\(hop)")
    if status == 503 { try? fields.append("Retry-After", "1") }
  }
}

extension HTTPError {
  /// The setting that would allow this response; `nil`: no limit was the problem, or none can be
  /// set.
  var limitSetting: String? {
    switch code {
    case "lineTooLong": "limits.line-bytes"
    case "fieldsTooLarge": hasTooManyFields ? "limits.fields" : "limits.field-bytes"
    default: nil
    }
  }
}

extension FailureReason {
  /// The error's name from RFC 9209, section 2.3.
  fileprivate func proxyStatus(wasSeen: Bool) -> String {
    switch self {
    case .refused: "connection_refused"
    case .timeout: wasSeen ? "http_response_timeout" : "connection_timeout"
    case .closed, .stale: "connection_terminated"
    case .malformed, .status: "http_protocol_error"
    }
  }
}
