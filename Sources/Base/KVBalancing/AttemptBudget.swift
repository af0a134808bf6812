/// How often one request is tried: several times at the same backend, then at others. The rules are
/// those of the tiny load balancer.
package struct AttemptBudget: Hashable, Sendable {
  /// The most repetitions at the same backend.
  package static let retriesMax = 3
  /// The most backends that are tried.
  package static let attemptsMax = 3
  /// Nanoseconds before a repetition.
  package static let pause: UInt64 = 10_000_000

  package enum Next: Hashable, Sendable {
    /// Try the same backend again after ``AttemptBudget/pause``.
    case retry
    /// The backend now counts as failed: try another one.
    case another
    /// The backend now counts as failed, and the request must be refused: no service is available.
    case refuse
  }

  /// Repetitions at the present backend.
  package private(set) var retries = 0
  /// Backends tried, the present one included.
  package private(set) var attempts = 1

  package init() {}

  /// What to do after a failure at the present backend.
  package mutating func failed() -> Next {
    if retries < Self.retriesMax {
      retries += 1
      return .retry
    }
    retries = 0
    attempts += 1
    return attempts > Self.attemptsMax ? .refuse : .another
  }
}
