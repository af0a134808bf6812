import KVLinks

/// Explains why no endpoint was reached yet.
///
/// A clerk itself only reports a timeout.
package struct FirstContact: Sendable {
  private let endpoints: [String]
  package private(set) var isMade = false
  private var opening: [ConnectionID: String] = [:]
  /// The last error by endpoint.
  private var failures: [String: (reason: String, fault: LinkFault)] = [:]

  package init(to endpoints: [String]) { self.endpoints = endpoints }

  package mutating func note(_ effects: [LinkEffect]) {
    if isMade { return }
    for case .connect(let connection, let endpoint) in effects { opening[connection] = endpoint }
  }

  package mutating func note(_ input: LinkInput) {
    if isMade { return }
    switch input {
    case .connected:
      isMade = true
      opening = [:]
      failures = [:]
    case .closed(let connection, let reason, let fault):
      if let endpoint = opening.removeValue(forKey: connection) {
        failures[endpoint] = (reason, fault)
      }
    default: break
    }
  }

  /// `nil`: a connection succeeded, or there is no error yet.
  package var problem: String? {
    let parts = endpoints.compactMap { endpoint in
      failures[endpoint].map {
        $0.reason.contains(endpoint) ? $0.reason : "\(endpoint): \($0.reason)"
      }
    }
    return parts.isEmpty ? nil : parts.joined(separator: "; ")
  }

  /// Whether the host names of all endpoints are unknown.
  package var isWithoutHost: Bool {
    !endpoints.isEmpty && endpoints.allSatisfy { failures[$0]?.fault == .unresolved }
  }
}
