import KVBasics
import KVClerk
import KVNode

/// A client on a simulated host: a ``Clerk`` whose results are passed to closures.
package final class ClerkProcess: SimulatedProcess {
  private struct Waiting {
    var operation: ClerkOperation
    /// The time limit in nanoseconds, counted from the submission.
    var timeout: UInt64
    var completion: (ClerkOutcome) -> Void
  }

  @exclusivity(unchecked) private var clerk: Clerk
  @exclusivity(unchecked) private var waiting: [Waiting] = []
  @exclusivity(unchecked) private var completions: [OperationID: (ClerkOutcome) -> Void] = [:]
  /// The active operations and the times at which they began, oldest first.
  @exclusivity(unchecked) private var begun: [(id: OperationID, at: UInt64)] = []
  /// Called when the clerk sends far too many requests for one operation.
  package var didSpin: ((String) -> Void)?

  /// The most requests for one operation: this many at once, and this many more in each second. The
  /// shortest pause after the first ones is eight times ``ClerkSettings/pause``. That allows 12
  /// attempts a second, each with three hints or all replicas of a group behind it.
  private static let attemptsMax: (atOnce: UInt64, perSecond: UInt64) = (100, 60)

  package init(_ clerk: Clerk) {
    self.clerk = clerk
    nextDeadline = clerk.nextDeadline
  }

  /// The number of operations without a result so far.
  package var openCount: Int { waiting.count + completions.count }

  /// What the active operations are waiting for. Read it only when a run ends, because it copies
  /// the clerk.
  var report: [String] { clerk.report }

  /// Submits an operation. It begins with the next turn, so the caller must wake the host.
  package func submit(
    _ operation: ClerkOperation, timeout: UInt64, completion: @escaping (ClerkOutcome) -> Void
  ) {
    waiting.append(Waiting(operation: operation, timeout: timeout, completion: completion))
  }

  /// The clerk's deadline after the last turn. It is stored because reading it from the clerk would
  /// copy the clerk.
  @exclusivity(unchecked) package private(set) var nextDeadline: UInt64?

  package func turn(_ now: Moment, _ inputs: [NodeInput]) -> NodeEffects {
    for next in waiting {
      let id = clerk.submit(next.operation, deadline: now.monotonic + next.timeout, now: now)
      completions[id] = next.completion
      begun.append((id, now.monotonic))
    }
    waiting.removeAll(keepingCapacity: true)
    let links = inputs.compactMap { input in
      if case .link(let link) = input { link } else { nil }
    }
    let clerkEffects = clerk.turn(now, links)
    nextDeadline = clerk.nextDeadline
    for (id, outcome, _) in clerkEffects.finished {
      completions.removeValue(forKey: id)?(outcome)
    }
    begun.removeAll { completions[$0.id] == nil }
    for (id, start) in begun { checkAttempts(of: id, nanoseconds: now.monotonic - start) }
    var effects = NodeEffects()
    effects.links = clerkEffects.links
    return effects
  }

  private func checkAttempts(of id: OperationID, nanoseconds: UInt64) {
    let attempts = clerk.attempts(of: id)
    let most =
      Self.attemptsMax.atOnce + Self.attemptsMax.perSecond * nanoseconds / 1_000_000_000
    if UInt64(attempts.count) > most {
      didSpin?(
        "sent \(attempts.count) requests for one operation in \(nanoseconds / 1_000_000) ms: "
          + attempts.problem)
    }
  }
}
