import KVBalancing

/// The result of a health check; a failure contains the reason.
package enum HealthFinding: Hashable, Sendable {
  case well
  case failure(String)
}

/// One health check of a backend. Each mode of the proxy has its own kind.
package protocol HealthQuestion: Sendable {
  /// The check in words, such as `GET /`.
  static func name(_ settings: CheckSettings) -> String
  /// The bytes to send.
  static func request(_ settings: CheckSettings, to address: BackendAddress) -> [UInt8]

  init(_ settings: CheckSettings)
  /// - Returns: the result; `nil` if more bytes are needed.
  mutating func receive(_ bytes: [UInt8]) -> HealthFinding?
  /// The result when the connection ends.
  mutating func closed(_ reason: String) -> HealthFinding
  /// The weight in the backend's answer, as it was written; `nil`: there is none.
  var reportedWeight: String? { get }
}

extension HealthQuestion {
  package var reportedWeight: String? { nil }
}
