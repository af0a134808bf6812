import KVBasics
import KVLinks
import KVPorts

/// The clients that have left lately, and the requests that other nodes have withdrawn for theirs.
/// A blocking command of these must take nothing, wherever it has waited in the meantime, and
/// a long script must end. Any other request is dropped if it waits in a queue.
package struct Withdrawals: Sendable {
  private struct Key: Hashable, Sendable {
    let connection: ConnectionID
    /// `nil`: all requests of the connection.
    let request: UInt64?
  }

  /// Longer than a request can wait at a leader, in nanoseconds.
  private static let lifetime = 10_000 * nanosecondsPerMillisecond
  /// Shorter scripts are finished, because their clients may have closed only their own sides.
  private static let shortTime = 1_000 * nanosecondsPerMillisecond
  /// Other requests are dropped only after this time, for the same reason.
  private static let waitingTime = 100 * nanosecondsPerMillisecond
  private static let countMax = 65_536

  private var keys: Set<Key> = []
  private var oldestFirst = Queue<(key: Key, until: UInt64)>()

  /// - Parameter request: `nil`: all requests of the connection.
  mutating func add(_ request: UInt64?, on connection: ConnectionID, now: UInt64) {
    while let first = oldestFirst.first, first.until <= now || keys.count >= Self.countMax {
      keys.remove(first.key)
      _ = oldestFirst.popFirst()
    }
    let key = Key(connection: connection, request: request)
    if keys.insert(key).inserted { oldestFirst.append((key, now + Self.lifetime)) }
  }

  /// Whether a job that has no attempt under way must be dropped.
  func contains(waiting job: TransactionJob, now: UInt64) -> Bool {
    job.mayWait ? contains(job.requester) : contains(job.requester, since: job.arrivedAt, now: now)
  }

  /// The same for a request that has waited since this time, and takes no elements.
  package func contains(_ requester: Requester, since: UInt64, now: UInt64) -> Bool {
    now >= since + Self.waitingTime && contains(requester)
  }

  /// Whether an attempt with this job must be aborted.
  func contains(_ job: TransactionJob, now: UInt64) -> Bool {
    guard !keys.isEmpty else { return false }
    let isLong =
      job.transaction.commands.runsScript && now >= job.arrival.monotonic + Self.shortTime
    return (job.mayWait || isLong) && contains(job.requester)
  }

  package func contains(_ requester: Requester) -> Bool {
    !keys.isEmpty
      && [nil, requester.request].contains {
        keys.contains(Key(connection: requester.connection, request: $0))
      }
  }
}
