/// How many equal results of active checks in a row change a backend's health.
package struct HealthThresholds: Hashable, Sendable {
  /// Successes after which it counts as healthy.
  package var successes: Int
  /// Failures after which it counts as unhealthy.
  package var failures: Int

  package init(successes: Int = 1, failures: Int = 1) {
    self.successes = successes
    self.failures = failures
  }
}

/// A backend's health by active checks, and whether an operator has enabled it. The two are
/// independent.
package struct HealthState: Hashable, Sendable {
  package private(set) var isHealthy = true
  /// False while the backend is drained.
  package internal(set) var isEnabled = true
  /// How many results in a row contradict ``isHealthy``.
  private var contradictions = 0

  package init() {}

  /// Applies the result of a check. Returns whether ``isHealthy`` has changed.
  package mutating func observe(_ found: Bool, _ thresholds: HealthThresholds) -> Bool {
    guard found != isHealthy else {
      contradictions = 0
      return false
    }
    contradictions += 1
    guard contradictions >= (found ? thresholds.successes : thresholds.failures) else {
      return false
    }
    isHealthy = found
    contradictions = 0
    return true
  }
}
