import Basics

/// A long command keeps a node from sending and answering, although nothing has failed. Times are
/// monotonic nanoseconds.
extension Clerk {
  /// The most time by which an operation outlasts its deadline, in nanoseconds.
  private static let extensionMax: UInt64 = 60_000 * nanosecondsPerMillisecond

  /// Lets an operation outlast its deadline, by a minute at most: as long as the node that has its
  /// request says that it works or sends a large answer, and see ``wasBusy(since:for:)``.
  package mutating func waitForBusyNodes(_ id: OperationID) {
    guard let deadline = operations[id]?.deadline else { return }
    operations[id]?.patience = Pending.Patience(
      submittedAt: now.monotonic, until: deadline + Self.extensionMax)
  }

  /// The caller's turn at `begin` has taken `duration` nanoseconds, and nothing was sent until its
  /// end. That time does not count for the requests of that turn, nor for its operations that
  /// ``waitForBusyNodes(_:)``. It counts for older ones, so that a caller that is always busy still
  /// notices a silent node.
  package mutating func wasBusy(since begin: UInt64, for duration: UInt64) {
    for request in attempts.keys(where: { $0.sentAt >= begin }) {
      attempts[request]?.sentAt += duration
    }
    for key in operations.keys(where: { $0.patience.map { $0.submittedAt >= begin } ?? false }) {
      operations[key]?.deadline += duration
    }
  }

  /// The deadline that an operation has now, which may be later than the one it was given.
  func extendedDeadline(of id: OperationID) -> UInt64 {
    guard let pending = operations[id], let patience = pending.patience else { return 0 }
    var deadline: UInt64 = pending.deadline
    if case .inFlight(let request) = pending.state, let attempt = attempts[request] {
      deadline = max(deadline, endpoints[attempt.endpoint].large.excusedUntil(settings))
    }
    return min(deadline, patience.until)
  }
}
