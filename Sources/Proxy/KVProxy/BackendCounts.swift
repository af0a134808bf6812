import KVAdmin

/// Counters of the requests to one backend, since the worker started.
package struct BackendCounts: Sendable {
  /// Final responses by status.
  package var responses: [Int: UInt64] = [:]
  /// Attempts that count as failures of the backend, by reason.
  package var failures: [FailureReason: UInt64] = [:]
  /// Requests that were tried again, at this backend or another, by the reason of the failure here.
  package var retries: [FailureReason: UInt64] = [:]
  /// Times from sending a request to the head of its response.
  package var firstByte = LatencyHistogram()
  /// Connections that are open, and connections opened since the start.
  package var connections = 0
  package var connectionsOpened: UInt64 = 0
  /// Bytes of bodies to the backend, and from it.
  package var sentBytes: UInt64 = 0
  package var receivedBytes: UInt64 = 0

  package init() {}
}

/// Why a backend did not answer a request properly.
package enum FailureReason: String, CaseIterable, Hashable, Comparable, Sendable {
  /// The proxy could not connect.
  case refused
  /// The backend was silent for too long.
  case timeout
  /// The backend closed the connection before or during its response.
  case closed
  /// The backend sent an invalid response.
  case malformed
  /// The response had a status that counts as a failure.
  case status
  /// A kept connection had already ended, which is no fault of the backend.
  case stale

  package static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
}
